//go:build !windows

package tracking

import (
	"errors"
	"fmt"
	"os"

	"github.com/leaderlast/leaderlast/internal/durable"
)

// lockFile creates the file at path if need be and locks it until it is closed. It
// fails where there are no locks: two processes would overwrite each other.
func lockFile(path string) (*os.File, error) {
	f, err := durable.OpenFile(path, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, err
	}
	durable.Disown(path)

	err = durable.Flock(f)
	if errors.Is(err, durable.ErrLocked) {
		err = fmt.Errorf("%w: %s is locked", ErrLocked, path)
	} else if err != nil {
		err = fmt.Errorf("lock %s: %w", path, err)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
