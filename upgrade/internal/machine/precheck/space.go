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

// Room that is left to everybody else who writes to the file system meanwhile:
// a tenth of what is needed, and at least spaceMargin or, on a small disk,
// a twentieth of it.
const spaceMargin = 64 << 20

// prereqInodes is how many files an upgrade makes beside the program: for each
// one replaced the new and the previous one and what they are renamed from, and
// a few for its own notes.
func prereqInodes(replaced int) int64 { return int64(4*replaced + 4) }

func margin(need, total int64) int64 {
	return max(need/10, min(spaceMargin, total/20))
}

// binaryDirNeeds returns the bytes that the program's directory will have to take.
func (p Machine) binaryDirNeeds() (need int64, files int) {
	if p.Own {
		return 0, 0
	}
	current := p.Program.Info.Size()
	next := current // as large as the one that runs, if nothing better is known
	if kept, err := os.Lstat(p.Program.PreviousPath()); p.Back != "" && err == nil {
		next = kept.Size()
	}
	var fresh map[string]int64
	if p.Release != nil {
		fresh = make(map[string]int64)
		for name, f := range p.Release.For(p.Platform) {
			fresh[name] = f.Size
		}
		if f, ok := p.releaseBinary(); ok {
			next = f.Size
		}
	}
	need, files = current+next, 1
	for _, c := range p.Companions {
		old, err := os.Lstat(filepath.Join(p.Program.Dir(), c))
		if err != nil {
			continue // not there: not replaced
		}
		size := old.Size()
		if p.Release != nil {
			fresh, ok := fresh[c]
			if !ok {
				continue
			}
			size = fresh
		}
		need, files = need+old.Size()+size, files+1
	}
	// What was prepared before makes way, or is already what is wanted.
	return max(0, need-sysinfo.Allocated(p.Program.NextPath())), files
}

func (p Machine) dirSpace(context.Context) finding {
	need, files := p.binaryDirNeeds()
	return RoomFor(need, prereqInodes(files), p.Program.Dir())
}

func (p Machine) storeSpace(context.Context) finding {
	switch {
	case p.Store == "":
		return notRun("the archive store is not on a disk of this machine")
	case p.Release == nil:
		return notRun("there is no archive yet")
	case p.Staged:
		return passes("the archive is there already").titled("The archive needs no more space in the store.")
	}
	return p.RoomInStore(p.Release.Size+p.Release.Unpacked, int64(len(p.Release.Files)+2))
}

// RoomInStore judges whether that many bytes and files more fit into the archive
// store, and leave room for the program itself where that lies on the same disk.
func (p Machine) RoomInStore(need, files int64) finding {
	store, err := sysinfo.SpaceAt(p.Store)
	if err != nil {
		return spaceUnknown(p.Store, err)
	}
	more, n := p.binaryDirNeedsOn(store.Dev)
	f := RoomFor(need+more, files+n, p.Store)
	if f.Result == api.Fail && more > 0 {
		f.Seen += "; the binary is on the same disk, so this includes what dir-space needs"
	}
	return f
}

// binaryDirNeedsOn returns what the program's directory will have to take if it lies on
// the disk dev: both take their share of that.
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

// StoreRoom returns how many bytes are free on the disk of the archive store, and the
// most that fit by RoomInStore once given bytes of what lies there have made way.
func (p Machine) StoreRoom(reclaimable int64) (free, most int64, err error) {
	have, err := sysinfo.SpaceAt(p.Store)
	if err != nil {
		return 0, 0, err
	}
	more, _ := p.binaryDirNeedsOn(have.Dev)
	free = have.Free + reclaimable
	most = min(free-margin(0, have.Total), free/11*10) - more // the inverse of margin
	return have.Free, max(0, most), nil
}

// Spare returns how many bytes may be written in dir before it has to be asked again, or
// an error that says what is free once that is the reserve of the others who write there.
// What is written has up to 256 KiB in buffers.
func Spare(dir string) (next int64, err error) {
	have, err := sysinfo.SpaceAt(dir)
	if err != nil {
		return maxUncheckedWrite, nil // whoever writes will be told
	}
	reserve := margin(0, have.Total)
	next = min(reserve/4, maxUncheckedWrite)
	if have.Free < reserve+2*next {
		return 0, fmt.Errorf("%s free in %s, and %s are reserved for the server", humanize.Bytes(have.Free), dir, humanize.Bytes(reserve))
	}
	return next, nil
}

const maxUncheckedWrite = 256 << 10

// RoomFor judges whether that many bytes and files fit into dir.
func RoomFor(need, files int64, dir string) finding {
	have, err := sysinfo.SpaceAt(dir)
	if err != nil {
		return spaceUnknown(dir, err)
	}
	want := need + margin(need, have.Total)
	command := sysinfo.ShellLine("df", "-h", dir) + " && " + sysinfo.ShellLine("sudo", "du", "-xh", "--max-depth=1", mountPoint(dir)) + " | sort -h"
	if have.Free < want {
		f := fails("There is not enough free space on the disk.",
			dir+": "+fmt.Sprintf("%s free, %s needed (%s of that as a reserve)", humanize.Bytes(have.Free), humanize.Bytes(want), humanize.Bytes(want-need)),
			fmt.Sprintf("Free at least %s there.", humanize.Bytes(want-have.Free)), command)
		f.Hopeless = have.Free < need // else only the reserve is missing
		return f
	}
	if have.Inodes >= 0 && have.Inodes < files {
		return fails("There are not enough free inodes on the disk.",
			dir+": "+fmt.Sprintf("%d inodes free, %d needed", have.Inodes, files),
			"Remove files there; each file uses one inode, whatever its size.",
			sysinfo.ShellLine("df", "-i", dir)+" && "+sysinfo.ShellLine("sudo", "du", "--inodes", "-x", "--max-depth=1", mountPoint(dir))+" | sort -n")
	}
	return passes("%s free, %s needed", humanize.Bytes(have.Free), humanize.Bytes(want))
}

func spaceUnknown(dir string, err error) finding {
	if unsupported(err) {
		return notRun("free space is not checked on this operating system")
	}
	return fails("The free disk space cannot be determined.", dir+": "+err.Error(),
		"Check that the disk is mounted and responding.", sysinfo.ShellLine("df", "-h", dir))
}

// mountPoint is where the file system of dir begins, or dir.
func mountPoint(dir string) string {
	if m, err := sysinfo.MountOf(dir); err == nil && m.Point != "" {
		return m.Point
	}
	return dir
}
