package precheck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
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
	// Ask the kernel, which follows a rename. It also reports a path for a deleted file, so verify the answer.
	moved := ""
	if link, same := sysinfo.RunningFile(p.Program.Info); same {
		if info, err := os.Lstat(link); err == nil && os.SameFile(info, p.Program.Info) {
			moved = link
		}
	}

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

// restartCommand returns a shell command that restarts the server's systemd unit, or "" if there is no unit.
func (p Machine) restartCommand() string {
	if unit := sysinfo.SystemdUnit(p.root); unit != "" {
		return sysinfo.ShellLine("sudo", "systemctl", "restart", unit)
	}
	return ""
}

// dirWritable checks that the server can create, rename and remove files next to its binary. It tries these operations,
// since mode bits do not show everything that the kernel enforces.
func (p Machine) dirWritable(context.Context) finding {
	dir := p.writableDir()
	const title = "The server cannot create files next to its own binary."
	description := p.describe(dir)
	if immutable, appendOnly := sysinfo.FileFlags(dir); immutable || appendOnly {
		// Do not try: a test file could not be removed from an append-only directory.
		return fails(title, description+"; "+flagNames(immutable, appendOnly),
			"Remove the attribute from the directory.", chattrCommand(dir, immutable, appendOnly))
	}

	err := tryWrite(dir, p.tryPrefix())
	switch {
	case err == nil && dir != p.Program.Dir():
		return passes("%s", description).titled("The server can create files where it keeps its journal.")
	case err == nil:
		return passes("%s", description)
	case errors.Is(err, fs.ErrNotExist):
		return notRun("%s is missing, see binary-unchanged", dir)
	case errors.Is(err, syscall.EROFS):
		if mount, mountErr := sysinfo.MountOf(dir); mountErr == nil && mount.ReadOnly {
			return notRun("%s is read-only, see file-system", dir)
		}
		return fails(title, err.Error(), "Make "+dir+" writable.", sysinfo.ShellLine("findmnt", "-T", dir))
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fails(title, err.Error(), "Free up inodes as well as space, or raise the quota.",
			sysinfo.ShellLine("df", "-h", dir)+" && "+sysinfo.ShellLine("df", "-i", dir))
	}

	// What remains is a lack of permission.
	seen := fmt.Sprintf("%s; the server runs as %s", description, sysinfo.CurrentUser())
	todo, command := p.permissionFix(dir)
	return fails(title, seen, todo, command)
}

// permissionFix returns advice and a shell command for a server that may not write to dir.
func (p Machine) permissionFix(dir string) (todo, command string) {
	uid := fmt.Sprint(os.Geteuid())
	gid := fmt.Sprint(os.Getegid())

	stateDir := binfile.StateDir(p.Program)
	if p.CustomReplacer && dir != stateDir {
		todo = "Create a directory there for the server's upgrade journal, and restart the server: " +
			"its custom Replacer installs the binaries."
		return todo, sysinfo.ShellLine("sudo", "install", "-d", "-m", "0700", "-o", uid, "-g", gid, stateDir)
	}

	if systemDir(dir) { // its owner should not be changed
		todo = "Move the binary to a dedicated directory that the server's user can write to, and start it from there."
		return todo, p.moveCommand()
	}
	return "Make the server's user the owner of the directory.", sysinfo.ShellLine("sudo", "chown", uid+":"+gid, dir)
}

// writableDir returns the directory that the server must be able to write: the binary's or, with a custom Replacer, the
// journal's.
func (p Machine) writableDir() string {
	if p.CustomReplacer {
		return filepath.Dir(binfile.JournalPath(p.Program))
	}
	return p.Program.Dir()
}

// tryPrefix returns the name prefix of the test files with which the checks verify that a directory is writable.
func (p Machine) tryPrefix() string { return "." + p.Program.Base() + ".check-" }

// tryWrite tests write access to dir by creating, renaming and removing a file. It also removes test files left by
// interrupted attempts.
func tryWrite(dir, prefix string) (err error) {
	leftovers, _ := filepath.Glob(filepath.Join(dir, globQuote(prefix)+"*"))
	for _, path := range leftovers {
		// A recent file may belong to a concurrent check.
		if info, err := os.Lstat(path); err == nil && time.Since(info.ModTime()) > time.Minute {
			os.Remove(path)
		}
	}

	f, err := os.CreateTemp(dir, prefix+"*")
	if err != nil {
		return err
	}
	name := f.Name()
	defer func() {
		removeErr := os.Remove(name)
		if err == nil {
			err = removeErr
		}
	}()

	if err := f.Close(); err != nil {
		return err
	}
	if err := os.Rename(name, name+"-renamed"); err != nil {
		return err
	}
	name += "-renamed"
	return nil
}

// globQuote escapes s so that a glob pattern matches it literally.
func globQuote(s string) string {
	var b []rune
	for _, r := range s {
		if slices.Contains([]rune(`*?[\`), r) {
			b = append(b, '\\')
		}
		b = append(b, r)
	}
	return string(b)
}

// systemDir reports whether dir is a shared system directory, whose owner should not be changed.
func systemDir(dir string) bool {
	return slices.Contains([]string{"/", "/bin", "/sbin", "/usr/bin", "/usr/sbin", "/usr/local/bin",
		"/usr/local/sbin", "/usr/libexec", "/usr/lib", "/opt", "/srv", "/etc", "/tmp", "/var/tmp"}, dir)
}

// moveCommand returns a shell command that copies the binary to a dedicated directory owned by the server's user.
func (p Machine) moveCommand() string {
	dir := filepath.Join("/opt", p.Program.Base())
	if dir == p.Program.Path {
		dir = filepath.Join("/srv", p.Program.Base())
	}
	return sysinfo.ShellLine("sudo", "install", "-d", "-o", fmt.Sprint(os.Geteuid()), "-g", fmt.Sprint(os.Getegid()), dir) +
		" && " + sysinfo.ShellLine("sudo", "cp", "--preserve=all", p.Program.Path, dir+"/")
}

// describe returns the owner and mode of path as text, such as "/opt/provd is root:root 0755".
func (p Machine) describe(path string) string {
	info, err := os.Lstat(path)
	if err != nil {
		return err.Error()
	}
	mode := uint32(info.Mode().Perm())
	if info.Mode()&fs.ModeSticky != 0 {
		mode |= 0o1000
	}
	if uid, gid, ok := sysinfo.FileOwner(info); ok {
		return fmt.Sprintf("%s is %s:%s %04o", path, sysinfo.UserName(uid), sysinfo.GroupName(gid), mode)
	}
	return fmt.Sprintf("%s is %04o", path, mode)
}
