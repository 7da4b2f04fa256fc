//go:build !linux

package datafiles

import "os"

func copyBytes(out, in *os.File, size int64, progress func()) error {
	return copyChunks(out, in, 0, size, progress)
}
