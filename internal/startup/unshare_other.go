//go:build unix && !linux

package startup

func unshareUmask() bool { return false }
