//go:build unix

package restart

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// maxLent is how many sockets are lent, listeners first. A message carries 253 descriptors at
// most on Linux (unix(7)), and the link to the watcher has numbers for 128.
const maxLent = 128

// lend is Method.Lend. A socket of the service manager goes by what the application has
// asked for: LISTEN_FDS would want it to have a certain number. Files that are no listeners
// stay with the server: a lock that two hold would keep the next from starting.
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
