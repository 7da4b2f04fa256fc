package restart

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"time"
)

// What a successor says over its link, a byte each.
const (
	msgReady     = 'R'
	msgConfirmed = 'C'
)

// msgReleased is the parent's answer: it will not take over again. Its Report follows as JSON when it exits.
// Earlier versions parse both together, so the byte is white space.
const msgReleased = '\n'

// A parentProcess is the program before, while it can take over again.
type parentProcess struct {
	pid   int
	child bool     // this process is its child
	link  *os.File // ends when that process does, however it does
}

// send fails only where the parent has gone, and there is nobody to be told.
func (e *parentProcess) send(msg byte) { e.link.Write([]byte{msg}) }

// awaitParent waits until the parent has ended. Its last word, if it has one, is what
// the hand-over did to clients.
func (s *Sockets) awaitParent(e *parentProcess) {
	defer e.link.Close()
	link := bufio.NewReader(e.link)
	if first, _ := link.Peek(1); len(first) == 1 && first[0] == msgReleased {
		s.forgetParent()
	}
	msg, _ := io.ReadAll(link) // an error is an end as well
	var r Report
	reported := json.Unmarshal(msg, &r) == nil
	if e.child {
		reannounceMainPID(e.pid)
	}

	defer s.forgetParent()
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := &s.last.Counts; reported {
		c.Waited, c.Retired, c.Cut, c.Hijacked = r.Waited, r.Retired, r.Cut, r.Hijacked
	}
}

// forgetParent makes the sockets this process's alone.
func (s *Sockets) forgetParent() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.parent == nil {
		return
	}
	s.parent = nil
	restoreOOMScore(os.Getpid(), s.last.OOMScore) // the parent may have died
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
		e.send(msgConfirmed)
	}
}

// releaseParent keeps a rollback from waiting for the previous process. One of an earlier version does not answer.
func (s *Sockets) releaseParent(ctx context.Context) {
	s.Confirm()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	poll(ctx, func() bool { return s.checkNoStandby() == nil })
	s.forgetParent()
}

// checkNoStandby says why no restart can begin while the program before can take over again.
func (s *Sockets) checkNoStandby() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.parent == nil {
		return nil
	}
	return fmt.Errorf("%w: the previous process (process %d) has not exited yet: it is waiting for this one to be confirmed or for its last client to disconnect; try again later", ErrDraining, s.parent.pid)
}
