package supervisor

import (
	"runtime"

	"golang.org/x/sys/unix"
)

func lookUp(pid int) process {
	b, _ := unix.SysctlRaw("kern.proc.pid", pid)
	return parseKinfo(b, runtime.GOARCH)
}
