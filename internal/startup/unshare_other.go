//go:build unix && !linux

package startup

// unshareUmask returns false, because only Linux can give a thread a private umask.
func unshareUmask() bool { return false }
