package guard

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// closed returns the socket inodes that no longer appear in /proc/PID/fd; see [SocketView.Closed].
func (v *SocketView) closed(inodes []uint64) (closed []uint64, known bool) {
	dir := filepath.Join("/proc", v.Process, "fd")
	if !slices.ContainsFunc(inodes, func(inode uint64) bool { return socketAt(dir, v.at[inode]) != inode }) {
		return nil, true
	}
	// A server may have many descriptors, so scan them only after a change. Scan twice, since a socket may be
	// renumbered meanwhile.
	closed = inodes
	v.at = make(map[uint64]string, len(inodes))
	for try := 0; try < 2 && len(closed) > 0; try++ {
		names, err := readNames(dir)
		if err != nil || len(names) == 0 { // an exiting process has no descriptors at all
			return nil, false
		}
		for _, name := range names {
			if inode := socketAt(dir, name); slices.Contains(closed, inode) {
				v.at[inode] = name
			}
		}
		closed = slices.DeleteFunc(slices.Clone(closed), func(inode uint64) bool { return v.at[inode] != "" })
	}
	return closed, true
}

func readNames(dir string) ([]string, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.Readdirnames(-1)
}

// socketAt returns the inode of the socket at descriptor in dir, a /proc/PID/fd directory. It returns 0 for anything
// else.
func socketAt(dir, descriptor string) uint64 {
	to, err := os.Readlink(filepath.Join(dir, descriptor))
	text, ok := strings.CutPrefix(to, "socket:[")
	if err != nil || !ok {
		return 0
	}
	inode, _ := strconv.ParseUint(strings.TrimSuffix(text, "]"), 10, 64)
	return inode
}
