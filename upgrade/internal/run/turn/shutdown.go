package turn

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
)

// parkTimeout is how long the loop gets to finish its current step.
const parkTimeout = 5 * time.Second

// A Shutdown lets package guard stop this server for an automatic rollback. It parks the control loop, and then drains
// and stops the application. Each of these has a time limit, because the binary on trial may hang anywhere.
type Shutdown struct {
	app  *departure.App
	log  Logger
	life *lifecycle.State

	started *guard.Started // set by Register

	request chan struct{} // closed by the guard
	parked  chan struct{} // closed by the loop
	fatal   chan error    // from the guard, if the previous binary cannot be started
}

// NewShutdown returns a Shutdown that stops app and the control loop for an automatic rollback. life tracks that loop.
func NewShutdown(app *departure.App, life *lifecycle.State, log Logger) *Shutdown {
	return &Shutdown{
		app:     app,
		life:    life,
		log:     log,
		request: make(chan struct{}),
		parked:  make(chan struct{}),
		fatal:   make(chan error, 1),
	}
}

// Register installs s as the means by which automatic rollbacks stop the server. back restores the previous binary with
// the application's custom Replacer, and is nil if there is none.
func (s *Shutdown) Register(started *guard.Started, back guard.RestoreFunc) {
	s.started = started

	// A restart method that replaces the process in place is itself an exec.
	exec := s.app.Restart.Become
	if s.app.Restart.InPlace {
		exec = s.app.Restart.Restart
	}

	started.Trial.SetServer(&guard.Server{
		Log:         s.log,
		Back:        back,
		Exec:        exec,
		Leave:       func() { close(s.request) },
		AwaitParked: s.awaitParked,
		Dead:        func(why error) { s.fatal <- why },
		Drain:       s.drain,
		Stop:        s.stop,
		Stops:       s.app.Stop != nil || s.app.Deferred != nil,
	})
}

// Requested returns a channel that is closed when an automatic rollback needs the control loop to stop. The loop must
// then finish its step and call Park.
func (s *Shutdown) Requested() <-chan struct{} { return s.request }

// requested reports whether an automatic rollback has asked the control loop to stop.
func (s *Shutdown) requested() bool {
	select {
	case <-s.request:
		return true
	default:
		return false
	}
}

// Park is the control loop's last call. If an automatic rollback has requested a shutdown, Park signals that the loop
// has stopped, and blocks until ctx is done or the rollback fails fatally. Otherwise it returns nil at once.
func (s *Shutdown) Park(ctx context.Context) error {
	if !s.requested() {
		return nil
	}

	close(s.parked)
	s.life.Expect(s.app.DrainTimeout + s.app.StopTimeout)
	select {
	case err := <-s.fatal:
		return err
	case <-ctx.Done():
		return nil
	}
}

// awaitParked waits for the control loop to stop, so that it cannot interfere with an automatic rollback. It returns
// false if the loop is still running after parkTimeout.
func (s *Shutdown) awaitParked() bool {
	select {
	case <-s.parked:
	case <-s.life.Ended():
	case <-time.After(parkTimeout):
		return false
	}
	return true
}

// drain calls the application's Drain hook, if it has one, and records any aborted requests in the journal. undo is
// never nil.
func (s *Shutdown) drain(ctx context.Context) (undo func()) {
	leaving := departure.New(s.app)
	overdue, _ := leaving.Drain(ctx, departure.LocalRollback) // a forced drain does not fail
	if overdue != "" {
		s.log.Warn("cannot drain the clients before the restart", "error", overdue)
	}
	s.started.Journal.NoteCut(overdue)
	return leaving.Undo
}

// stop calls the application's Stop hook or runs its deferred calls, and records any aborted work in the journal.
func (s *Shutdown) stop(ctx context.Context) {
	cut, _ := departure.New(s.app).Stop(ctx, departure.LocalRollback, nil)
	s.started.Journal.NoteCutJobs(cut)
	s.started.Journal.NoteCutJobs(runDeferredCalls(ctx, s.started, s.app))
}
