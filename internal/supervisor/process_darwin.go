package supervisor

import "golang.org/x/sys/unix"

// lookUp returns the kernel's process table entry for pid, or the zero process if it cannot be read.
func lookUp(pid int) process {
	k, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	if err != nil {
		return process{}
	}
	session, _ := unix.Getsid(pid)
	return process{
		name: unix.ByteSliceToString(k.Proc.P_comm[:]), parent: int(k.Eproc.Ppid), group: int(k.Eproc.Pgid),
		session: session, terminal: k.Eproc.Tdev != -1,
	}
}
