package supervisor

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// lookUp returns the kernel's process table entry for pid, or the zero process if it cannot be read.
func lookUp(pid int) process {
	b, _ := unix.SysctlRaw("kern.proc.pid", pid)
	return parseKinfo(b, runtime.GOARCH)
}
