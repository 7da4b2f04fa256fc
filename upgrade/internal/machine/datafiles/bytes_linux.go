package datafiles

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// copyBytes copies size bytes from in to out and preserves holes, since a sparse database file may be a thousand times
// larger than its disk usage.
func copyBytes(out, in *os.File, size int64, progress func()) error {
	for at := int64(0); at < size; {
		start, end, found := nextData(in, at, size)
		if !found {
			break
		}
		if err := copyChunks(out, in, start, end-start, progress); err != nil {
			return err
		}
		at = end
	}

	// Truncate adds the hole at the end, if there is one.
	return out.Truncate(size)
}

// nextData returns the first range of f between the offsets at and size that is not a hole. If the file system cannot
// report holes, that is all the rest.
func nextData(f *os.File, at, size int64) (start, end int64, found bool) {
	start, err := f.Seek(at, unix.SEEK_DATA)
	if errors.Is(err, unix.ENXIO) {
		return 0, 0, false // a hole up to the end
	}
	if err != nil {
		return at, size, true
	}

	end, err = f.Seek(start, unix.SEEK_HOLE)
	if err != nil || end <= start {
		return at, size, true
	}
	return start, min(end, size), true
}
