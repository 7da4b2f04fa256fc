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

	// A server may have many descriptors, so scan them only if a socket is no longer at its last known descriptor,
	// which v.at holds by inode.
	moved := func(inode uint64) bool { return socketAt(dir, v.at[inode]) != inode }
	if !slices.ContainsFunc(inodes, moved) {
		return nil, true
	}

	return v.rescanDescriptors(dir, inodes)
}

// rescanDescriptors rebuilds v.at from dir, the descriptor directory of the process, and returns the inodes that it has
// not found there. known is false if the descriptors cannot be read.
func (v *SocketView) rescanDescriptors(dir string, inodes []uint64) (missing []uint64, known bool) {
	missing = inodes // the sockets that no scan has found yet
	v.at = make(map[uint64]string, len(inodes))
	found := func(inode uint64) bool { return v.at[inode] != "" }

	// Scan twice, since a socket may get another descriptor during a scan.
	for scan := 0; scan < 2 && len(missing) > 0; scan++ {
		names, err := readNames(dir)
		if err != nil || len(names) == 0 { // an exiting process has no descriptors at all
			return nil, false
		}

		for _, name := range names {
			if inode := socketAt(dir, name); slices.Contains(missing, inode) {
				v.at[inode] = name
			}
		}
		missing = slices.DeleteFunc(slices.Clone(missing), found) // the clone leaves the caller's inodes intact
	}
	return missing, true
}

// readNames returns the names of the entries of dir, unsorted.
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
	target, err := os.Readlink(filepath.Join(dir, descriptor))
	if err != nil {
		return 0
	}

	// The link of a socket reads "socket:[inode]".
	text, isSocket := strings.CutPrefix(target, "socket:[")
	if !isSocket {
		return 0
	}
	inode, _ := strconv.ParseUint(strings.TrimSuffix(text, "]"), 10, 64)
	return inode
}
