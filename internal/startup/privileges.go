package startup

import (
	"os"
	"slices"
	"strings"
)

// Rights holds the privileges of a process that an exec does not restore once they are dropped.
type Rights struct {
	UID, GID int // effective IDs
	Groups   []int

	// The values of CapBnd, CapAmb and Seccomp in proc_pid_status(5); "" on other systems.
	Bounding, Ambient, Seccomp string
}

// CurrentRights returns the current privileges of this process.
func CurrentRights() *Rights {
	r := &Rights{UID: os.Geteuid(), GID: os.Getegid()}
	r.Groups, _ = os.Getgroups() // Windows has none
	slices.Sort(r.Groups)
	status, _ := os.ReadFile("/proc/self/status")
	field := func(name string) string {
		_, rest, _ := strings.Cut(string(status), "\n"+name+":")
		value, _, _ := strings.Cut(rest, "\n")
		return strings.TrimSpace(value)
	}
	r.Bounding, r.Ambient, r.Seccomp = field("CapBnd"), field("CapAmb"), field("Seccomp")
	return r
}
