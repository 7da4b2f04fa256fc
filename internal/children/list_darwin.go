package children

import (
	"bytes"
	"os"

	"golang.org/x/sys/unix"
)

// List returns the children of this process.
func List() (list []Child) {
	const zombie = 5 // SZOMB
	all, _ := unix.SysctlKinfoProcSlice("kern.proc.all")
	for _, p := range all {
		if int(p.Eproc.Ppid) == os.Getpid() {
			name, _, _ := bytes.Cut(p.Proc.P_comm[:], []byte{0})
			list = append(list, Child{PID: int(p.Proc.P_pid), Name: string(name), Ended: p.Proc.P_stat == zombie})
		}
	}
	return list
}
