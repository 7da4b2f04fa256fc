package upgradecmd

import (
	"strings"

	"github.com/spf13/cobra"
)

// examples returns typical command lines for a command; "" is the group itself.
func examples(command string) []string {
	byCommand := map[string][]string{
		"": {"./server-1.1.0.zip", "./server-1.1.0.zip --pause-after 1 --reason 'ticket 4711'",
			"status --watch"},
		"check": {"check ./server-1.1.0.zip", "check --all"},
		"plan":  {"plan ./server-1.1.0.zip"},
		"stage": {"stage ./server-1.1.0.zip"},
		"start": {"start --watch", "start --pause-after 1", "start --forget m3",
			"start --waves 1,5%,25% --max-down 10%"},
		"status":        {"status", "status --watch", "status --exit-code -o json"},
		"retry":         {"retry", "retry --forget m3"},
		"rollback":      {"rollback", "rollback --now"},
		"drain":         {"drain --yes --timeout 1h && reboot", "drain m2 --reason 'new kernel'"},
		"restart":       {"restart", "restart --installed", "restart m2 m3 --reason 'new certificate'"},
		"cancel":        {"cancel", "cancel --reason 'wrong release'"},
		"latest":        {"latest", "latest --bake-time 1h"},
		"auto":          {"auto install --window 'Sat 02:00 2h' --min-age 3d", "auto notify"},
		"publish":       {"publish dist --key release.key --to site --new"},
		"feed":          {"feed withdraw 1.1.0 --reason slow --key release.key --to site"},
		"feed withdraw": {"feed withdraw 1.1.0 --reason slow --key release.key --to site"},
		"feed promote":  {"feed promote 1.1.0 --key release.key --to site"},
		"feed pause":    {"feed pause 1.1.0 --key release.key --to site"},
		"feed require":  {"feed require 1.1.0 --key release.key --to site"},
		"feed renew":    {"feed renew --key release.key --to site"},
		"feed mirror":   {"feed mirror URL --pub release.pub --to site"},
		"keygen":        {"keygen --out release"},
		"pack":          {"pack --key release.key build/server", "pack --version 1.1.0 --counter 2 --out server-1.1.0.zip build"},
		"sign":          {"sign --key release.key server-1.1.0.zip"},
		"inspect":       {"inspect server-1.1.0.zip", "inspect --pub release.pub server-1.1.0.zip"},
	}

	if lines, ok := byCommand[command]; ok {
		return lines
	}
	return []string{command}
}

// help prints the help of cmd with examples. They are built only now, because the command path is unknown until the
// application has mounted the commands.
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
