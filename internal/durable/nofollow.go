package durable

import (
	"fmt"
	"io/fs"
	"os"
)

// OpenFile is os.OpenFile for a file that may exist and is to be written. It refuses a symbolic link, and gives a new
// file to its owner alone.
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

// RemoveLink removes path if writing to it would change another file: if it is a symbolic link, or has a second name.
func RemoveLink(path string) error {
	if info, err := os.Lstat(path); err != nil || info.Mode().IsRegular() && !hasOtherNames(info) {
		return nil
	}
	return os.Remove(path)
}
