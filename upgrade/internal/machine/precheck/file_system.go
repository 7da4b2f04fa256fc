package precheck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// fileSystem checks that the binary's file system is mounted neither read-only nor noexec.
func (p Machine) fileSystem(context.Context) finding {
	dir := p.writableDir()
	mount, err := sysinfo.MountOf(dir)
	switch {
	case unsupported(err):
		return notRun("mounts are not checked on this operating system")
	case errors.Is(err, fs.ErrNotExist):
		return notRun("%s is missing, see binary-unchanged", dir)
	case err != nil:
		return fails("The file system of the binary cannot be inspected.", err.Error(),
			"Check that the disk is responding.", sysinfo.ShellLine("findmnt", "-T", dir))
	}

	where := fmt.Sprintf("%s (%s)", mount.Point, mount.Type)
	if mount.Point == "" {
		where = dir
	}
	unit := sysinfo.SystemdUnit(p.root)

	switch {
	case mount.ReadOnly && !mount.FSReadOnly && unit != "":
		// It is read-only just for this service, as with ProtectSystem=.
		return fails("The directory of the binary is read-only for the server.",
			where+" is mounted read-only for "+unit,
			"Let the service write to that directory, or move the binary to its state directory.",
			sysinfo.DropIn(unit, "upgrade", "ReadWritePaths="+dir))
	case mount.ReadOnly:
		return fails("The file system of the binary is read-only.", where+" is mounted read-only",
			"Mount it read-write, or install the binary on another file system.",
			remountCommand("rw", mount, dir))
	case mount.NoExec:
		return fails("The file system of the binary does not allow execution.", where+" is mounted noexec",
			"Mount it without noexec, or install the binary on another file system.",
			remountCommand("exec", mount, dir))
	}
	return passes("%s on %s", dir, where)
}

// remountCommand returns a shell command that remounts m with option or, if the mount point is unknown, shows the mount
// of dir.
func remountCommand(option string, m sysinfo.Mount, dir string) string {
	if m.Point == "" {
		return sysinfo.ShellLine("findmnt", "-T", dir)
	}
	if option == "rw" && !m.FSReadOnly {
		option = "bind,rw" // the file system is writable, this mount of it is not
	}
	return sysinfo.ShellLine("sudo", "mount", "-o", "remount,"+option, m.Point)
}
