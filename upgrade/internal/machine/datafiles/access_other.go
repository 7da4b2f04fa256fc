//go:build !unix

package datafiles

// mayWrite returns nil, because the permission to create files in a directory is checked in advance only on Unix.
func mayWrite(string) error { return nil }

// mayRead returns nil, because the permission to read a file is checked in advance only on Unix.
func mayRead(string) error { return nil }
