//go:build unix

package durable

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	noFollow = syscall.O_NOFOLLOW
	nonBlock = syscall.O_NONBLOCK
)

// InfoOf converts an fs.FileInfo to an Info.
func InfoOf(i fs.FileInfo) Info {
	info := Info{Mode: i.Mode(), Size: i.Size(), UID: -1, GID: -1, Written: i.ModTime()}
	if st, ok := i.Sys().(*syscall.Stat_t); ok {
		info.UID = int(st.Uid)
		info.GID = int(st.Gid)
		info.Inode = uint64(st.Ino)
		info.Device = uint64(st.Dev)
		info.Changed = changeTime(st)
	}
	return info
}

func syncDirPath(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return cmp.Or(syncOpenDir(d), d.Close())
}

// syncOpenDir syncs the open directory d. It returns nil if the file system cannot sync directories.
func syncOpenDir(d *os.File) error {
	err := d.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}

func hasHardLinks(i fs.FileInfo) bool {
	st, ok := i.Sys().(*syscall.Stat_t)
	return ok && st.Nlink > 1
}

// Writable returns an error if permissions or a read-only file system keep this process from creating files in dir.
func Writable(dir string) error {
	if unix.Access(dir, unix.W_OK|unix.X_OK) == nil {
		return nil
	}
	f, err := os.CreateTemp(dir, ".check-*") // access(2) ignores the effective user and its capabilities
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}
