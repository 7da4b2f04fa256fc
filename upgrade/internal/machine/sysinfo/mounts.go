package sysinfo

import (
	"strings"

	"github.com/moby/sys/mountinfo"
)

// A Mount describes the mount that contains a file.
type Mount struct {
	Point      string // mount point
	Type       string // "ext4", "overlay"
	ReadOnly   bool
	NoExec     bool
	FSReadOnly bool // the file system itself is read-only, not just this mount of it
}

// mountAt returns the mount with the given id or, if id is 0, the mount that contains path, which has no symbolic links.
func mountAt(all []*mountinfo.Info, id int, path string) (*mountinfo.Info, bool) {
	if id == 0 {
		id = mountIDOf(all, path)
	}
	for _, m := range all {
		if m.ID == id {
			return m, true
		}
	}
	return nil, false
}

// mountIDOf follows path down the tree of mounts as the kernel does, and returns 0 if no mount contains it. The longest
// mount point may be the wrong one, because a mount hides the earlier ones at and below its mount point.
func mountIDOf(all []*mountinfo.Info, path string) (id int) {
	listed := map[int]bool{}
	for _, m := range all {
		listed[m.ID] = true
	}

	// Start at 0, above the top of the tree. No descent has more steps than there are mounts.
	for range all {
		child := childMountToward(all, listed, id, path)
		if child == nil {
			break
		}
		id = child.ID
	}
	return id
}

// childMountToward returns the child of the mount id that path enters first, or nil if it enters none. listed holds the
// IDs in all. The mounts at the top of the tree count as children of 0.
func childMountToward(all []*mountinfo.Info, listed map[int]bool, id int, path string) (first *mountinfo.Info) {
	for _, m := range all {
		parent := m.Parent
		if parent == m.ID || !listed[parent] {
			parent = 0 // m is at the top of the tree
		}
		containsPath := m.Mountpoint == "/" || path == m.Mountpoint || strings.HasPrefix(path, m.Mountpoint+"/")
		if parent != id || !containsPath {
			continue
		}

		// The path reaches a shorter mount point earlier.
		if first == nil || len(m.Mountpoint) <= len(first.Mountpoint) {
			first = m
		}
	}
	return first
}
