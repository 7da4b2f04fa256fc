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
		data, err := in.Seek(at, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			break // a hole up to the end
		}
		end := size
		if err == nil {
			end, err = in.Seek(data, unix.SEEK_HOLE)
		}
		if err != nil || end <= data { // the file system cannot report holes
			data = at
			end = size
		}
		end = min(end, size)
		if err := copyChunks(out, in, data, end-data, progress); err != nil {
			return err
		}
		at = end
	}
	return out.Truncate(size)
}
