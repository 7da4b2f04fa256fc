package durable

import (
	"io"
	"io/fs"
	"syscall"
	"time"
)

// An FS provides the file system operations needed to replace a file durably. [OS] is the real implementation. Package
// faultfs wraps an FS to simulate errors and power loss.
//
// As in package os, errors wrap fs.ErrNotExist, fs.ErrExist and the errno, and name the operation and the path. No
// method follows a symbolic link in the last element of a path.
type FS interface {
	// Create creates a file for reading and writing, with mode 0600. If path exists, even as a symbolic link, the error
	// wraps fs.ErrExist.
	Create(path string) (File, error)

	// Open opens a regular file for reading. For any other type of file it fails without blocking.
	Open(path string) (File, error)

	Lstat(path string) (Info, error)
	Rename(from, to string) error
	Link(from, to string) error
	Remove(path string) error

	// SyncDir makes the entries of a directory durable. Without it, a power loss may undo a successful rename.
	SyncDir(path string) error
}

// A File is an open file. Its attributes are set through the handle rather than the path, which another process could
// point to a different file.
type File interface {
	io.ReadWriteCloser

	Stat() (Info, error)

	// Allocate reserves size bytes, so that a full disk is detected before the first write. It does nothing if the file
	// system does not support that.
	Allocate(size int64) error

	// Share makes a new file a copy-on-write clone of from, so that both share their disk blocks. Most file systems
	// return an error, which leaves the file empty.
	Share(from syscall.Conn) error

	// Chown changes the owner, which clears setuid, setgid and file capabilities. An ID of -1 is left unchanged.
	Chown(uid, gid int) error
	Chmod(mode fs.FileMode) error

	// Xattrs returns all readable extended attributes by name, or none if they are not supported. SetXattr with a nil
	// value removes the attribute.
	Xattrs() (map[string][]byte, error)
	SetXattr(name string, value []byte) error

	// Sync makes content and attributes durable. After an error the file must be discarded: the kernel reports a
	// write-back error only once, so a second Sync that succeeds proves nothing.
	Sync() error
}

// Info holds the metadata of a file.
type Info struct {
	Mode    fs.FileMode
	Size    int64 // bytes
	UID     int   // -1 if the operating system has no user IDs
	GID     int
	Inode   uint64    // 0 if the operating system reports none
	Device  uint64    // together with Inode, identifies the file until the next reboot
	Changed time.Time // last change of content or attributes (ctime); cannot be set; zero if unknown
	Written time.Time // last change of content (mtime)
}

// Same reports whether a and b describe the same file.
func (a Info) Same(b Info) bool {
	return a.Inode != 0 && a.Inode == b.Inode && a.Device == b.Device
}
