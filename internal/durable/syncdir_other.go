//go:build !unix

package durable

// SyncDir does nothing. This operating system persists a rename together with the file, and cannot sync a directory.
func SyncDir(dir string) error { return nil }
