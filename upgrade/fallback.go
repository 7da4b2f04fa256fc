package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// announceWait announces to the next program that this process waits for it. The journal
// has the same word: an environment is inherited by programs that nobody waits
// for.
func (o *Orchestrator) announceWait() (end func()) {
	parent := os.Getpid()
	if next := o.c.Restart.NextParent; next != nil {
		parent = next()
	}
	startup.Setenv(guard.WaitsEnv, strconv.Itoa(parent)+":"+o.started.BootID)
	return func() { startup.Unsetenv(guard.WaitsEnv) }
}

// fallBack is what is left to do when the next program came to nothing while this
// process was there to serve on, and does: the program from before is put back at
// its path, and the record is told.
func (o *Orchestrator) fallBack(ctx context.Context, cause error) error {
	s := o.started
	if ctx.Err() != nil {
		return nil // the server is to end: the next start finds the new program on trial
	}
	o.c.Logger.Error("the next program came to nothing", "error", cause)
	if err := s.Ledger.Reload(); err != nil {
		o.abortRestart(recordAbort(errors.Join(cause, err)))
		return nil
	}
	j := s.Ledger.Now()
	if j.Confirmed || j.NoWayBack {
		// It was accepted, or has changed the data: this one is not to serve any more.
		return o.restartAnyway(ctx, cause)
	}
	if err := s.Returnable(ctx); err != nil {
		err = errors.Join(cause, fmt.Errorf("put the old program back: %w", err))
		if errors.Is(cause, restart.ErrNotReacquired) {
			return o.restartAnyway(ctx, err)
		}
		o.abortRestart(recordAbort(err))
		return nil
	}
	if err := s.Ledger.Edit(func(n *journal.Journal) {
		n.Phase, n.Why = journal.PhaseReturning, cmp.Or(n.Why, "came to nothing: "+cause.Error())
	}); err != nil {
		o.abortRestart(recordAbort(errors.Join(cause, err)))
		return nil
	}
	kept, err := o.binaries.Restore(ctx, j.Back)
	if err != nil {
		o.abortRestart(recordAbort(errors.Join(cause, fmt.Errorf("put the old program back: %w", err))))
		return nil
	}
	if errors.Is(cause, restart.ErrNotReacquired) {
		// What was released is gone from this process. A new one of the same program
		// can have it; it finds in the journal what it has to tell.
		return o.restartAnyway(ctx, cause)
	}
	if err := s.Ledger.Edit(func(n *journal.Journal) {
		*n = n.Returned(kept)
		n.Tell = nil // the host has served on, and its data with it
	}); err != nil {
		return err
	}
	return fmt.Errorf("upgrade: the next program has written the record: %w", tracking.ErrConflict)
}

// restartAnyway starts what lies at the path in place of this process, which cannot
// serve on.
func (o *Orchestrator) restartAnyway(ctx context.Context, cause error) error {
	if !errors.Is(cause, restart.ErrNotReacquired) { // or the Method has let the clients finish
		o.lastDrain(ctx)
	}
	o.lastStop(ctx)
	err := o.started.StartOver()
	return &deadError{fmt.Errorf("the next program came to nothing, this one cannot serve on, and it could not be started anew: %w", errors.Join(cause, err))}
}
