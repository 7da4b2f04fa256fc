package lifecycle

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A State is the life cycle of one Orchestrator.
type State struct {
	self    string
	begun   chan struct{} // closed when the loop begins
	ended   chan struct{} // closed when the loop returns
	serving context.Context
	stop    context.CancelFunc
	due     atomic.Pointer[time.Time] // see Expect; nil while the loop is idle
}

// New returns the State of the member self, whose loop has not begun.
func New(self string) *State {
	s := &State{self: self, begun: make(chan struct{}), ended: make(chan struct{})}
	s.serving, s.stop = context.WithCancel(context.Background())
	s.Expect(0)
	return s
}

// Begin marks the loop as running. The loop calls end when it returns. The server counts as shutting down once ctx is
// done or end is called.
func (s *State) Begin(ctx context.Context) (end func()) {
	s.Expect(0)
	close(s.begun)
	release := context.AfterFunc(ctx, s.stop)
	return func() {
		release()
		s.stop()
		s.Expect(0)
		close(s.ended)
	}
}

// Begun returns a channel that is closed when the loop starts.
func (s *State) Begun() <-chan struct{} { return s.begun }

// Ended returns a channel that is closed when the loop has returned.
func (s *State) Ended() <-chan struct{} { return s.ended }

// Running returns an error unless the loop runs now.
func (s *State) Running() error {
	select {
	case <-s.ended:
		return errors.New("takes no part in upgrades any more")
	default:
	}
	select {
	case <-s.begun:
		return nil
	default:
		return errors.New("takes no part in upgrades yet")
	}
}

// beginTimeout is how long a request waits for the loop to start, since a server may accept requests slightly earlier.
const beginTimeout = 2 * time.Second

// AwaitRunning waits briefly for the control loop to start, and returns a refusal if it is not running. Without the
// loop, a staged or started run would never make progress.
func (s *State) AwaitRunning() error {
	select {
	case <-s.begun:
		if s.Running() == nil {
			return nil
		}
	case <-time.After(beginTimeout):
	}
	return &api.Refusal{Kind: api.Unavailable, Reason: reasons.NotRunning, Member: s.self,
		Message: "the upgrade engine of this server has not started yet, or has stopped",
		Remedy:  "try again; if that does not help, make sure that the server calls Run of its Orchestrator"}
}

// Serving returns a context that is cancelled when the server shuts down.
func (s *State) Serving() context.Context { return s.serving }

// ShuttingDown returns a refusal once the server shuts down, and nil before.
func (s *State) ShuttingDown() error {
	if s.serving.Err() == nil {
		return nil
	}
	return &api.Refusal{Kind: api.Unavailable, Reason: reasons.ServerEnds, Member: s.self,
		Message: s.self + " is shutting down, and has stopped waiting",
		Remedy:  "ask again once it is back, or ask another member"}
}

// Bound returns a context that is also done when the server shuts down.
func (s *State) Bound(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	release := context.AfterFunc(s.serving, cancel)
	return ctx, func() {
		release()
		cancel()
	}
}

// Reader wraps r so that reads fail once the server shuts down.
func (s *State) Reader(r io.Reader) io.Reader { return reader{r, s} }

type reader struct {
	r     io.Reader
	state *State
}

func (r reader) Read(p []byte) (int, error) {
	if err := r.state.ShuttingDown(); err != nil {
		return 0, err
	}
	return r.r.Read(p)
}
