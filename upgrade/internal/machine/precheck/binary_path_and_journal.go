package precheck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// Journal is the ID of the check that the journal next to the binary can be read.
const Journal = "journal"

// journal checks that the journal was readable at startup. An unreadable journal is never overwritten, so it blocks
// upgrades.
func (p Machine) journal(context.Context) finding {
	if p.Journal == nil { // reading the journal has returned no error
		path := binfile.JournalPath(p.Program)
		f := passes("%s", path)
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			return f.titled("There is no journal yet.")
		}
		if filepath.Dir(path) != p.Program.Dir() { // the default title says "next to the binary"
			return f.titled("The journal can be read.")
		}
		return f
	}

	command := ""
	if p.Program.Path != "" { // the path is empty if the check describes another member
		command = sysinfo.ShellLine("cat", binfile.JournalPath(p.Program))
	}
	if command != "" && errors.Is(p.Journal, fs.ErrPermission) {
		return fails("The journal next to the binary cannot be read.", p.Journal.Error(),
			"Give it to the server's user, like any other file that a start as root has left, and restart the server.",
			sysinfo.ShellLine("sudo", "chown", sysinfo.UserName(os.Geteuid()), binfile.JournalPath(p.Program)))
	}
	return fails("The journal next to the binary cannot be read.", p.Journal.Error(),
		"Repair it or move it away, then restart the server. Without the journal the server no longer refuses "+
			"releases older than the newest one installed here, or unsigned ones where those are allowed.",
		command)
}

// binaryPath checks that the path of the running binary is known and refers to a regular file.
func (p Machine) binaryPath(context.Context) finding {
	path := p.Program.Path
	const title = "The server cannot find its own binary."
	if path == "" || p.Program.Info == nil {
		seen := "the operating system does not report the executable path of this process"
		if link, err := os.Readlink("/proc/self/exe"); err == nil {
			seen = "this process runs from " + link
		}
		return fails(title, seen, "Start the server from a binary on disk, by its full path.", "")
	}

	if !p.Program.Info.Mode().IsRegular() {
		return fails(title, fmt.Sprintf("%s is not a regular file (%v)", path, p.Program.Info.Mode()),
			"Start the server from a binary on disk, by its full path.", "")
	}

	if now, err := os.Lstat(path); err == nil && now.Mode()&fs.ModeSymlink != 0 {
		target, _ := os.Readlink(path)
		return fails("The path of the binary is a symbolic link.", fmt.Sprintf("%s points to %s", path, target),
			"Use the path of the file itself: a rename would replace the link.", sysinfo.ShellLine("readlink", "-f", path))
	}
	return passes("running binary is %s", path)
}

// binaryUnchanged checks that the installed file is still the running binary.
func (p Machine) binaryUnchanged(context.Context) finding {
	path := p.Program.Path
	now, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return p.binaryMissing()
	case err != nil:
		return fails("The binary is no longer accessible.", err.Error(),
			"Make its directory accessible to "+sysinfo.CurrentUser()+".", sysinfo.ShellLine("namei", "-l", path))
	case now.Mode()&fs.ModeSymlink != 0:
		return notRun("%s is a symbolic link, see binary-path", path)
	case os.SameFile(now, p.Program.Info):
		if now.Size() != p.Program.Info.Size() {
			return fails("The binary was overwritten since the server started.",
				fmt.Sprintf("%s has %d bytes, had %d", path, now.Size(), p.Program.Info.Size()),
				"Restart the server, so that it runs the binary on disk.", p.restartCommand())
		}
		return passes("%s is the running binary", path)
	}

	seen := fmt.Sprintf("%s is a different file, from %s", path, now.ModTime().UTC().Format(time.RFC3339))
	if kept, err := os.Lstat(p.Program.PreviousPath()); err == nil && os.SameFile(kept, p.Program.Info) {
		seen = fmt.Sprintf("%s; the running binary is kept as %s: an upgrade was installed, but the server was not restarted",
			seen, p.Program.PreviousPath())
	}
	return fails("The binary was replaced since the server started.", seen,
		"Restart the server, so that it runs the binary on disk, or restore the original file.", p.restartCommand())
}

// binaryMissing returns the finding for a running binary that is no longer at its path, distinguishing a move from a
// deletion.
func (p Machine) binaryMissing() finding {
	path := p.Program.Path
	if moved := p.movedTo(); moved != "" {
		return fails("The binary was moved since the server started.", fmt.Sprintf("%s is now %s", path, moved),
			"Move it back, or restart the server from its new location.", sysinfo.ShellLine("sudo", "mv", "-n", moved, path))
	}

	command := ""
	if _, same := sysinfo.RunningFile(p.Program.Info); same {
		// The deleted file is still readable through /proc while the process runs.
		exe := fmt.Sprintf("/proc/%d/exe", os.Getpid())
		command = sysinfo.ShellLine("sudo", "cp", "--preserve=all", exe, path)
		if restart := p.restartCommand(); restart != "" {
			command += " && " + restart
		}
	}
	return fails("The binary was deleted since the server started.", path+" does not exist any more",
		"Restore the binary and restart the server.", command)
}

// movedTo returns the new path of the running binary, or "" if none is found.
func (p Machine) movedTo() string {
	moved := p.pathFromKernel()

	// Unless the kernel has given the path, look for another name of the file in its directory.
	entries, err := os.ReadDir(p.Program.Dir())
	if moved != "" || err != nil {
		return moved
	}
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && os.SameFile(info, p.Program.Info) {
			return filepath.Join(p.Program.Dir(), entry.Name())
		}
	}
	return ""
}

// pathFromKernel returns the path of the running binary according to the kernel, which follows a rename, or "".
func (p Machine) pathFromKernel() string {
	link, same := sysinfo.RunningFile(p.Program.Info)
	if !same {
		return ""
	}
	// The kernel also reports a path for a deleted file, so verify the answer.
	if info, err := os.Lstat(link); err == nil && os.SameFile(info, p.Program.Info) {
		return link
	}
	return ""
}

// restartCommand returns a shell command that restarts the server's systemd unit, or "" if there is no unit.
func (p Machine) restartCommand() string {
	if unit := sysinfo.SystemdUnit(p.root); unit != "" {
		return sysinfo.ShellLine("sudo", "systemctl", "restart", unit)
	}
	return ""
}
