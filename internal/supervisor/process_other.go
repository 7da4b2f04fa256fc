//go:build !darwin && !freebsd

package supervisor

import (
	"strings"

	"github.com/leaderlast/leaderlast/internal/procstat"
)

// lookUp returns the process table entry for pid from Linux's /proc, or the zero process if it cannot be read.
func lookUp(pid int) process {
	s := procstat.Of(pid)
	p := process{name: s.Name, parent: s.Parent, group: s.Group, session: s.Session, terminal: s.Terminal != 0}
	if len(p.name) == 15 && strings.HasPrefix(OpenRC, p.name) {
		p.name = OpenRC // the kernel truncates names to 15 bytes
	}
	return p
}
