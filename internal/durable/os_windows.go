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

// syncNames does nothing, because Windows cannot sync a directory.
func syncNames(string) error { return nil }

func syncOpenDir(*os.File) error { return nil }

func hasOtherNames(fs.FileInfo) bool { return false }

// Writable always returns nil. On Windows, only an attempt to write shows whether a directory is writable.
func Writable(string) error { return nil }
