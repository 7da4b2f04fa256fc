package turn

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A Solo is a run of only this member, outside the shared record. A fleet member uses one to catch up.
type Solo struct {
	Run     runstate.Run     // must have the status Working
	Release archive.Verified // zero for a rollback to the previous binary
	// Permitted is called before the restart, and again after the drain. An error cancels the restart.
	Permitted func(context.Context) error
}

// Solo upgrades this member like a standalone server, with a private in-memory record, up to the restart. The next
// process finds no turn, and finishes its trial independently. Only the loop calls Solo, with its view of the shared
// record.
//
// The error says why the member has not restarted. It is nil if the server is shutting down or the application is busy.
func (t *Turn) Solo(ctx context.Context, sharedView decide.View, s Solo) error {
	// The steps are taken by a second Turn, which has the private record.
	soloTurn := t.newSoloTurn(s)
	defer func() {
		soloTurn.Undrain()
		t.traceRemoved = false // the solo turn may have created a marker file
		t.restarting.Store(soloTurn.Restarting())
	}()

	// Write the run, and then take its steps. A conflict only means that the record must be read again.
	err := soloTurn.Record.Swap(ctx, decide.View{}, s.Run)
	for ctx.Err() == nil && (err == nil || errors.Is(err, tracking.ErrConflict)) {
		soloView, readErr := soloTurn.Record.ReadAll(ctx)
		if readErr != nil {
			return unlessShuttingDown(ctx, readErr)
		}
		if why := s.whyEnded(&soloView.Run, sharedView.Local.Version); why != nil {
			return why
		}

		step := soloTurn.nextSoloStep(&soloView, s, sharedView.Local.Digest)

		// A busy application postpones the drain. t keeps track of that delay, because soloTurn ends with this call.
		aboutToDrain := step.Do == decide.ActRequestRestart && !soloView.Local.Drained
		if aboutToDrain && t.AskBusy(ctx, &sharedView) {
			return nil
		}
		if step.Do == decide.ActNothing {
			return errors.New("its turn is making no progress") // no other member could advance it
		}
		err = soloTurn.Do(ctx, &soloView, step)
	}
	return unlessShuttingDown(ctx, err)
}

// unlessShuttingDown returns err, or nil if ctx is done. A *FatalError is returned even then.
func unlessShuttingDown(ctx context.Context, err error) error {
	fatal := errors.As(err, new(*FatalError))
	if ctx.Err() != nil && !fatal {
		return nil
	}
	return err
}

// whyEnded returns why run, the current state of s.Run, has ended, or nil if it has not. Every end is an error, because
// a turn that succeeds restarts this process first. running is the version that this process reports.
func (s Solo) whyEnded(run *runstate.Run, running string) error {
	switch run.Status {
	case tracking.Failed:
		return errors.New(run.LastState)
	case tracking.Finished:
		return fmt.Errorf("its binary is already that of %s, but reports version %s", s.Run.Archive.Version, running)
	}
	return nil
}

// nextSoloStep adds the local state to v, a view of the private record of s, and returns the step to take. digest is
// that of the running binary.
func (t *Turn) nextSoloStep(v *decide.View, s Solo, digest string) decide.Step {
	v.Now = time.Now().UTC()
	v.Local.Digest = digest
	v.Local.VerifiedSums = s.Run.Archive.Sums
	t.Observe(v)
	return decide.Next(*v)
}

// newSoloTurn returns a Turn like t that installs the release of s, and has its own record and check results.
func (t *Turn) newSoloTurn(s Solo) *Turn {
	parts := t.Parts
	parts.Record = t.Record.Private()
	parts.Release = func() archive.Verified { return s.Release }

	// No operator is present, as in an automatic update.
	checks := t.c.Checker.c
	checks.Machine.Skip = WaiveIfAutomatic(decide.ByPolicy, checks.Machine.Skip)

	config := t.c
	config.Checker = NewChecker(parts, checks)
	config.permitted = s.Permitted
	soloTurn := New(parts, config)
	soloTurn.departure = t.departure // it knows how long the application has delayed this release
	return soloTurn
}

// ConfirmTimeout returns how long the binary on trial, or otherwise the next binary, has to become healthy.
func (t *Turn) ConfirmTimeout() time.Duration {
	if rules := t.journal().Guard; rules != nil && t.Started.OnTrial() {
		return rules.Confirm
	}
	return t.c.Trial.c.Limits.confirmTimeout(t.Health.StartTook())
}

// Restarting reports whether this process is being replaced by another, rather than shutting down permanently.
func (t *Turn) Restarting() bool { return t.restarting.Load() || t.c.Shutdown.requested() }

// permitted returns an error if a fleet member that is catching up on its own may no longer restart, for example
// because the target version has changed. In an ordinary run it returns nil.
func (t *Turn) permitted(ctx context.Context) error {
	if t.c.permitted == nil {
		return nil
	}
	return t.c.permitted(ctx)
}
