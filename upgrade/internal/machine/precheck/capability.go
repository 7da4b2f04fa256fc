package precheck

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// capabilityMethod checks that the binary's file capabilities can be copied to its replacement. It tests this at the
// replacement's exact path, because a sudoers rule may permit only that path.
func (p Machine) capabilityMethod(ctx context.Context) finding {
	text, err := capabilities.Text(p.Program.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return notRun("%s is missing, see binary-unchanged", p.Program.Path)
	case err != nil:
		return fails("The file capabilities of the binary cannot be read.", err.Error(),
			"Inspect them as root, and set capabilities on the binary that are valid on this system.",
			sysinfo.ShellLine("sudo", "getcap", "-n", p.Program.Path))
	case text == "":
		return passes("%s has no file capabilities", p.Program.Path).titled("The binary has no file capabilities to copy.")
	}

	return p.canCopyCapabilities(ctx, text)
}

// canCopyCapabilities checks that the configured Copier can set the binary's file capabilities, given in text, on a
// test file.
func (p Machine) canCopyCapabilities(ctx context.Context, text string) finding {
	const title = "The file capabilities of the binary cannot be copied to a new one."
	if p.Copier == nil {
		return fails(title, p.Program.Path+" has "+text+", and nothing is configured to copy them",
			"Configure a Copier, or have the service manager grant them (AmbientCapabilities= of systemd) "+
				"and remove them from the file.",
			sysinfo.ShellLine("sudo", "setcap", "-r", p.Program.Path))
	}

	next := p.Program.NextPath() // the test file takes the path of the new binary
	err := p.Copier.Check(ctx, next, p.Program.Path)
	switch {
	case err == nil:
		return passes("%s can be set", text)
	case errors.Is(err, fs.ErrExist):
		return fails(title, err.Error(), "Remove what an earlier upgrade left behind.",
			sysinfo.ShellLine("sudo", "rm", next))
	case errors.Is(err, fs.ErrPermission) && !isCapabilityError(err):
		// The Copier could not create the test file.
		if writeErr := tryWrite(p.Program.Dir(), p.tryPrefix()); writeErr != nil {
			return notRun("no test file can be created, see dir-writable")
		}
		// The directory is writable, so the refusal has another cause.
	case errors.Is(err, capabilities.ErrNoNewPrivileges):
		return fails(title, "it requires sudo, which cannot work under no-new-privileges",
			"Have the service manager grant "+text+" instead, and remove it from the file.", p.ambientCommand(text))
	}

	// Any error that is still unexplained is taken to mean that sudo has refused the Copier's command.
	return fails(title, text+": "+err.Error(),
		"Allow "+sysinfo.CurrentUser()+" to run just that command without a password.", p.sudoersCommand())
}

// isCapabilityError reports whether err comes from setting capabilities rather than from creating the test file.
func isCapabilityError(err error) bool {
	var path *fs.PathError
	return !errors.As(err, &path) || path.Op != "open"
}

// sudoersCommand returns a shell command that installs the sudoers rule needed by the built-in Copier. It returns ""
// for a custom Copier.
func (p Machine) sudoersCommand() string {
	f, ok := p.Copier.(capabilities.File)
	if !ok {
		return ""
	}
	rule, err := f.Rule(p.Program.NextPath(), p.Program.Path)
	if err != nil || rule == "" {
		return ""
	}
	// sudo reads no file with a dot in its name.
	file := "/etc/sudoers.d/" + strings.ReplaceAll(strings.TrimLeft(p.Program.Base(), "."), ".", "-") + "-upgrade"
	write := "printf '%s\\n' " + sysinfo.ShellLine(rule)
	return write + " | sudo visudo -cf - && " + write + " | " +
		sysinfo.ShellLine("sudo", "install", "-m", "0440", "/dev/stdin", file)
}

// noNewPrivileges checks that the no_new_privs flag does not disable the binary's file capabilities.
func (p Machine) noNewPrivileges(context.Context) finding {
	text, err := capabilities.Text(p.Program.Path)
	if err != nil {
		return notRun("the file capabilities of %s cannot be read, see capability-method", p.Program.Path)
	}
	if text == "" {
		return passes("%s has no file capabilities", p.Program.Path).titled("The binary has no file capabilities to lose.")
	}

	noNewPrivs, err := sysinfo.NoNewPrivs()
	switch {
	case err != nil:
		return notRun("%v", err)
	case !noNewPrivs:
		// The check passes. A nosuid mount only changes the message, since it disables the capabilities anyway.
		if ignored, _ := sysinfo.IgnoresCapabilities(p.Program.Path); ignored {
			return passes("%s is on a file system that is mounted nosuid", p.Program.Path).
				titled("File capabilities have no effect on that file system, before or after an upgrade.")
		}
		return passes("no-new-privileges is not set")
	}

	// The flag is set, so an exec gains no capabilities from the file.
	return fails("The binary has file capabilities, and the server runs under no-new-privileges.",
		p.Program.Path+" has "+text,
		"Have the service manager grant them instead (AmbientCapabilities= of systemd) "+
			"and remove them from the file, or unset NoNewPrivileges=.",
		p.ambientCommand(text))
}

// ambientCommand returns a shell command that removes the capabilities in text from the binary and, where applicable,
// grants them through its systemd unit instead.
func (p Machine) ambientCommand(text string) string {
	remove := sysinfo.ShellLine("sudo", "setcap", "-r", p.Program.Path)
	unit := sysinfo.SystemdUnit(p.root)
	if unit == "" {
		return remove
	}

	names := systemdCapabilityNames(text)

	if len(names) == 0 || os.Geteuid() == 0 {
		return remove
	}
	return remove + " && " + sysinfo.DropIn(unit, "capabilities", "AmbientCapabilities="+strings.Join(names, " "))
}

// systemdCapabilityNames returns the capabilities in text as systemd wants them: bare and in upper case. text consists
// of clauses such as "cap_net_raw,cap_sys_time=ep".
func systemdCapabilityNames(text string) (names []string) {
	for clause := range strings.FieldsSeq(text) {
		list, _, _ := strings.Cut(clause, "=")
		for name := range strings.SplitSeq(list, ",") {
			if strings.HasPrefix(name, "cap_") {
				names = append(names, strings.ToUpper(name))
			}
		}
	}
	return names
}
