//go:build !linux

package durable

import "os"

// exchange renames a to b. Swapping two files atomically is implemented only on Linux.
func exchange(a, b string) error { return os.Rename(a, b) }
