//go:build !linux

package datafiles

// filesOpenForWriting returns nil: open databases are detected only on Linux.
func filesOpenForWriting() []openFile { return nil }
