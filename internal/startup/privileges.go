package startup

import (
	"os"
	"slices"
	"strings"
)

// Privileges holds the privileges of a process that an exec does not restore once they are dropped.
type Privileges struct {
	UID, GID int // effective IDs
	Groups   []int

	// The values of CapBnd, CapAmb and Seccomp in proc_pid_status(5); "" on other systems.
	Bounding, Ambient, Seccomp string

	Inheritable string // the value of CapInh, likewise
}

// CurrentPrivileges returns the current privileges of this process.
func CurrentPrivileges() *Privileges {
	r := &Privileges{UID: os.Geteuid(), GID: os.Getegid()}
	r.Groups, _ = os.Getgroups() // Windows has none
	slices.Sort(r.Groups)

	status, _ := os.ReadFile("/proc/self/status")
	field := func(name string) string {
		_, rest, _ := strings.Cut(string(status), "\n"+name+":")
		value, _, _ := strings.Cut(rest, "\n")
		return strings.TrimSpace(value)
	}
	r.Bounding = field("CapBnd")
	r.Ambient = field("CapAmb")
	r.Seccomp = field("Seccomp")
	r.Inheritable = field("CapInh")
	return r
}
