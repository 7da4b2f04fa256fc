//go:build unix

package restart

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// maxLent is how many sockets are lent: a message carries 253 descriptors at most on
// Linux (unix(7)), and no server listens on as many.
const maxLent = 64

// lend is Method.Lend. A socket of the service manager goes by what the host has
// asked for: LISTEN_FDS would want it to have a certain number. Packet connections and
// other files stay with the server: a lock that two hold would keep the next from
// starting.
func (s *Sockets) lend(pid, first int, give func(variable string, descriptors []int) error) error {
	l := inheritedState{Format: stateFormat, PID: pid, Started: startOf(pid)}
	var fds []int
	defer func() {
		for _, fd := range fds {
			unix.Close(fd)
		}
	}()
	s.mu.Lock()
	s.lent = nil
	for _, h := range s.held {
		fd, err := duplicate(h.conn)
		if err != nil {
			s.mu.Unlock()
			return fmt.Errorf("restart: lend %v: %w", h.key, err)
		}
		if fd < 0 {
			continue
		}
		if on, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN); err != nil || on == 0 || len(fds) == maxLent {
			unix.Close(fd)
			continue
		}
		l.Sockets = append(l.Sockets, h.handoff(first+len(fds)))
		fds = append(fds, fd)
		bound := inheritedFile{handoffFile: handoffFile{FD: fd}}
		bound.describe()
		s.lent = append(s.lent, lentSocket{h.Network, bound.network, bound.addr})
	}
	s.mu.Unlock()
	l.Counts.Passed = len(fds)
	if len(fds) == 0 {
		return nil
	}
	return give(l.variable(), fds)
}
