//go:build !darwin && !freebsd

package supervisor

import (
	"bytes"
	"os"
	"strconv"
	"strings"
)

// lookUp reads Linux's /proc. Where there is none, no process is seen.
func lookUp(pid int) process {
	b, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	i, j := bytes.IndexByte(b, '('), bytes.LastIndexByte(b, ')')
	if err != nil || i < 0 || j < i {
		return process{}
	}
	// proc_pid_stat(5): state, parent, group, session, terminal
	f := strings.Fields(string(b[j+1:]))
	if len(f) < 5 {
		return process{}
	}
	p := process{name: string(b[i+1 : j]), terminal: f[4] != "0"}
	if len(p.name) == 15 && strings.HasPrefix(OpenRC, p.name) {
		p.name = OpenRC // of which the kernel keeps 15 bytes
	}
	p.parent, _ = strconv.Atoi(f[1])
	p.group, _ = strconv.Atoi(f[2])
	p.session, _ = strconv.Atoi(f[3])
	return p
}
