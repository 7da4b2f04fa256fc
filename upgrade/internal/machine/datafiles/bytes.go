package datafiles

import (
	"io"
	"os"
)

// chunkSize is how much is copied before the engine hears that the start goes on.
const chunkSize = 64 << 20

// copyChunks copies the n bytes at the offset at. io.CopyN has the kernel do it where that
// can, which then shares blocks where the file system can.
func copyChunks(out, in *os.File, at, n int64, progress func()) error {
	for _, f := range []*os.File{out, in} {
		if _, err := f.Seek(at, io.SeekStart); err != nil {
			return err
		}
	}
	for n > 0 {
		copied, err := io.CopyN(out, in, min(n, chunkSize))
		if err != nil {
			return err
		}
		n -= copied
		progress()
	}
	return nil
}
