package durable

import (
	"os"
	"path/filepath"
)

// MkdirAll is like os.MkdirAll with the mode 0700, and passes each directory that it creates to [Disown].
func MkdirAll(dir string) error {
	dir = filepath.Clean(dir)
	if _, err := os.Stat(dir); !os.IsNotExist(err) || filepath.Dir(dir) == dir {
		return os.MkdirAll(dir, 0o700)
	}

	if err := MkdirAll(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	Disown(dir)
	return nil
}
