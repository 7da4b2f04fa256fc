//go:build unix

package restart

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/startup"
)

// maxAliases is how many earlier spellings of a socket are remembered.
const maxAliases = 3

// passFiles lists in state the descriptors that the new binary will inherit. It returns the names of the service
// manager's sockets, which come first. passFD makes one descriptor inheritable, and returns its number in the new
// binary. s.mu must be held.
func (s *Sockets) passFiles(state *inheritedState, passFD func(fd int) (int, error)) (names []string, err error) {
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

	s.passHeldFiles(passAndList)

	// Before Ready, there may also be inherited descriptors that the application has not requested yet.
	for _, h := range s.inherited {
		passAndList(h.handoffFile)
	}
	state.Counts.Passed = len(names) + len(state.Sockets)
	return names, firstErr
}

// passHeldFiles calls pass for each descriptor that the application holds and that the new binary should inherit. It
// omits the service manager's sockets. s.mu must be held.
func (s *Sockets) passHeldFiles(pass func(handoffFile)) {
	for _, h := range s.held {
		raw, closedErr := h.conn.SyscallConn()
		if closedErr != nil || h.managed() {
			continue
		}
		raw.Control(func(fd uintptr) { pass(h.handoff(int(fd))) }) // not called if the application has closed it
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
	return startup.SocketsEnv + "=" + string(value)
}

// environ returns the environment for the new binary, without the variables that describe this process's sockets.
func environ() []string {
	return startup.Without(startup.Environ(), startup.SocketsEnv, listenPID, listenPIDFDID, listenFDs, listenNames)
}
