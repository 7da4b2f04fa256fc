//go:build !linux && !darwin

package children

// List returns nil, because listing child processes is not implemented on this system.
func List() []Child { return nil }
