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
	case err == nil && dir != p.Program.Dir(): // with a custom Replacer, dir is the journal's directory
		return passes("%s", description).titled("The server can create files where it keeps its journal.")
	case err == nil:
		return passes("%s", description)
	case errors.Is(err, fs.ErrNotExist):
		return notRun("%s is missing, see binary-unchanged", dir)
	case errors.Is(err, syscall.EROFS):
		if mount, mountErr := sysinfo.MountOf(dir); mountErr == nil && mount.ReadOnly {
			// The file-system check reports a read-only mount, so this check does not repeat it.
			return notRun("%s is read-only, see file-system", dir)
		}
		// The mount is unknown or looks writable, so the file-system check does not explain the error.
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
	removeStaleTestFiles(dir, prefix)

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

// removeStaleTestFiles removes the files with prefix that interrupted calls of tryWrite have left in dir. It spares
// recent files, which may belong to a concurrent check.
func removeStaleTestFiles(dir, prefix string) {
	leftovers, _ := filepath.Glob(filepath.Join(dir, globQuote(prefix)+"*"))
	for _, path := range leftovers {
		if info, err := os.Lstat(path); err == nil && time.Since(info.ModTime()) > time.Minute {
			os.Remove(path)
		}
	}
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
