package startup

import "golang.org/x/sys/unix"

// unshareUmask gives the calling thread a private umask, and reports whether it succeeded. It refuses on the main
// thread, whose working directory /proc reports as that of the process.
func unshareUmask() bool { return unix.Gettid() != unix.Getpid() && unix.Unshare(unix.CLONE_FS) == nil }
