package datafiles

import (
	"bytes"
	"io"
	"io/fs"
	"maps"
	"os"
	"strings"
	"time"
)

// contents returns the files and links of the data at root, keyed by their path suffix after root. It omits SQLite's
// -shm file and empty logs, which even a reader of the database leaves behind.
func (l layout) contents(root string) (map[string]fs.FileInfo, error) {
	all := map[string]fs.FileInfo{}
	return all, l.walk(root, func(rest string, info fs.FileInfo) error {
		if !info.IsDir() && !strings.HasSuffix(rest, shmSuffix) && (info.Size() > 0 || !isLog(rest)) {
			all[rest] = info
		}
		return nil
	})
}

// A measure is the total size and latest modification time of the data or a copy.
type measure struct {
	size    int64
	written time.Time
	root    fs.FileInfo // the top-level file or directory
}

// measure returns the total size and latest modification time of the data at root.
func (l layout) measure(root string) (m measure) {
	all, _ := l.contents(root) // operations that need the files report read errors
	for _, info := range all {
		m.size += info.Size()
		if info.Mode().IsRegular() && info.ModTime().After(m.written) {
			m.written = info.ModTime().UTC()
		}
	}
	if info, err := os.Lstat(root); err == nil {
		m.root = info
		if m.written.IsZero() {
			m.written = info.ModTime().UTC()
		}
	}
	return m
}

// same reports whether the data at a and b are the same, byte for byte.
func (l layout) same(a, b string) bool {
	filesA, err := l.contents(a)
	filesB, e := l.contents(b)
	alike := func(x, y fs.FileInfo) bool { return x.Size() == y.Size() && x.Mode().Type() == y.Mode().Type() }
	if err != nil || e != nil || exists(a) != exists(b) || !maps.EqualFunc(filesA, filesB, alike) {
		return false
	}
	for rest, info := range filesA {
		if !l.sameEntry(a+rest, b+rest, info) {
			return false
		}
	}
	return true
}

// sameEntry reports whether two files have the same content, or two links the same target. Both have the type and size
// in info.
func (l layout) sameEntry(a, b string, info fs.FileInfo) bool {
	if !info.Mode().IsRegular() {
		x, err := os.Readlink(a)
		y, e := os.Readlink(b)
		return err == nil && e == nil && x == y
	}
	var files [2]*os.File
	var pieces [2][]byte
	for i, path := range []string{a, b} {
		f, err := os.Open(path)
		if err != nil {
			return false
		}
		defer f.Close()
		files[i], pieces[i] = f, make([]byte, min(info.Size(), 1<<20))
	}
	for left := info.Size(); left > 0; left -= int64(len(pieces[0])) {
		for i, f := range files {
			pieces[i] = pieces[i][:min(left, 1<<20)]
			if _, err := io.ReadFull(f, pieces[i]); err != nil {
				return false
			}
		}
		if !bytes.Equal(pieces[0], pieces[1]) {
			return false
		}
		l.progress()
	}
	return true
}

// preservingTimes calls hook, which may open the copy at path, and then resets any newer modification times. Operators
// see that time as the copy's date, and merely opening a database may checkpoint its log.
func (l layout) preservingTimes(path string, hook func()) {
	was := l.measure(path).written
	hook()
	all, _ := l.contents(path)
	for rest, info := range all {
		if info.Mode().IsRegular() && info.ModTime().After(was) {
			_ = os.Chtimes(path+rest, was, was)
		}
	}
}
