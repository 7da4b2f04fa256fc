package upgradecmd

import (
	"strings"

	"github.com/spf13/cobra"
)

// examples are what is typed most often, by command; "" is the group itself.
func examples(command string) []string {
	switch command {
	case "":
		return []string{"./server-1.1.0.zip", "./server-1.1.0.zip --pause-after 1 --reason 'ticket 4711'", "status --watch"}
	case "check":
		return []string{"check ./server-1.1.0.zip", "check --all"}
	case "plan":
		return []string{"plan ./server-1.1.0.zip"}
	case "stage":
		return []string{"stage ./server-1.1.0.zip"}
	case "start":
		return []string{"start --watch", "start --pause-after 1", "start --forget m3", "start --waves 1,5%,25% --max-down 10%"}
	case "status":
		return []string{"status", "status --watch", "status --exit-code -o json"}
	case "retry":
		return []string{"retry --watch", "retry --forget m3"}
	case "rollback":
		return []string{"rollback --watch", "rollback --now"}
	case "cancel":
		return []string{"cancel", "cancel --reason 'wrong release'"}
	case "pause", "resume", "commit", "unstage", "put-back", "history":
		return []string{command}
	case "available":
		return []string{"available"}
	case "latest":
		return []string{"latest", "latest --bake-time 1h"}
	case "auto":
		return []string{"auto install --window 'Sat 02:00 2h' --min-age 3d", "auto notify"}
	case "publish":
		return []string{"publish dist --key release.key --to site --new"}
	case "feed", "feed withdraw":
		return []string{"feed withdraw 1.1.0 --reason slow --key release.key --to site"}
	case "feed promote", "feed pause", "feed require":
		return []string{command + " 1.1.0 --key release.key --to site"}
	case "feed renew":
		return []string{"feed renew --key release.key --to site"}
	case "feed mirror":
		return []string{"feed mirror URL --pub release.pub --to site"}
	case "keygen":
		return []string{"keygen --out release"}
	case "pack":
		return []string{"pack --version 1.1.0 --counter 2 --out server-1.1.0.zip build"}
	case "sign":
		return []string{"sign --key release.key server-1.1.0.zip"}
	case "inspect":
		return []string{"inspect server-1.1.0.zip", "inspect --pub release.pub server-1.1.0.zip"}
	}
	return nil
}

// help shows a command with its examples, as the program is typed here: that is known once
// the host has mounted the group.
func (t *tree) help(cmd *cobra.Command, args []string) {
	if cmd.Example == "" {
		name := strings.TrimSpace(strings.TrimPrefix(cmd.CommandPath(), t.root.CommandPath()))
		var lines []string
		for _, words := range examples(name) {
			lines = append(lines, "  "+t.path()+" "+words)
		}
		cmd.Example = strings.Join(lines, "\n")
	}
	show := (&cobra.Command{}).HelpFunc()
	if t.root.HasParent() {
		show = t.root.Parent().HelpFunc()
	}
	show(cmd, args)
}
