//go:build unix

package restart

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/startup"
)

// maxAliases is how many earlier spellings of a socket are remembered.
const maxAliases = 3

// passFiles lists in l the descriptors that the binary next will inherit, and returns the names of the service
// manager's sockets, which come first. give passes one descriptor on, and returns its number in the new binary. s.mu
// must be held.
//
// Older library versions match a socket only by the spelling of its address, and do not close an inherited socket that
// blocks a bind. So they get each socket once for every spelling that it has had. They do not get a socket that has
// displaced another, since it would keep them from binding their former address.
func (s *Sockets) passFiles(l *inheritedState, next features.Binary,
	give func(fd int) (nextFD int, err error)) (names []string, err error) {
	pass := func(f handoffFile) {
		var failed error
		f.FD, failed = give(f.FD)
		if failed != nil {
			err = cmp.Or(err, fmt.Errorf("%v: %w", f.key, failed))
		}
		l.Sockets = append(l.Sockets, f)
	}

	for _, h := range s.activated {
		names = append(names, h.name)
		if _, err := give(h.FD); err != nil {
			return nil, fmt.Errorf("%s: %w", h.name, err)
		}
	}

	// This may read the whole file while clients wait, so ask only if the answer matters.
	bySpelling := sync.OnceValue(func() bool {
		knowsAliases, _ := next.Supports(features.SocketAliases)
		return !knowsAliases
	})
	for _, h := range s.held {
		raw, closed := h.conn.SyscallConn()
		if closed != nil || h.managed() {
			continue
		}
		if h.displaced && bySpelling() {
			continue
		}

		raw.Control(func(fd uintptr) { // not called if the application has closed it
			f := h.handoff(int(fd))
			pass(f)
			for _, alias := range f.Aliases {
				if bySpelling() {
					pass(handoffFile{FD: f.FD, key: alias})
				}
			}
		})
	}

	for _, h := range s.inherited { // Ready was not called yet
		pass(h.handoffFile)
	}
	l.Counts.Passed = len(names) + len(l.Sockets)
	return names, err
}

// handoff returns the description of h for the new binary, which inherits it as descriptor fd. It includes the address
// strings by which earlier binaries requested the socket, so that they find it after a rollback.
func (h *heldFile) handoff(fd int) handoffFile {
	f := handoffFile{FD: fd, key: h.key, File: h.file.id(), Drops: h.dropsBefore()}
	if h.from == nil || h.managed() {
		return f
	}
	for _, k := range slices.Concat([]key{h.from.key}, h.from.Aliases) {
		if k != h.key && len(f.Aliases) < maxAliases && (h.file == nil || h.file.isAt(k.Addr)) {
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
