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
func (s *Sockets) lend(pid, first int, give func(variable string, descriptors []int) error) error {
	state := inheritedState{Format: stateFormat, PID: pid, Started: startOf(pid)}
	fds, err := s.duplicateForLending(&state, first)
	defer func() {
		for _, fd := range fds {
			unix.Close(fd)
		}
	}()
	if err != nil {
		return err
	}
	if len(fds) == 0 {
		return nil
	}

	state.Counts.Passed = len(fds)
	return give(state.variable(), fds)
}

// duplicateForLending duplicates up to maxLent sockets for the watchdog, and lists them in s.lent and in state. In
// state, their descriptors are numbered from firstNumber on. The caller must close fds, even after an error.
func (s *Sockets) duplicateForLending(state *inheritedState, firstNumber int) (fds []int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.lent = nil
	for _, held := range packetsLast(s.held) {
		fd, err := duplicate(held.conn)
		if err != nil {
			return fds, fmt.Errorf("restart: lend %v: %w", held.key, err)
		}
		if fd < 0 {
			continue // the application has closed it
		}

		inspected := inheritedFile{handoffFile: handoffFile{FD: fd}}
		inspected.inspect() // asks the kernel for the kind and the bound address
		if !isLendable(held, &inspected) || len(fds) == maxLent {
			unix.Close(fd)
			continue
		}

		// Even a socket from the service manager is listed under the key that the application requested, since
		// LISTEN_FDS would require a fixed descriptor number.
		state.Sockets = append(state.Sockets, held.handoff(firstNumber+len(fds)))
		fds = append(fds, fd)
		s.lent = append(s.lent, lentSocket{held.Network, inspected.network, inspected.addr})
	}
	return fds, nil
}

// isLendable reports whether the watchdog may hold a file of the application: only if the kernel's description,
// inspected, shows a listener, or the application has requested a packet connection. Any other file may carry a lock,
// which would keep the next binary from starting.
func isLendable(held *heldFile, inspected *inheritedFile) bool {
	return inspected.Kind == kindListener || held.Kind == kindPacket
}

// packetsLast returns a copy of files with the packet connections at the end, so that maxLent excludes them first.
func packetsLast(files []*heldFile) []*heldFile {
	var others, packets []*heldFile
	for _, file := range files {
		if file.Kind == kindPacket {
			packets = append(packets, file)
		} else {
			others = append(others, file)
		}
	}
	return append(others, packets...)
}
