package archive

import (
	"errors"
	"os"

	"github.com/spf13/afero"

	"github.com/leaderlast/leaderlast/internal/durable"
)

// lock tries to take an exclusive lock on f, which lasts until f is closed or the process dies. ok reports success, and
// held that the file is already locked. Both are false if locking is unavailable.
func lock(f afero.File) (ok, held bool) {
	file, real := f.(*os.File)
	if !real {
		return false, false
	}
	err := durable.Flock(file)
	return err == nil, errors.Is(err, durable.ErrLocked)
}
