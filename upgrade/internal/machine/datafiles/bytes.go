package datafiles

import (
	"io"
	"os"
)

// piece is how much is copied before the engine hears that the start goes on.
const piece = 64 << 20

// copyPieces copies the n bytes at the offset at. io.CopyN has the kernel do it where that
// can, which then shares blocks where the file system can.
func copyPieces(out, in *os.File, at, n int64, atWork func()) error {
	for _, f := range []*os.File{out, in} {
		if _, err := f.Seek(at, io.SeekStart); err != nil {
			return err
		}
	}
	for n > 0 {
		copied, err := io.CopyN(out, in, min(n, piece))
		if err != nil {
			return err
		}
		n -= copied
		atWork()
	}
	return nil
}
