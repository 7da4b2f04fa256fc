package restart

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// The one-byte messages that a successor sends to the old process.
const (
	msgAside     = 'W' // only if the old process has set KeepsServing, and after msgReady only with ServesAgain
	msgReady     = 'R'
	msgConfirmed = 'C'
)

// The one-byte messages that the old process sends to a successor that has stepped aside.
const (
	msgServing = 'S' // repeated, so that the successor notices if the old process is stopped or hangs
	msgAccept  = 'A' // the successor must accept clients now
)

// msgReleased is the old process's reply that it will not take over again. Its Report follows as JSON when it exits.
// The byte is white space, so that a reader may parse both together.
const msgReleased = '\n'

// A parentProcess is the old process of a hand-over, as seen from the new one, while it can still take over again.
type parentProcess struct {
	pid   int
	child bool     // this process is its child
	link  *os.File // reaches EOF when the old process exits for any reason

	unfit chan struct{} // closed when it has sent msgAccept, has fallen silent, or no longer stands by

	mu       sync.Mutex // held while the clients change hands; it is locked before Sockets.mu
	whyAside string     // "" unless it was asked to serve the clients
}

// send writes msg to the old process. It ignores errors, which occur only if that process has exited.
func (e *parentProcess) send(msg byte) { e.link.Write([]byte{msg}) }

// awaitParent reads from the old process of a hand-over until that process exits, and stores its final Report if it
// sends one.
func (s *Sockets) awaitParent(parent *parentProcess) {
	defer parent.link.Close()
	link := bufio.NewReader(parent.link)
	s.followStandby(parent, link)

	// With msgReleased, the old process announces that it no longer stands by to take over again.
	nextMessage, _ := link.Peek(1)
	if len(nextMessage) == 1 && nextMessage[0] == msgReleased {
		s.forgetParent()
	}

	// The rest is the report in JSON, and ends when the process exits. Peek has left msgReleased in front of it, which
	// is harmless: that byte is white space.
	rest, _ := io.ReadAll(link) // an error also means that the process has exited
	for _, path := range s.socketPaths() {
		endProtection(path)
	}

	var report Report
	reported := json.Unmarshal(rest, &report) == nil
	if parent.child { // this process was the child of the old one, and now gets a new parent
		reannounceMainPID(parent.pid)
	}

	defer s.forgetParent() // in case msgReleased never came; it locks s.mu, so it must run after the unlock
	s.mu.Lock()
	defer s.mu.Unlock()
	if reported {
		s.last.adoptFinalCounts(report)
	}
}

// adoptFinalCounts copies from the old process's final report the counts that were unknown when its successor started.
func (p *predecessor) adoptFinalCounts(report Report) {
	p.Counts.Waited = report.Waited
	p.Counts.Retired = report.Retired
	p.Counts.Cut = report.Cut
	p.Counts.Hijacked = report.Hijacked
}

// forgetParent records that the old process of a hand-over will not take over again. This process gets its normal OOM
// score back, and becomes the sole owner of the socket files.
func (s *Sockets) forgetParent() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.parent == nil {
		return
	}
	s.parent = nil
	s.restoreOOMScore(os.Getpid(), nil, s.last.OOMScore) // the parent may have died
	for _, h := range s.held {
		h.keepFile(false)
	}
}

// Confirm makes a hand-over final. The new process calls it to notify the old process, which stands by, that it may
// finish its work and exit. Confirm does nothing if no process stands by, and may be called more than once.
func (s *Sockets) Confirm() {
	s.mu.Lock()
	e := s.parent
	s.mu.Unlock()
	if e != nil {
		s.giveUpOn(e) // it is about to close its listeners
		e.send(msgConfirmed)
	}
}

// releaseParent notifies the old process of a hand-over that it must no longer stand by as a fallback, so that a
// rollback can restart this one. It waits at most a second for the reply.
func (s *Sockets) releaseParent(ctx context.Context) {
	s.Confirm()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	poll(ctx, func() bool { return s.checkNoStandby() == nil })
	s.forgetParent()
}

// checkNoStandby returns an error that wraps ErrDraining while the old process of a hand-over can still take over
// again.
func (s *Sockets) checkNoStandby() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.parent == nil {
		return nil
	}
	return fmt.Errorf("%w: the previous process (process %d) has not exited yet: it is waiting for this one to be confirmed or for its last client to disconnect; try again later", ErrDraining, s.parent.pid)
}
