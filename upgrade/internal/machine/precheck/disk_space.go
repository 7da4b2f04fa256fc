package precheck

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// spaceMargin is the minimum free space reserved for other writers, except on small disks; see margin.
const spaceMargin = 64 << 20

// prereqInodes returns how many inodes an upgrade needs in the binary's directory. Each replaced file needs four (the
// new and previous files and their temporary names), and the library's state files need a few more.
func prereqInodes(replaced int) int64 { return int64(4*replaced + 4) }

// margin returns the free space to reserve for other writers when need bytes are written to a disk of total bytes. It
// is a tenth of need, but at least spaceMargin or, on a small disk, a twentieth of the disk.
func margin(need, total int64) int64 {
	return max(need/10, min(spaceMargin, total/20))
}

// binaryDirNeeds returns the bytes that the upgrade needs in the binary's directory, and the number of files that it
// replaces.
func (p Machine) binaryDirNeeds() (need int64, files int) {
	if p.CustomReplacer {
		return 0, 0 // a custom Replacer is responsible for its own space
	}

	// Each replaced file needs space for its new version and for a copy of the old one.
	need = p.Program.Info.Size() + p.nextBinarySize()
	files = 1
	for _, companion := range p.Companions {
		old, err := os.Lstat(filepath.Join(p.Program.Dir(), companion))
		if err != nil {
			continue // a missing companion is not replaced
		}
		nextSize, replaced := p.nextCompanionSize(companion, old.Size())
		if !replaced {
			continue // the release has no such file
		}
		need += old.Size() + nextSize
		files++
	}

	// A new binary may already be prepared. The upgrade removes or reuses that file, so its space counts as available.
	return max(0, need-sysinfo.Allocated(p.Program.NextPath())), files
}

// nextCompanionSize returns the size of the file that will replace the companion with that name. replaced is false if
// the release has no such file. While there is no release, oldSize serves as an estimate.
func (p Machine) nextCompanionSize(name string, oldSize int64) (size int64, replaced bool) {
	if p.Release == nil {
		return oldSize, true
	}
	next, inRelease := p.Release.For(p.Platform)[name]
	if !inRelease {
		return 0, false
	}
	return next.Size, true
}

// nextBinarySize returns the size of the binary to be installed. If that is unknown, it assumes the size of the running
// one.
func (p Machine) nextBinarySize() int64 {
	previous, err := os.Lstat(p.Program.PreviousPath())
	if p.Release != nil {
		if binary, ok := p.releaseBinary(); ok {
			return binary.Size
		}
	}
	if p.RollbackDigest != "" && err == nil {
		return previous.Size()
	}
	return p.Program.Info.Size()
}

// dirSpace checks that the new binary and a copy of the old one fit into the binary's directory.
func (p Machine) dirSpace(context.Context) finding {
	need, files := p.binaryDirNeeds()
	return CheckSpace(need, prereqInodes(files), p.Program.Dir())
}

// storeSpace checks that the archive and its unpacked files fit into the archive store.
func (p Machine) storeSpace(context.Context) finding {
	switch {
	case p.Store == "":
		return notRun("the archive store is not on a disk of this machine")
	case p.Release == nil:
		return notRun("there is no archive yet")
	case p.Staged:
		return passes("the archive is there already").titled("The archive needs no more space in the store.")
	}
	return p.CheckStoreSpace(p.Release.Size+p.Release.Unpacked, int64(len(p.Release.Files)+2))
}

// CheckStoreSpace checks that the given numbers of bytes and files fit into the archive store. If the binary is on the
// same disk, the space for replacing it must remain free too.
func (p Machine) CheckStoreSpace(need, files int64) finding {
	store, err := sysinfo.SpaceAt(p.Store)
	if err != nil {
		return spaceUnknown(p.Store, err)
	}
	more, n := p.binaryDirNeedsOn(store.Dev)
	f := CheckSpace(need+more, files+n, p.Store)
	if f.Result == api.Fail && more > 0 {
		f.Seen += "; the binary is on the same disk, so this includes what dir-space needs"
	}
	return f
}

