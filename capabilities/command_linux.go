package capabilities

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/kballard/go-shellquote"
	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/subprocess"
)

// run executes the configured command to give dst the capabilities want, which were read from src.
func (f File) run(ctx context.Context, dst, src string, want set) error {
	capsArg, err := text(src, want)
	if errors.Is(err, ErrNamespaced) {
		return fmt.Errorf("%w; run the server as root of that namespace, or give %s plain capabilities", err, src)
	}
	if err != nil {
		return err
	}

	words, err := shellquote.Split(f.command())
	if err != nil {
		return fmt.Errorf("command %q: %w", f.command(), err)
	}
	if len(words) == 0 {
		return fmt.Errorf("command %q is empty: %w", f.command(), fs.ErrInvalid)
	}
	tool := filepath.Base(words[0])
	if elevatesPrivileges(tool) && hasNoNewPrivileges() {
		return fmt.Errorf("%s cannot work: %w; let the service manager grant the capabilities instead "+
			"(AmbientCapabilities= of systemd) and remove them from %s (setcap -r), or unset NoNewPrivileges=",
			tool, ErrNoNewPrivileges, src)
	}
	path, err := exec.LookPath(words[0])
	if err != nil {
		return fmt.Errorf("%w; install it, or configure another command", err)
	}

	ctx, cancel := context.WithTimeoutCause(ctx, commandLimit,
		fmt.Errorf("timed out after %v: %w", commandLimit, context.DeadlineExceeded))
	defer cancel()
	err = runWithoutTerminal(ctx, path, append(words[1:], capsArg, dst))
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%s: %w", words[0], context.Cause(ctx))
	}

	// Show how to permit the command.
	if rule, ruleErr := f.Rule(dst, src); ruleErr == nil && tool == "sudo" {
		err = fmt.Errorf("%w; allow it with this line of sudoers: %s", err, rule)
	}
	return fmt.Errorf("%s: %w", words[0], err)
}

// hasNoNewPrivileges reports whether the kernel's no_new_privs flag is set, under which no command gains privileges.
func hasNoNewPrivileges() bool {
	flag, _ := unix.PrctlRetInt(unix.PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0)
	return flag == 1
}

// runWithoutTerminal runs the program at path so that it cannot prompt. It returns ErrPassword if the program fails for
// lack of a password. Any other error includes the program's output.
func runWithoutTerminal(ctx context.Context, path string, args []string) error {
	output := subprocess.Tail{Max: 2 << 10}
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C") // the output is matched against English messages below
	cmd.Stdout = &output
	cmd.Stderr = &output

	// A new session has no terminal, and its process group can be killed as a whole.
	subprocess.OwnSession(cmd)
	cmd.Cancel = func() error { return subprocess.KillGroup(cmd) }
	cmd.WaitDelay = time.Second // sudo runs as root, so killing it may be denied

	err := cmd.Run()
	if !subprocess.Failed(err) {
		return nil
	}

	message := output.Line()
	switch {
	case wantsPassword(message):
		return ErrPassword
	case message != "":
		return fmt.Errorf("%w: %s", err, message)
	}
	return err
}

// wantsPassword reports whether output is the message of sudo or sudo-rs that a password is required.
func wantsPassword(output string) bool {
	for _, words := range []string{"password is required", "terminal is required", "interactive authentication is required"} {
		if strings.Contains(output, words) {
			return true
		}
	}
	return false
}

func elevatesPrivileges(tool string) bool {
	switch tool {
	case "sudo", "doas", "pkexec", "su", "run0":
		return true
	}
	return false
}

// Rule returns the sudoers line that permits the current user to run exactly the command that Copy(ctx, dst, src) runs.
// It returns "" if src has no capabilities, or if Command does not begin with sudo.
func (f File) Rule(dst, src string) (string, error) {
	caps, err := read(src)
	if err != nil || caps.raw == nil { // raw is nil if src has no capabilities
		return "", err
	}
	capsArg, err := text(src, caps)
	if err != nil {
		return "", err
	}

	words, err := shellquote.Split(f.command())
	if err != nil {
		return "", fmt.Errorf("capabilities: command %q: %w", f.command(), err)
	}
	if len(words) == 0 || filepath.Base(words[0]) != "sudo" {
		return "", nil
	}

	runAsRoot := commandUnderSudo(words[1:])
	if len(runAsRoot) == 0 {
		// Either sudo is given no command, or it has an option other than -n, which may change the user or host.
		return "", nil
	}
	runAsRoot[0] = sudoPath(runAsRoot[0]) // sudoers names a program by its absolute path
	runAsRoot = append(runAsRoot, capsArg, dst)
	return sudoersUser() + " ALL=(root) NOPASSWD: " + joinForSudoers(runAsRoot), nil
}

// commandUnderSudo returns the command that sudo runs when given args, skipping the option -n (do not prompt). It
// returns nil after any other option, which may change the user or host, so that the operator must write the rule.
func commandUnderSudo(args []string) []string {
	for len(args) > 0 && args[0] == "-n" {
		args = args[1:]
	}
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return nil
	}
	return args
}

// joinForSudoers joins the words of a command with spaces, and escapes the characters that have a meaning in sudoers.
func joinForSudoers(command []string) string {
	escape := strings.NewReplacer(`\`, `\\`, ",", `\,`, ":", `\:`, "=", `\=`, " ", `\ `,
		"*", `\*`, "?", `\?`, "[", `\[`)
	escaped := make([]string, len(command))
	for i, word := range command {
		escaped[i] = escape.Replace(word)
	}
	return strings.Join(escaped, " ")
}

// sudoersUser returns the current user as sudoers names it: by name, or as #uid if the name is unknown.
func sudoersUser() string {
	uid := strconv.Itoa(os.Geteuid())
	account, err := user.LookupId(uid)
	if err != nil {
		return "#" + uid
	}
	return account.Username
}

// sudoPath returns the absolute path at which sudo would find tool. Sudo searches the sbin directories, which a user's
// PATH may lack.
func sudoPath(tool string) string {
	if filepath.IsAbs(tool) {
		return tool
	}
	for _, dir := range []string{"/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"} {
		p := filepath.Join(dir, tool)
		if info, err := os.Stat(p); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return p
		}
	}
	return "/usr/sbin/" + tool
}
