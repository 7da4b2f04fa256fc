package deferred

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/leaderlast/leaderlast/internal/sigaction"
)

// stopSignals tells the SIGTERM that this process sends itself from a request to stop it.
type stopSignals struct {
	requested     context.Context // done once a stop signal has come from outside
	markRequested context.CancelFunc

	incoming chan os.Signal
	released chan struct{}
	received chan struct{} // closed when the process has received its own signal
	sent     atomic.Bool

	listening, releasing sync.Once
}

func newStopSignals() stopSignals {
	requested, markRequested := context.WithCancel(context.Background())
	return stopSignals{
		requested:     requested,
		markRequested: markRequested,
		incoming:      make(chan os.Signal, 4),
		released:      make(chan struct{}),
		received:      make(chan struct{}),
	}
}

// catch handles SIGTERM and SIGINT until release. It may be called again.
func (s *stopSignals) catch() {
	signal.Notify(s.incoming, os.Interrupt, syscall.SIGTERM)
	s.listening.Do(func() { go s.listen() })
}

// release gives the signals back to the application.
func (s *stopSignals) release() {
	signal.Stop(s.incoming)
	s.releasing.Do(func() { close(s.released) })
}

func (s *stopSignals) listen() {
	ownReceived := false
	for {
		select {
		case sig := <-s.incoming:
			isOwn := sig == syscall.SIGTERM && s.sent.Load() && !ownReceived
			if !isOwn {
				s.markRequested()
				continue
			}
			ownReceived = true
			close(s.received)
		case <-s.released:
			return
		}
	}
}

// sendOwn sends SIGTERM to this process, for the application's handlers. It does nothing if they have had a real one.
func (s *stopSignals) sendOwn() {
	self, err := os.FindProcess(os.Getpid())
	if err != nil || s.requested.Err() != nil {
		return
	}
	defer self.Release()

	// The mark of a stop signal would keep the watchdog from starting the next binary.
	resumeMarks := sigaction.PauseMarks()
	defer resumeMarks()

	s.catch() // a deferred signal.Reset would let the signal kill the process
	s.sent.Store(true)
	if self.Signal(syscall.SIGTERM) == nil {
		<-s.received
	}
}
