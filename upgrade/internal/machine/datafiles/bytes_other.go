//go:build !linux

package datafiles

import "os"

// copyBytes copies size bytes from in to out, calling progress as it goes. Only Linux preserves holes in sparse files.
func copyBytes(out, in *os.File, size int64, progress func()) error {
	return copyChunks(out, in, 0, size, progress)
}
