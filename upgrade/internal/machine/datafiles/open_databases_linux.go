package datafiles

import (
	"io"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// filesOpenForWriting returns the regular files that this process has open for reading and writing, and that have a
// name.
func filesOpenForWriting() []openFile {
	const dir = "/proc/self/fd/"
	entries, _ := os.ReadDir(dir) // without /proc, nothing can be found

	var files []openFile
	for _, entry := range entries {
		fd, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}

		var stat unix.Stat_t
		if unix.Fstat(fd, &stat) != nil || stat.Mode&unix.S_IFMT != unix.S_IFREG || stat.Nlink == 0 {
			continue
		}
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
		if err != nil || flags&unix.O_ACCMODE != unix.O_RDWR {
			continue
		}
		path, err := os.Readlink(dir + entry.Name())
		if err != nil {
			continue
		}

		// The application may have reused the descriptor meanwhile.
		var named unix.Stat_t
		if unix.Stat(path, &named) == nil && sameInode(&stat, &named) {
			files = append(files, openFile{path: path, content: &borrowedFile{fd: fd, stat: stat}})
		}
	}
	return files
}

func sameInode(a, b *unix.Stat_t) bool { return a.Dev == b.Dev && a.Ino == b.Ino }

// A borrowedFile reads through a descriptor that the application owns, without moving its offset.
type borrowedFile struct {
	fd   int
	stat unix.Stat_t
}

// ReadAt implements io.ReaderAt. It fails if the descriptor has been closed, or stands for another file by now.
func (f *borrowedFile) ReadAt(buffer []byte, offset int64) (int, error) {
	n, err := unix.Pread(f.fd, buffer, offset)
	if err != nil {
		return 0, err
	}

	var now unix.Stat_t
	if unix.Fstat(f.fd, &now) != nil || !sameInode(&f.stat, &now) {
		return 0, os.ErrClosed
	}
	if n < len(buffer) {
		return n, io.EOF
	}
	return n, nil
}
