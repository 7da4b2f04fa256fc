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
	err := l.walk(root, func(rest string, info fs.FileInfo) error {
		emptyLog := isLog(rest) && info.Size() <= 0
		if !info.IsDir() && !strings.HasSuffix(rest, shmSuffix) && !emptyLog {
			all[rest] = info
		}
		return nil
	})
	return all, err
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
	filesA, errA := l.contents(a)
	filesB, errB := l.contents(b)
	if errA != nil || errB != nil || exists(a) != exists(b) {
		return false
	}

	// Compare names, sizes and types first, which reads no content.
	alike := func(x, y fs.FileInfo) bool { return x.Size() == y.Size() && x.Mode().Type() == y.Mode().Type() }
	if !maps.EqualFunc(filesA, filesB, alike) {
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
		targetA, errA := os.Readlink(a)
		targetB, errB := os.Readlink(b)
		return errA == nil && errB == nil && targetA == targetB
	}

	fileA, err := os.Open(a)
	if err != nil {
		return false
	}
	defer fileA.Close()
	fileB, err := os.Open(b)
	if err != nil {
		return false
	}
	defer fileB.Close()

	return l.sameBytes(fileA, fileB, info.Size())
}

// sameBytes reports whether the next size bytes of a and b can be read, and are equal.
func (l layout) sameBytes(a, b io.Reader, size int64) bool {
	const pieceSize = 1 << 20
	bufA := make([]byte, min(size, pieceSize))
	bufB := make([]byte, min(size, pieceSize))

	for left := size; left > 0; left -= pieceSize {
		n := min(left, pieceSize)
		if _, err := io.ReadFull(a, bufA[:n]); err != nil {
			return false
		}
		if _, err := io.ReadFull(b, bufB[:n]); err != nil {
			return false
		}
		if !bytes.Equal(bufA[:n], bufB[:n]) {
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
