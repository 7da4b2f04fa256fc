package upgrade

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A Snapshot is what this process knew when it last looked at the record. Use it for
// callers that ask every few seconds, such as metrics: Status asks the cluster each time.
type Snapshot struct {
	Product string
	Version string // of the program that runs

	// Run is the run on record, or what is left of the last one. It is zero before the
	// first look. A member that has nothing to do in a run may learn of its steps late.
	Run tracking.Run

	// Failing is since when this member cannot read the record; zero while it can. Run is
	// as old as that.
	Failing time.Time

	// PutBack is when the previous program is put back, unless this one is healthy by
	// then. It is zero if this one is not on trial.
	PutBack time.Time

	// Expected is the version that the last run left, if this member runs another one (drift).
	Expected string

	// Outside a fleet these are zero. NotServing is as in StatusMember, and MinAvailable is at least 1.
	NotServing   string
	MinAvailable int

	Previous string             // version that is kept to go back to; "" if none is
	Rejected int                // programs that were put back on this machine and are remembered
	Last     *tracking.LastWord // how the last turn of this member has ended; nil if it had none

	// Analysis is the canary analysis of the last upgrade of this member; nil if there is none.
	Analysis *tracking.Analysis

	Bake *api.StatusBake // of this member; nil if there is nothing to say
	Feed *api.StatusFeed // at most a few minutes old; nil if it follows none, or has just started
}

// Snapshot returns what this process knows. It asks nobody, never waits, and may be
// called at any time. Do not change what the result points to: it is shared.
func (o *Orchestrator) Snapshot() Snapshot {
	s := *o.snapshot.Load()
	s.Bake, s.Feed, s.Analysis = o.bake.Status(), o.feed.Snapshot(), o.canary.Result()
	if o.fleet != nil {
		s.NotServing, s.MinAvailable = o.fleet.NotServing()
	}
	if !s.PutBack.After(time.Now()) {
		s.PutBack = time.Time{}
	}
	return s
}

// localSnapshot is what this process knows without the record.
func (o *Orchestrator) localSnapshot() *Snapshot {
	return &Snapshot{
		Product: o.started.Identity.Product, Version: o.started.Identity.Version,
		PutBack: o.started.PutBackAt(), Previous: o.binaries.PreviousVersion(), Rejected: len(o.started.Ledger.Now().Failed),
	}
}

// updateSnapshot keeps what the loop has observed.
func (o *Orchestrator) updateSnapshot(v decide.View) {
	s := o.localSnapshot()
	s.Run, s.Last, s.Expected = v.Run, v.Reports[o.self].Last, v.Drift(o.self)
	o.snapshot.Store(s)
}

// A readError says that the loop could not read the record.
type readError struct{ error }

func (e readError) Unwrap() error { return e.error }

// readFailed notes that in the snapshot, and returns err as a readError; unless ctx is done.
func (o *Orchestrator) readFailed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return err
	}
	if o.fleet != nil {
		o.fleet.Unreachable()
	}
	was, s := o.snapshot.Load(), o.localSnapshot()
	s.Run, s.Last, s.Expected, s.Failing = was.Run, was.Last, was.Expected, was.Failing
	if s.Failing.IsZero() {
		s.Failing = time.Now()
	}
	o.snapshot.Store(s)
	return readError{err}
}
