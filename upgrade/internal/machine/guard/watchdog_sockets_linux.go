package guard

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

func (v *SocketView) closed(inodes []uint64) (closed []uint64, known bool) {
	dir := filepath.Join("/proc", v.Process, "fd")
	if !slices.ContainsFunc(inodes, func(inode uint64) bool { return socketAt(dir, v.at[inode]) != inode }) {
		return nil, true
	}
	// All descriptors are looked at only when one of these has changed: a server may
	// have many. Twice, since one may get another number meanwhile.
	closed = inodes
	v.at = make(map[uint64]string, len(inodes))
	for try := 0; try < 2 && len(closed) > 0; try++ {
		names, err := readNames(dir)
		if err != nil || len(names) == 0 { // a process that ends has none, not even of its runtime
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

// socketAt returns the inode of the socket that a descriptor stands for, 0 if it is none.
func socketAt(dir, descriptor string) uint64 {
	to, err := os.Readlink(filepath.Join(dir, descriptor))
	if err != nil {
		return 0
	}
	text, ok := strings.CutPrefix(to, "socket:[")
	if !ok {
		return 0
	}
	inode, _ := strconv.ParseUint(strings.TrimSuffix(text, "]"), 10, 64)
	return inode
}
