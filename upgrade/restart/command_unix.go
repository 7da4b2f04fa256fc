//go:build unix && !linux

package restart

import "os"

// anonymousFile returns an open temporary file that is already unlinked.
func anonymousFile() (*os.File, error) {
	f, err := os.CreateTemp("", "leaderlast-command-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}
