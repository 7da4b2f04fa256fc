package datafiles

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// copyBytes copies the size bytes of in, and leaves its holes: the file of a database may
// say that it is a thousand times of what it takes.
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
		if err != nil || end <= data { // a file system that does not know of holes
			data, end = at, size
		}
		end = min(end, size)
		if err := copyChunks(out, in, data, end-data, progress); err != nil {
			return err
		}
		at = end
	}
	return out.Truncate(size)
}
