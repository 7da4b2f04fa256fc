//go:build unix

package restart

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// maxLent limits the sockets that the watchdog gets, listeners first. A message carries at most 253 descriptors on
// Linux (unix(7)), and the watchdog has descriptor numbers for 128.
const maxLent = 128

// lend implements Method.Lend: it calls give with duplicates of the sockets for the watchdog process pid, which keeps
// them open if the server crashes. variable is an environment entry that describes them, numbered from first on.
//
// A socket from the service manager is listed under the key that the application requested, since LISTEN_FDS would
// require a fixed descriptor number. Only listeners and packet connections are lent: a lock that the watchdog held
// would keep the next binary from starting.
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
	var listeners, packets []*heldFile
	for _, h := range s.held {
		if h.Kind == kindPacket {
			packets = append(packets, h)
		} else {
			listeners = append(listeners, h)
		}
	}
	for _, h := range append(listeners, packets...) {
		fd, err := duplicate(h.conn)
		if err != nil {
			s.mu.Unlock()
			return fmt.Errorf("restart: lend %v: %w", h.key, err)
		}
		if fd < 0 {
			continue
		}
		bound := inheritedFile{handoffFile: handoffFile{FD: fd}}
		if bound.inspect(); bound.Kind != kindListener && h.Kind != kindPacket || len(fds) == maxLent {
			unix.Close(fd)
			continue
		}
		l.Sockets = append(l.Sockets, h.handoff(first+len(fds)))
		fds = append(fds, fd)
		s.lent = append(s.lent, lentSocket{h.Network, bound.network, bound.addr})
	}
	s.mu.Unlock()
	l.Counts.Passed = len(fds)
	if len(fds) == 0 {
		return nil
	}
	return give(l.variable(), fds)
}
