package durable

import (
	"io/fs"
	"os"
)

const (
	noFollow = 0
	nonBlock = 0
)

// InfoOf is what OS tells of a file that i was told of.
func InfoOf(i fs.FileInfo) Info {
	return Info{Mode: i.Mode(), Size: i.Size(), UID: -1, GID: -1, Written: i.ModTime()}
}

// syncNames does nothing: the system has no way to make names durable.
func syncNames(string) error { return nil }

func syncOpenDir(*os.File) error { return nil }

func hasOtherNames(fs.FileInfo) bool { return false }

// Writable returns nil: only an attempt shows that here.
func Writable(string) error { return nil }
