package durable

import (
	"cmp"
	"errors"
	"io/fs"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func changeTime(st *syscall.Stat_t) time.Time { return time.Unix(st.Ctim.Unix()) }

// control calls do with the file descriptor, and retries on EINTR. It wraps an error in an fs.PathError for op.
func (f *osFile) control(op string, do func(fd int) error) error {
	raw, err := f.f.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		failed = do(int(fd))
		for failed == unix.EINTR {
			failed = do(int(fd))
		}
	})
	if err := cmp.Or(err, failed); err != nil {
		return &fs.PathError{Op: op, Path: f.f.Name(), Err: err}
	}
	return nil
}

// Allocate reserves size bytes, so that a full disk is detected before the first write. It does nothing if fallocate(2)
// is unsupported or forbidden.
func (f *osFile) Allocate(size int64) error {
	if size <= 0 {
		return nil
	}
	err := f.control("fallocate", func(fd int) error { return unix.Fallocate(fd, 0, 0, size) })
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) {
		return nil
	}
	return err
}

// Share makes f a copy-on-write clone (reflink) of from, which copies the file without using more disk space.
func (f *osFile) Share(from syscall.Conn) error {
	raw, err := from.SyscallConn()
	if err != nil {
		return err
	}
	return f.control("share blocks with", func(fd int) (err error) {
		if controlErr := raw.Control(func(src uintptr) { err = unix.IoctlFileClone(fd, int(src)) }); controlErr != nil {
			return controlErr
		}
		return err
	})
}

// Xattrs returns the readable extended attributes of f by name, or none if the file system does not support them.
func (f *osFile) Xattrs() (map[string][]byte, error) {
	var list []byte
	err := f.control("flistxattr", func(fd int) error {
		return readSized(&list, func(p []byte) (int, error) { return unix.Flistxattr(fd, p) })
	})
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	// Each name in list ends with a zero byte. An empty list yields one empty name.
	attrs := make(map[string][]byte)
	for name := range strings.SplitSeq(strings.TrimSuffix(string(list), "\x00"), "\x00") {
		if name == "" {
			continue
		}
		var value []byte
		err := f.control("fgetxattr "+name, func(fd int) error {
			return readSized(&value, func(p []byte) (int, error) { return unix.Fgetxattr(fd, name, p) })
		})
		switch {
		case errors.Is(err, unix.ENODATA), errors.Is(err, unix.EACCES), errors.Is(err, unix.EPERM), errors.Is(err, unix.EOPNOTSUPP):
			continue // removed since the listing, or not readable by this process
		case err != nil:
			return nil, err
		}
		attrs[name] = value
	}
	return attrs, nil
}

// readSized reads a value of unknown size into *dst. It calls get with nil to learn the size and then with a buffer,
// and starts again if the value has grown in between.
func readSized(dst *[]byte, get func([]byte) (int, error)) error {
	for {
		n, err := get(nil)
		if err != nil {
			return err
		}
		p := make([]byte, n)
		if n > 0 {
			n, err = get(p)
			if err == unix.ERANGE {
				continue
			}
			if err != nil {
				return err
			}
		}
		*dst = p[:n]
		return nil
	}
}

func (f *osFile) SetXattr(name string, value []byte) error {
	if value == nil {
		err := f.control("fremovexattr "+name, func(fd int) error { return unix.Fremovexattr(fd, name) })
		if errors.Is(err, unix.ENODATA) {
			return nil
		}
		return err
	}
	return f.control("fsetxattr "+name, func(fd int) error { return unix.Fsetxattr(fd, name, value, 0) })
}
