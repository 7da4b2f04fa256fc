//go:build unix

package restart

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/internal/scan"
	"github.com/leaderlast/leaderlast/internal/startup"
)

// maxAliases is how many earlier spellings of a socket are remembered.
const maxAliases = 3

// passFiles lists in l what the program at path inherits, and returns the names of the service
// manager's sockets, which come first. give passes a descriptor on, and returns the number
// that it has in that program. mu is held.
//
// Programs of earlier versions find a socket by its spelling alone, and close none that is in
// their way. So they get it once under each spelling that it has had. They do not get one that
// has displaced another: it would keep them from binding the address that they had before.
func (s *Sockets) passFiles(l *inheritedState, path string, give func(fd int) (nextFD int, err error)) (names []string, err error) {
	pass := func(f handoffFile) {
		var failed error
		if f.FD, failed = give(f.FD); failed != nil {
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
	bySpelling := sync.OnceValue(func() bool { return !scan.File(path, `json:"socket_aliases`) })
	for _, h := range s.held {
		raw, closed := h.conn.SyscallConn()
		if closed != nil || h.managed() || h.displaced && bySpelling() {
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

// handoff describes h for the next program, which has it as descriptor fd.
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

// variable is the entry of the environment that carries l.
func (l *inheritedState) variable() string {
	value, _ := json.Marshal(l) // it has only numbers and strings
	return Variable + "=" + string(value)
}

// environ is the environment of the next program, without what is said to one process only.
func environ() []string {
	return startup.Without(startup.Environ(), Variable, listenPID, listenPIDFDID, listenFDs, listenNames)
}
