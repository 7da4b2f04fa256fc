package datafiles

import (
	"io"
	"os"
)

// chunkSize is the number of bytes copied between progress reports.
const chunkSize = 64 << 20

// copyChunks copies n bytes at offset at from in to out, calling progress after each chunk. Where possible, io.CopyN
// copies inside the kernel, which shares blocks if the file system supports that.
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
