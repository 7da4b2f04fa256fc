package durable

import (
	"fmt"
	"io/fs"
	"os"
)

// OpenFile is like os.OpenFile, but refuses a symbolic link and creates files with mode 0600. Use it to write to a file
// that may already exist.
func OpenFile(path string, flag int) (*os.File, error) {
	f, err := os.OpenFile(path, flag|noFollow, 0o600)
	if err != nil && IsSymlink(path) {
		err = fmt.Errorf("%s is a symbolic link, which is not followed; remove it: %w", path, err)
	}
	return f, err
}

// IsSymlink reports whether path is a symbolic link.
func IsSymlink(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}

// RemoveLink removes path if writing to it could change another file, as with a symbolic link or a hard link. It leaves
// a regular file that has only one name.
func RemoveLink(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return nil
	}
	if info.Mode().IsRegular() && !hasHardLinks(info) {
		return nil
	}
	return os.Remove(path)
}
