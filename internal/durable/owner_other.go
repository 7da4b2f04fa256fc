//go:build !linux

package durable

// Disown does nothing on this system.
func Disown(string) {}

func disown(path, replaced string) {}