// binaryDirNeedsOn returns the bytes and inodes that the upgrade needs in the binary's directory if that is on the
// device dev, and otherwise zero. Other space checks add them to their own needs, since they may share that disk.
func (p Machine) binaryDirNeedsOn(dev uint64) (need, files int64) {
	if p.Program.Path == "" {
		return 0, 0
	}
	if dir, err := sysinfo.SpaceAt(p.Program.Dir()); err != nil || dir.Dev != dev {
		return 0, 0
	}
	need, n := p.binaryDirNeeds()
	return need, prereqInodes(n)
}

// StoreCapacity returns the free bytes on the archive store's disk, and the largest size that CheckStoreSpace would
// accept after reclaimable bytes have been deleted.
func (p Machine) StoreCapacity(reclaimable int64) (free, most int64, err error) {
	have, err := sysinfo.SpaceAt(p.Store)
	if err != nil {
		return 0, 0, err
	}
	more, _ := p.binaryDirNeedsOn(have.Dev)
	free = have.Free + reclaimable
	most = min(free-margin(0, have.Total), free/11*10) - more // the inverse of margin
	return have.Free, max(0, most), nil
}

// Spare returns how many bytes the caller may write in dir before calling Spare again. It returns an error once writing
// would use the space reserved for other writers. It allows for up to 256 KiB that are still buffered.
func Spare(dir string) (next int64, err error) {
	have, err := sysinfo.SpaceAt(dir)
	if err != nil {
		return maxUncheckedWrite, nil // the write itself will report any problem
	}
	reserve := margin(0, have.Total)
	next = min(reserve/4, maxUncheckedWrite)
	if have.Free < reserve+2*next {
		return 0, fmt.Errorf("%s free in %s, and %s are reserved for the server", humanize.Bytes(have.Free), dir, humanize.Bytes(reserve))
	}
	return next, nil
}

const maxUncheckedWrite = 256 << 10

// CheckSpace checks that the given numbers of bytes and files fit into dir, with a reserve for other writers.
func CheckSpace(need, files int64, dir string) finding {
	disk, err := sysinfo.SpaceAt(dir)
	if err != nil {
		return spaceUnknown(dir, err)
	}

	reserve := margin(need, disk.Total)
	withReserve := need + reserve
	showUsage := sysinfo.ShellLine("df", "-h", dir) + " && " +
		sysinfo.ShellLine("sudo", "du", "-xh", "--max-depth=1", mountPoint(dir)) + " | sort -h"
	if disk.Free < withReserve {
		seen := fmt.Sprintf("%s: %s free, %s needed (%s of that as a reserve)",
			dir, humanize.Bytes(disk.Free), humanize.Bytes(withReserve), humanize.Bytes(reserve))
		todo := fmt.Sprintf("Free at least %s there.", humanize.Bytes(withReserve-disk.Free))
		f := fails("There is not enough free space on the disk.", seen, todo, showUsage)
		f.Hopeless = disk.Free < need // else only the reserve is missing
		return f
	}

	countsInodes := disk.Inodes >= 0
	if countsInodes && disk.Inodes < files {
		seen := fmt.Sprintf("%s: %d inodes free, %d needed", dir, disk.Inodes, files)
		showInodes := sysinfo.ShellLine("df", "-i", dir) + " && " +
			sysinfo.ShellLine("sudo", "du", "--inodes", "-x", "--max-depth=1", mountPoint(dir)) + " | sort -n"
		return fails("There are not enough free inodes on the disk.", seen,
			"Remove files there; each file uses one inode, whatever its size.", showInodes)
	}

	return passes("%s free, %s needed", humanize.Bytes(disk.Free), humanize.Bytes(withReserve))
}

// spaceUnknown returns the finding for a directory whose free space could not be determined.
func spaceUnknown(dir string, err error) finding {
	if unsupported(err) {
		return notRun("free space is not checked on this operating system")
	}
	return fails("The free disk space cannot be determined.", dir+": "+err.Error(),
		"Check that the disk is mounted and responding.", sysinfo.ShellLine("df", "-h", dir))
}

// mountPoint returns the mount point that contains dir, or dir itself if that is unknown.
func mountPoint(dir string) string {
	if m, err := sysinfo.MountOf(dir); err == nil && m.Point != "" {
		return m.Point
	}
	return dir
}
