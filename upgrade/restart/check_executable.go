package restart

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// checkExecutable returns an error unless path is the absolute path of a regular file that this user may execute.
func checkExecutable(path string) error {
	if !filepath.IsAbs(path) {
		return fmt.Errorf("%q is not an absolute path: %w", path, fs.ErrInvalid)
	}
	fi, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !fi.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file: %w", path, fs.ErrInvalid)
	}
	if noExec(path) {
		return fmt.Errorf("%s is on a file system that is mounted noexec; remount it or move the binary: %w", path, fs.ErrPermission)
	}
	if err := mayExecute(path); err != nil {
		return fmt.Errorf("%s cannot be executed by this user, check its mode and that of its directories: %w", path, err)
	}
	return nil
}
