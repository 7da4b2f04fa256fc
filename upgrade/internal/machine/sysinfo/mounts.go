package sysinfo

import (
	"bufio"
	"bytes"
	"strconv"
	"strings"
)

// A Mount describes the mount that contains a file.
type Mount struct {
	Point      string // mount point
	Type       string // "ext4", "overlay"
	ReadOnly   bool
	NoExec     bool
	FSReadOnly bool // the file system itself is read-only, not just this mount of it
}

// mountLine is one line of mountinfo; see proc_pid_mountinfo(5).
type mountLine struct {
	id, parent uint64
	point, typ string
	options    []string // options of this mount
	super      []string // options of the file system
}

// parseMounts parses the content of /proc/PID/mountinfo, skipping malformed lines.
func parseMounts(text []byte) []mountLine {
	var all []mountLine
	lines := bufio.NewScanner(bytes.NewReader(text))
	for lines.Scan() {
		// The fields before " - " vary in number.
		left, right, ok := strings.Cut(lines.Text(), " - ")
		ofMount := strings.Fields(left)   // ID, parent's ID, device, root, mount point, options
		ofSystem := strings.Fields(right) // type, source, options
		if !ok || len(ofMount) < 6 || len(ofSystem) < 2 {
			continue
		}

		id, err := strconv.ParseUint(ofMount[0], 10, 64)
		if err != nil {
			continue
		}
		parent, _ := strconv.ParseUint(ofMount[1], 10, 64) // text that is no number gives 0, which stands for no parent

		mount := mountLine{
			id:      id,
			parent:  parent,
			point:   unescapeMountinfo(ofMount[4]),
			typ:     ofSystem[0],
			options: strings.Split(ofMount[5], ","),
		}
		if len(ofSystem) > 2 { // the line is usable even without the options of the file system
			mount.super = strings.Split(ofSystem[2], ",")
		}
		all = append(all, mount)
	}
	return all
}

// mountAt returns the mount with the given id or, if id is 0, the mount that contains path, which has no symbolic links.
func mountAt(all []mountLine, id uint64, path string) (mountLine, bool) {
	if id == 0 {
		id = mountIDOf(all, path)
	}
	for _, m := range all {
		if m.id == id {
			return m, true
		}
	}
	return mountLine{}, false
}

// mountIDOf follows path down the tree of mounts as the kernel does, and returns 0 if no mount contains it. The longest
// mount point may be the wrong one, because a mount hides the earlier ones at and below its mount point.
func mountIDOf(all []mountLine, path string) (id uint64) {
	listed := map[uint64]bool{}
	for _, m := range all {
		listed[m.id] = true
	}

	// Start at 0, above the top of the tree. No descent has more steps than there are mounts.
	for range all {
		child := childMountToward(all, listed, id, path)
		if child == nil {
			break
		}
		id = child.id
	}
	return id
}

// childMountToward returns the child of the mount id that path enters first, or nil if it enters none. listed holds the
// IDs in all. The mounts at the top of the tree count as children of 0.
func childMountToward(all []mountLine, listed map[uint64]bool, id uint64, path string) (first *mountLine) {
	for _, m := range all {
		parent := m.parent
		if parent == m.id || !listed[parent] {
			parent = 0 // m is at the top of the tree
		}
		containsPath := m.point == "/" || path == m.point || strings.HasPrefix(path, m.point+"/")
		if parent != id || !containsPath {
			continue
		}

		if first == nil || len(m.point) <= len(first.point) { // path reaches a shorter mount point earlier
			first = &m
		}
	}
	return first
}

// unescapeMountinfo undoes the escapes of spaces, tabs, line ends and backslashes.
func unescapeMountinfo(s string) string {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' && i+3 < len(s) {
			if c, err := strconv.ParseUint(s[i+1:i+4], 8, 8); err == nil {
				b.WriteByte(byte(c))
				i += 3
				continue
			}
		}
		b.WriteByte(s[i])
	}
	return b.String()
}
