//go:build unix

package restart

import (
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/startup"
)

// maxAliases is how many earlier spellings of a socket are remembered.
const maxAliases = 3

// passFiles lists in state the descriptors that the new binary, next, will inherit. It returns the names of the service
// manager's sockets, which come first. passFD makes one descriptor inheritable, and returns its number in the new
// binary. s.mu must be held.
func (s *Sockets) passFiles(state *inheritedState, next features.Binary,
	passFD func(fd int) (nextFD int, err error)) (names []string, err error) {
	for _, h := range s.activated {
		names = append(names, h.name)
		if _, err := passFD(h.FD); err != nil {
			return nil, fmt.Errorf("%s: %w", h.name, err)
		}
	}

	// The other files are listed in state, under their new numbers.
	var firstErr error
	passAndList := func(file handoffFile) {
		nextFD, err := passFD(file.FD)
		if err != nil && firstErr == nil {
			firstErr = fmt.Errorf("%v: %w", file.key, err)
		}
		file.FD = nextFD
		state.Sockets = append(state.Sockets, file)
	}

	s.passHeldFiles(next, passAndList)

	// Before Ready, there may also be inherited descriptors that the application has not requested yet.
	for _, h := range s.inherited {
		passAndList(h.handoffFile)
	}
	state.Counts.Passed = len(names) + len(state.Sockets)
	return names, firstErr
}

// passHeldFiles calls pass for each descriptor that the application holds and that the new binary, next, should
// inherit. It omits the service manager's sockets. s.mu must be held.
func (s *Sockets) passHeldFiles(next features.Binary, pass func(handoffFile)) {
	// The new binary may have an older version of this library, which needs special treatment. Finding that out may
	// read the whole binary while clients wait, so it is done only on demand.
	nextIsOlder := sync.OnceValue(func() bool {
		knowsAliases, _ := next.Supports(features.SocketAliases)
		return !knowsAliases
	})

	for _, h := range s.held {
		raw, closedErr := h.conn.SyscallConn()
		if closedErr != nil || h.managed() {
			continue
		}

		// To bind a "displaced" socket, this process had to close an inherited one that was in the way. An older
		// version cannot do that. It gets no such socket, which could block the address that it wants to bind.
		if h.displaced && nextIsOlder() {
			continue
		}

		raw.Control(func(fd uintptr) { // not called if the application has closed it
			file := h.handoff(int(fd))
			pass(file)

			// An older version matches a socket only by the spelling of its address, so it gets one entry per spelling.
			if len(file.Aliases) > 0 && nextIsOlder() {
				for _, alias := range file.Aliases {
					pass(handoffFile{FD: file.FD, key: alias})
				}
			}
		})
	}
}

// handoff returns the description of h for the new binary, which inherits it as descriptor fd. It includes the address
// strings by which earlier binaries requested the socket, so that they find it after a rollback.
func (h *heldFile) handoff(fd int) handoffFile {
	f := handoffFile{FD: fd, key: h.key, File: h.file.id(), Drops: h.dropsBefore()}
	if h.from == nil || h.managed() {
		return f
	}

	for _, k := range slices.Concat([]key{h.from.key}, h.from.Aliases) {
		if k == h.key || len(f.Aliases) >= maxAliases {
			continue
		}
		if h.file == nil || h.file.isAt(k.Addr) {
			f.Aliases = append(f.Aliases, k)
		}
	}
	return f
}

// variable encodes l as an environment entry for the new binary.
func (l *inheritedState) variable() string {
	value, _ := json.Marshal(l) // it has only numbers and strings
	return Variable + "=" + string(value)
}

// environ returns the environment for the new binary, without the variables that describe this process's sockets.
func environ() []string {
	return startup.Without(startup.Environ(), Variable, listenPID, listenPIDFDID, listenFDs, listenNames)
}
