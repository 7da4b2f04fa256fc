package precheck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/privilege"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// fileWritable checks that a rename can replace the binary and its companions. Write permission on the file itself is
// irrelevant, since a running binary cannot be written anyway. Another user may own the file, though the server's user
// will own the new one.
func (p Machine) fileWritable(context.Context) finding {
	if err := swap.CheckCompanions(p.Program, p.Companions); err != nil && !p.rollsBack() {
		return fails("The server's list of companions is invalid.", err.Error(),
			"Roll back, or manually install a binary whose Companions are file names without a directory.", "")
	}

	seen := p.describe(p.Program.Path)
	for _, path := range p.replacedPaths() {
		if err := sysinfo.MayReplace(path); err != nil {
			return p.replaceRefused(path, err)
		}
		if mount, err := sysinfo.MountOf(path); err == nil && mount.Point == path {
			return fails("The binary is mounted as a single file.", path+" is a mount point",
				"Mount the directory that holds it instead: nothing can be renamed over a mount point.",
				sysinfo.ShellLine("findmnt", path))
		}
		seen += p.fallbacks(path)
	}
	return passes("%s", seen)
}

// replacedPaths returns the paths of the binary, and of those companions that exist as regular files.
func (p Machine) replacedPaths() []string {
	paths := []string{p.Program.Path}
	for _, companion := range p.Companions {
		path := filepath.Join(p.Program.Dir(), companion)
		if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() {
			paths = append(paths, path)
		}
	}
	return paths
}

// replaceRefused returns the finding for err, the error of sysinfo.MayReplace. It leaves some causes to other checks.
func (p Machine) replaceRefused(path string, err error) finding {
	switch {
	case unsupported(err):
		return notRun("this cannot be checked in advance on this operating system")
	case errors.Is(err, fs.ErrNotExist):
		return notRun("%s is missing, see binary-unchanged", path)
	case errors.Is(err, syscall.EROFS):
		return notRun("%s is read-only, see file-system", p.Program.Dir())
	case errors.Is(err, syscall.EACCES):
		return notRun("%s is not writable, see dir-writable", p.Program.Dir())
	}
	return p.irreplaceable(path, err)
}

// fallbacks returns a message suffix that explains what an upgrade cannot preserve of the file at path: its owner or
// its group. It returns "" if both can be preserved, or the file cannot be inspected.
func (p Machine) fallbacks(path string) string {
	info, err := os.Lstat(path)
	if err != nil {
		return ""
	}
	uid, gid, ok := sysinfo.FileOwner(info)
	if !ok {
		return ""
	}

	if uid == os.Geteuid() {
		return lostGroup(path, gid)
	}
	if os.Geteuid() == 0 && privilege.CheckChown(uid, -1) == nil {
		return "" // root can give the new file any owner
	}

	what := fmt.Sprintf("; %s can replace it, because the directory permits that, but cannot preserve its owner: "+
		"that user will own the new file", sysinfo.CurrentUser())
	if sysinfo.LinkForbidden(path, uid) {
		what += ", and the old one is kept as a copy"
	}
	return what
}

// lostGroup returns a message suffix if the replacement of the server's own file at path cannot have its group gid.
func lostGroup(path string, gid int) string {
	newFilesHave := os.Getegid()
	if dir, err := os.Stat(filepath.Dir(path)); err == nil && dir.Mode()&fs.ModeSetgid != 0 {
		_, newFilesHave, _ = sysinfo.FileOwner(dir)
	}
	if gid == newFilesHave {
		return ""
	}

	if err := privilege.CheckChown(-1, gid); err != nil {
		return fmt.Sprintf("; the new file cannot keep the group %s (%v)", sysinfo.GroupName(gid), err)
	}
	return ""
}

// irreplaceable returns a finding that explains why the kernel refuses to replace path although its directory is
// writable.
func (p Machine) irreplaceable(path string, err error) finding {
	const title = "The server has no permission to replace its binary."
	dir := filepath.Dir(path)
	if immutable, appendOnly := sysinfo.FileFlags(path); immutable || appendOnly {
		return fails(title, path+" is "+flagNames(immutable, appendOnly),
			"Remove the attribute from the file.", chattrCommand(path, immutable, appendOnly))
	}
	if immutable, appendOnly := sysinfo.FileFlags(dir); immutable || appendOnly {
		return notRun("%s is not writable, see dir-writable", dir)
	}

	if info, statErr := os.Lstat(dir); statErr == nil && info.Mode()&fs.ModeSticky != 0 {
		seen := fmt.Sprintf("%s, sticky; %s; the server runs as %s",
			p.describe(dir), p.describe(path), sysinfo.CurrentUser())
		return fails(title, seen, "In a sticky directory only the owner can replace a file: "+
			"make the server's user the owner of the binary, or move it to a dedicated directory.",
			takeOwnershipCommand(path))
	}

	return fails(title, err.Error(),
		"Move the binary to a dedicated directory that the server's user can write to, and start it from there.",
		p.moveCommand())
}

// takeOwnershipCommand returns a shell command that makes the server's user the owner of the file at path. The command
// also sets the file's capabilities again, because chown drops them.
func takeOwnershipCommand(path string) string {
	command := sysinfo.ShellLine("sudo", "chown", fmt.Sprintf("%d:%d", os.Geteuid(), os.Getegid()), path)
	if text, err := capabilities.Text(path); err == nil && text != "" {
		command += " && " + sysinfo.ShellLine("sudo", "setcap", text, path)
	}
	return command
}

// previousKept checks that no directory, link or special file occupies a path that the upgrade needs.
func (p Machine) previousKept(context.Context) finding {
	paths := []string{binfile.ProbePath(p.Program), binfile.JournalPath(p.Program), binfile.SparePath(p.Program)}
	if !p.CustomReplacer {
		paths = append(paths, p.Program.NextPath(), p.Program.PreviousPath(), binfile.KeptPath(p.Program),
			binfile.ListPath(p.Program), binfile.RetiredPath(p.Program))
	}
	for _, path := range paths {
		if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
			return fails("A path that the upgrade needs is already taken.",
				fmt.Sprintf("%s is not a regular file (%v)", path, info.Mode()),
				"Move it out of the way.", sysinfo.ShellLine("sudo", "mv", "-n", path, path+".moved"))
		}
	}
	if info, err := os.Lstat(p.Program.PreviousPath()); err == nil {
		return passes("a previous binary is kept, %s", humanize.Bytes(info.Size()))
	}
	return passes("no previous binary is kept yet")
}

// flagNames names the given chattr attributes for a message.
func flagNames(immutable, appendOnly bool) string {
	var names []string
	if immutable {
		names = append(names, "immutable (chattr +i)")
	}
	if appendOnly {
		names = append(names, "append-only (chattr +a)")
	}
	return strings.Join(names, " and ")
}

// chattrCommand returns a shell command that removes the given attributes from path.
func chattrCommand(path string, immutable, appendOnly bool) string {
	flags := "-"
	if immutable {
		flags += "i"
	}
	if appendOnly {
		flags += "a"
	}
	return sysinfo.ShellLine("sudo", "chattr", flags, path)
}
