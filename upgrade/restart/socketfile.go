package restart

import (
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
)

// A socketFile is the file by which clients reach a unix socket.
type socketFile struct {
	path string // absolute, and without links in its directory
	info fs.FileInfo
	keep atomic.Bool // do not remove the file on Close, because another process or binary uses the socket
}

// A fileID identifies a socket file to the next binary. The inode number is not reused while the socket is open.
type fileID struct {
	Device uint64 `json:"device"`
	Inode  uint64 `json:"inode"`
}

// socketFileOf returns the file of the socket that was just bound or inherited for k, or nil
// if it has none.
func socketFileOf(k key) *socketFile {
	if !k.hasPath() {
		return nil
	}
	path, err := filepath.Abs(k.Addr)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return nil
	}
	f := &socketFile{path: path}
	f.info, err = os.Stat(path)
	if err != nil {
		return nil
	}
	return f
}

func (f *socketFile) id() fileID {
	if f == nil {
		return fileID{}
	}
	return idOf(f.info)
}

// isAt reports whether path leads to f.
func (f *socketFile) isAt(path string) bool {
	info, err := os.Stat(path)
	return err == nil && os.SameFile(info, f.info)
}

// remove deletes the socket file, unless f.keep is set or the path now belongs to another socket.
func (f *socketFile) remove() {
	if f != nil && !f.keep.Load() && f.isAt(f.path) {
		os.Remove(f.path)
	}
}

// reserve makes a hard link to the socket file for the duration of a hand-over, in which the successor may remove the
// path or bind it anew. release removes the link; if restore is true, it moves the link back to the original path.
func (f *socketFile) reserve() (release func(restore bool)) {
	spare := filepath.Join(filepath.Dir(f.path), "."+filepath.Base(f.path)+".hand-over")
	os.Remove(spare) // may be left over from a process that was killed
	linked := f.isAt(f.path) && os.Link(f.path, spare) == nil
	return func(restore bool) {
		if linked && restore {
			os.Rename(spare, f.path) // does nothing if both are still the same file
		}
		os.Remove(spare)
	}
}
