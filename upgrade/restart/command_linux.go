package restart

import (
	"os"

	"golang.org/x/sys/unix"
)

// anonymousFile returns a file in memory: the sandbox of a service may have no directory to
// write to.
func anonymousFile() (*os.File, error) {
	fd, err := unix.MemfdCreate("leaderlast-command", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	return os.NewFile(uintptr(fd), "output of the command"), nil
}
