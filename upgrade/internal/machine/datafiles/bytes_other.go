//go:build !linux

package datafiles

import "os"

func copyBytes(out, in *os.File, size int64, atWork func()) error {
	return copyPieces(out, in, 0, size, atWork)
}
