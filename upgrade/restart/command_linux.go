package restart

import (
	"os"

	"golang.org/x/sys/unix"
)

// anonymousFile returns a temporary file in memory, because a sandboxed service may have no writable directory.
func anonymousFile() (*os.File, error) {
	fd, err := unix.MemfdCreate("leaderlast-command", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	return os.NewFile(uintptr(fd), "output of the command"), nil
}
