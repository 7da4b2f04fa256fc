package startup

import "golang.org/x/sys/unix"

// unshareUmask gives the calling thread a umask of its own. The main thread cannot end, so
// it keeps that of the process.
func unshareUmask() bool { return unix.Gettid() != unix.Getpid() && unix.Unshare(unix.CLONE_FS) == nil }
