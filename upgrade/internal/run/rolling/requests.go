package rolling

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// maxLease limits RestartLease, which grows with StopTimeout. In a restart the lease only has to last until Stop
// begins.
const maxLease = 30 * time.Second

// Begin checks the members, and starts a rolling restart with the given ID. It returns that ID, or the ID of an
// equivalent restart that is already in progress.
func (r *Restarter) Begin(ctx context.Context, id string, opt api.RestartOptions) (string, error) {
	if err := cmp.Or(precheck.ValidateSkip(opt.Skip), r.c.Life.AwaitRunning()); err != nil {
		return "", err
	}

	want := r.newRestart(id, opt)
	err := r.c.Record.Update(ctx, r.c.Observe, func(v decide.View) (*runstate.Run, error) {
		// opt.Follows, if set, names the last restart that the caller has seen, or is "none". If the record has another
		// one, the caller may have overlooked a failure.
		lastID := "none"
		if v.Run.Restart != nil {
			lastID = v.Run.Restart.ID
		}
		if opt.Follows != "" && opt.Follows != lastID {
			return nil, &api.Refusal{Kind: api.Conflict, Reason: reasons.RestartInProgress,
				Message: "another restart or run has begun since the status was read", Remedy: "check its result first"}
		}

		if isRepeatedRequest(v.Run.Restart, want) {
			id = v.Run.Restart.ID
			return nil, nil
		}

		next, err := v.BeginRestart(want)
		if err != nil {
			return nil, err
		}
		return next, r.checkMembers(cutoff.Restart(ctx, id), &v, next.Restart)
	})
	if err != nil {
		return "", err
	}

	r.c.Record.Wake()
	return id, nil
}

// newRestart returns the rolling restart that opt requests, with this member's rules.
func (r *Restarter) newRestart(id string, opt api.RestartOptions) tracking.Restart {
	// A scratch run sanitizes the operator's note.
	clean := runstate.Run{}
	clean.SetNote(runstate.RunNote{Note: opt.Note})

	rules := r.c.Rules
	rules.AllowOutage = opt.AllowOutage
	rules.RestartLease = min(rules.RestartLease, maxLease)

	return tracking.Restart{
		ID:             id,
		By:             opt.By,
		Note:           clean.Note(),
		Rules:          rules,
		Installed:      opt.Installed,
		AllowDowngrade: opt.AllowDowngrade,
		Stagger:        opt.Stagger,
		Overrides:      decide.Union(r.c.Skip, opt.Skip),
		Named:          slices.Compact(slices.Sorted(slices.Values(opt.Members))),
	}
}

// isRepeatedRequest reports whether the current rolling restart already fulfils the request want. It does not once a
// member has restarted, because the settings may have changed again since.
func isRepeatedRequest(current *tracking.Restart, want tracking.Restart) bool {
	if !current.InProgress() || current.Drain || current.Wish != tracking.Go {
		return false
	}
	if current.Done != 0 || decide.Permitted(current.Turn) {
		return false
	}

	sameFile := current.Installed == want.Installed && current.AllowDowngrade == want.AllowDowngrade
	sameTiming := current.Stagger == want.Stagger && current.Rules == want.Rules
	sameScope := slices.Equal(current.Named, want.Named) && slices.Equal(current.Overrides, want.Overrides)
	return sameFile && sameTiming && sameScope
}

// Cancel cancels the restart or drain with the given ID, or any if that is "" and no rollback takes precedence. It
// reports whether that was in progress.
func (r *Restarter) Cancel(ctx context.Context, id, by string) (found bool, err error) {
	err = r.c.Record.Update(ctx, r.c.Observe, func(v decide.View) (*runstate.Run, error) {
		current := v.Run.Restart
		if id == "" {
			found = situation.CancelsRestart(current, v.Run.Status == tracking.Working, v.RunWait())
		} else {
			found = current.InProgress() && id == current.ID
		}
		if !found || current.Wish == tracking.Cancel {
			return nil, nil
		}
		s := v.CancelRestart(by)
		return &s.Run, nil
	})
	return found, err
}

// Resume makes the restart in progress stop waiting for busy members, or accept its held member. It reports whether
// the restart was waiting for either.
func (r *Restarter) Resume(ctx context.Context) (waited bool, err error) {
	err = r.c.Record.Update(ctx, r.c.Observe, func(v decide.View) (*runstate.Run, error) {
		next := v.ResumeRestart()
		waited = next != nil
		return next, nil
	})
	return waited, err
}

// MakeWay cancels the rolling restart or withdraws the drain for a rollback that by has requested. A drain with a
// reservation goes on, but no other follows it before the rollback.
func (r *Restarter) MakeWay(ctx context.Context, by string) error {
	return r.c.Record.Update(ctx, r.c.Observe, func(v decide.View) (*runstate.Run, error) {
		return v.MakeWayForRollback(by), nil
	})
}

// Preempt calls MakeWay, and waits until no member is restarting itself. On success it returns record.ErrRetry, which
// makes the caller reread the record and try the rollback again.
func (r *Restarter) Preempt(ctx context.Context, by string) error {
	if err := r.MakeWay(ctx, by); err != nil {
		return err
	}

	// A drain needs no waiting, because its member does not restart itself.
	outOfTheWay := func(run runstate.Run) bool { return ended(run) || run.Restart.Drain }

	ctx, cancel := context.WithTimeout(ctx, maxLease+decide.CancelGrace)
	defer cancel()

	// r.withdrawn is done once this process exits in favor of its predecessor. Stop waiting then, because this request
	// would hold up the drain of its clients.
	defer context.AfterFunc(r.withdrawn, cancel)()

	err := r.c.Record.Until(ctx, outOfTheWay)
	switch {
	case r.withdrawn.Err() != nil:
		return &api.Refusal{Kind: api.Unavailable, Reason: reasons.ServerEnds, Member: r.c.Self,
			Message: "the rolling restart was cancelled, and the old process is taking over", Remedy: "repeat the rollback"}
	case err != nil && ctx.Err() == nil: // reading the record has failed
		return record.Unavailable(err)
	case err != nil: // the wait has timed out, or the caller has given up
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.RestartInProgress,
			Message: "the rolling restart was cancelled, but a member is still restarting",
			Remedy:  "repeat the rollback when the status shows that the restart has ended"}
	}
	return record.ErrRetry
}
