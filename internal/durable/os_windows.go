package durable

import (
	"io/fs"
	"os"
)

const (
	noFollow = 0
	nonBlock = 0
)

// InfoOf converts an fs.FileInfo to an Info.
func InfoOf(i fs.FileInfo) Info {
	return Info{Mode: i.Mode(), Size: i.Size(), UID: -1, GID: -1, Written: i.ModTime()}
}

// syncDirPath does nothing, because Windows cannot sync a directory.
func syncDirPath(string) error { return nil }

// syncOpenDir does nothing, because Windows cannot sync a directory.
func syncOpenDir(*os.File) error { return nil }

// hasHardLinks returns false, because a file's link count is read only on Unix.
func hasHardLinks(fs.FileInfo) bool { return false }

// Writable always returns nil. On Windows, only an attempt to write shows whether a directory is writable.
func Writable(string) error { return nil }
