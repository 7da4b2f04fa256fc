package restart

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
)

// What a successor says over its link, a byte each.
const (
	saysReady     = 'R'
	saysConfirmed = 'C'
)

// A parentProcess is the program before, while it lives on beside this one.
type parentProcess struct {
	pid   int
	child bool     // this process is its child
	link  *os.File // ends when that process does, however it does
}

// tell fails only where the parent has gone, and there is nobody to be told.
func (e *parentProcess) tell(word byte) { e.link.Write([]byte{word}) }

// awaitParent waits until the parent has ended. Its last word, if it has one, is what
// the hand-over did to clients.
func (s *Sockets) awaitParent(e *parentProcess) {
	word, _ := io.ReadAll(e.link) // an error is an end as well
	e.link.Close()
	var r Report
	said := json.Unmarshal(word, &r) == nil
	if e.child {
		introduce(e.pid)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.parent = nil
	if c := &s.last.Counts; said {
		c.Waited, c.Retired, c.Cut, c.Hijacked = r.Waited, r.Retired, r.Cut, r.Hijacked
	}
	for _, h := range s.held {
		h.keepFile(false)
	}
}

// Confirm tells the previous program that it may end, if it has handed over and waits
// until this one is confirmed. Otherwise it does nothing. It may be called again.
func (s *Sockets) Confirm() {
	s.mu.Lock()
	e := s.parent
	s.mu.Unlock()
	if e != nil {
		e.tell(saysConfirmed)
	}
}

// overlapped says why no restart can begin while the program before lives on.
func (s *Sockets) overlapped() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.parent == nil {
		return nil
	}
	return fmt.Errorf("%w: the previous process (process %d) has not exited yet: it is waiting for this one to be confirmed or for its last client to disconnect; try again later", ErrDraining, s.parent.pid)
}
