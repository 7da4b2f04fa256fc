//go:build unix

package term

import (
	"io"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

var resizeSignals = []os.Signal{syscall.SIGWINCH}

// enableEscapes does nothing, because Unix terminals interpret escape sequences by default.
func enableEscapes(*os.File) {}

// IsForegroundJob reports whether in is a terminal whose foreground job this process leads. An interactive shell makes
// each command a job, whereas the commands of a script share the job of that script.
func IsForegroundJob(in io.Reader) bool {
	f, ok := in.(*os.File)
	if !ok {
		return false
	}
	group, err := unix.IoctlGetInt(int(f.Fd()), unix.TIOCGPGRP)
	return err == nil && group == os.Getpid()
}
