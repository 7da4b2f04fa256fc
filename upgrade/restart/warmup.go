package restart

import (
	"bufio"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
)

// A successor can leave the clients with the old process of a hand-over until the application is ready:
//
//  1. The old process offers that in predecessor.KeepsServing.
//  2. The successor sends msgWarmingUp once it has started. It takes over the operator's commands, since only it can
//     write the record. Its own trial now limits its time, instead of ReadyTimeout.
//  3. The old process repeats msgServing, and sends msgAccept if it becomes unfit to serve.
//  4. The successor calls Ready, as in any hand-over.

// parentSilence is how long the old process may fail to send msgServing, as on an overloaded machine.
const parentSilence = 5 * time.Second

// deferAccepting implements socketcontrol.Control.DeferAccepting: it asks the old process of a hand-over to keep
// serving until Ready. It returns a channel that is closed once that process is unfit to serve, or nil if no process
// has offered to serve.
func (s *Sockets) deferAccepting() (mustAccept <-chan struct{}) {
	// The old process, parent, offers to serve by setting KeepsServing. After Ready, that offer is of no use.
	s.mu.Lock()
	parent := s.parent
	offered := parent != nil && s.last.KeepsServing && !s.ready
	s.deferred = offered
	s.mu.Unlock()
	if !offered {
		return nil
	}

	// The listeners for the operator's commands do not wait for Ready.
	for _, g := range s.gates() {
		if g.commands.Load() {
			g.open()
		}
	}
	parent.send(msgWarmingUp)

	unfit := make(chan struct{})
	go func() {
		defer close(unfit)
		parent.awaitUnfit()
	}()
	return unfit
}

// awaitUnfit waits until the old process no longer serves, or has fallen silent.
func (e *parentProcess) awaitUnfit() {
	for {
		select {
		case <-e.serving:
		case <-e.unfit:
			return
		case <-time.After(parentSilence):
			return
		}
	}
}

// readWarmUpMessages reads from link until something other than msgServing or msgAccept follows, or the old process has
// exited.
func (e *parentProcess) readWarmUpMessages(link *bufio.Reader) {
	markUnfit := sync.OnceFunc(func() { close(e.unfit) })
	defer markUnfit()

	for {
		next, err := link.Peek(1)
		switch {
		case err != nil:
			return
		case next[0] == msgServing:
			wait.Signal(e.serving)
		case next[0] == msgAccept:
			markUnfit()
		default:
			return
		}
		link.Discard(1)
	}
}

// isDeferred implements socketcontrol.Control.Deferred.
func (s *Sockets) isDeferred() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.deferred && !s.ready
}

// MarkForCommands declares that the listener serves the operator's commands rather than clients. Package service uses
// it.
func (g *gate) MarkForCommands() { g.commands.Store(true) }
