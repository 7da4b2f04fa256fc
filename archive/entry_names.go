package archive

import (
	"fmt"
	"strings"
)

// Limits on the entries of an archive. They are far above what a release needs, and bound the work that a hostile
// archive can cause.
const (
	// MaxEntries is the maximum number of files and directories in an archive.
	MaxEntries = 256
	// maxNameBytes is the maximum length of an entry's path.
	maxNameBytes = 240
	// maxNameDepth is the maximum number of components in an entry's path.
	maxNameDepth = 8
)

// nameByte reports whether c is allowed in the name of an entry.
func nameByte(c byte) bool {
	switch {
	case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		return true
	}
	return strings.IndexByte("._+-/", c) >= 0
}

// checkName returns an error unless name is safe on every system that may read the archive. name is slash-separated,
// without a trailing slash.
func checkName(name string) *Error {
	bad := func(format string, args ...any) *Error {
		return refuse(BadName, name, "the name "+fmt.Sprintf(format, args...))
	}

	switch {
	case name == "":
		return bad("is empty")
	case len(name) > maxNameBytes:
		return bad("has %d bytes, more than %d", len(name), maxNameBytes)
	}
	for i := range len(name) {
		if !nameByte(name[i]) {
			return bad("has %s; letters, digits and . _ + - / are allowed", byteName(name[i]))
		}
	}
	if name[0] == '/' {
		return bad("is absolute")
	}

	parts := strings.Split(name, "/")
	if len(parts) > maxNameDepth {
		return bad("has %d levels, more than %d", len(parts), maxNameDepth)
	}
	for _, part := range parts {
		switch {
		case part == "":
			return bad("has an empty component")
		case part == "." || part == "..":
			return bad("has the component %q", part)
		case strings.HasSuffix(part, "."): // Windows would drop the dot
			return bad("has a component that ends in a dot")
		case reservedOnWindows(part):
			return bad("has the component %q, a device on Windows", part)
		}
	}
	return nil
}

// byteName describes a forbidden byte for an error message.
func byteName(c byte) string {
	switch c {
	case ' ':
		return "a space"
	case '\\':
		return "a backslash, as Windows writes paths"
	}
	return fmt.Sprintf("the byte %#02x", c)
}

// reservedOnWindows reports whether a path component names a Windows device, such as NUL or com1.txt.
func reservedOnWindows(part string) bool {
	stem, _, _ := strings.Cut(strings.ToLower(part), ".")
	switch stem {
	case "con", "prn", "aux", "nul":
		return true
	}
	if len(stem) != 4 {
		return false
	}
	isPort := stem[:3] == "com" || stem[:3] == "lpt"
	return isPort && '0' <= stem[3] && stem[3] <= '9'
}

// A nameSet detects names that would collide on some file system.
type nameSet struct {
	uses map[string]nameUse // by lower-case name
}

// A nameUse is what a path stands for in an archive.
type nameUse byte

const (
	notUsed      nameUse = iota
	usedAsFile           // the name of a file entry
	usedAsDir            // the name of a directory entry
	usedAsParent         // a directory that a longer name implies
)

// add records a name that checkName has accepted. It refuses the name if, ignoring case, it repeats another or makes a
// path both a file and a directory.
func (s *nameSet) add(name string, dir bool) *Error {
	if s.uses == nil {
		s.uses = make(map[string]nameUse)
	}

	key := strings.ToLower(name)
	switch s.uses[key] {
	case usedAsFile, usedAsDir: // an earlier entry has this very name
		return refuse(DuplicateName, name, "another entry has the same name, ignoring case")
	case usedAsParent:
		// An earlier entry lies below this path, as "a/b" lies below "a", so the path must be a directory.
		if !dir {
			return refuse(DuplicateName, name, "another entry has this name as its directory")
		}
	}

	// The part before each slash is a directory.
	for i := range len(key) {
		if key[i] != '/' {
			continue
		}
		parent := key[:i]
		switch s.uses[parent] {
		case usedAsFile:
			return refuse(DuplicateName, name, "its directory is a file elsewhere in the archive")
		case notUsed:
			s.uses[parent] = usedAsParent
		}
	}

	if dir {
		s.uses[key] = usedAsDir
	} else {
		s.uses[key] = usedAsFile
	}
	return nil
}
