package record

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/compat"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// ErrRetry is returned by the edit function of an Update to start over with a new view.
var ErrRetry = errors.New("observe again")

// Update changes the run by compare-and-swap. It calls edit with the view that observe returns, and writes the run that
// edit returns, unless that is nil. It starts over after a conflict, so edit may be called many times.
//
// An error from edit is returned unchanged. Any other error is an *api.Refusal.
func (r *Record) Update(ctx context.Context, observe func(context.Context) (decide.View, error),
	edit func(decide.View) (*runstate.Run, error)) error {
	for {
		v, err := observe(ctx)
		if err != nil {
			return Unavailable(err)
		}

		next, err := edit(v)
		if errors.Is(err, ErrRetry) {
			continue
		}
		if err != nil || next == nil {
			return err
		}

		err = r.Swap(ctx, v, *next)
		if errors.Is(err, tracking.ErrConflict) && v.InWaves() {
			err = r.retryEdit(ctx, v, edit)
		}
		if err == nil {
			return nil
		}
		if !errors.Is(err, tracking.ErrConflict) {
			return Unavailable(err)
		}
	}
}

// Request is like Update, for a change that an operator has requested. In a fleet it increments FleetState.Requested,
// so that members detect the loss of that change even after they restart.
func (r *Record) Request(ctx context.Context, observe func(context.Context) (decide.View, error),
	edit func(decide.View) (*runstate.Run, error)) error {
	return r.Update(ctx, observe, func(v decide.View) (*runstate.Run, error) {
		next, err := edit(v)
		if next != nil && v.Fleet {
			next.Fleet.Requested = v.Run.Fleet.Requested + 1
		}
		return next, err
	})
}

// NoteRestartCut adds cut, which describes requests or jobs that a restart has aborted, to the rolling restart with
// the given ID, if that is still in the record. It waits only briefly, because clients may be waiting for this server.
func (r *Record) NoteRestartCut(ctx context.Context, id string, cut decide.Cut) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return r.Update(ctx, r.ReadRun, func(v decide.View) (*runstate.Run, error) {
		v.Now = time.Now().UTC()
		return v.NoteRestartCut(id, cut), nil
	})
}

// Apply writes s.Run, the next state that was decided from v, to the record. It refuses a step that changes
// only texts and times: the loop would write it for ever.
func (r *Record) Apply(ctx context.Context, v *decide.View, s decide.Step) error {
	if !v.Changes(s.Run) {
		return fmt.Errorf("upgrade: the next step of run %s changes nothing in it, "+
			"and is not written; if it does not continue, cancel it", v.Run.ID)
	}
	return r.Swap(ctx, *v, s.Run)
}

// Swap replaces v.Run with next by compare-and-swap, and logs the new lines of its transcript. The error wraps
// tracking.ErrConflict if the run has changed since v. During a wave, Swap backs off before returning that error.
func (r *Record) Swap(ctx context.Context, v decide.View, next runstate.Run) error {
	old := v.Run

	r.preserveOutgoingRun(ctx, &old, &next)

	v.CarryAlarm(&next)
	compat.Run(&next)
	next.Rev = old.Rev + 1
	if r.c.Fleet != nil {
		next.Fleet.Outcomes = decide.NextOutcomes(old, next)
		extendTrail(&v, &next)
	}

	if v.Codec == nil {
		v.Codec = &runstate.RunCodec{}
	}
	data, err := v.Codec.Encode(next)
	if err != nil {
		return err
	}

	began := time.Now()
	rev, err := r.c.Store.Swap(ctx, runstate.KeyRun, v.Rev, data)
	if errors.Is(err, tracking.ErrConflict) {
		waitAfterConflict(ctx, &v, time.Since(began))
	}
	if err != nil {
		return fmt.Errorf("upgrade: write the run: %w", err)
	}

	// Remember the run as it was written, so that a Reader need not decode it.
	next.Format = runstate.Format // Encode has set this only in its own copy
	r.mu.Lock()
	r.run = next
	r.runRev = rev
	r.mu.Unlock()

	r.logChange(old, next)
	if r.c.Fleet != nil {
		r.markSeen(next)
		r.c.Fleet.Swapped(old, next)
	}
	return nil
}

// preserveOutgoingRun keeps what must outlast the run old, if next replaces or removes that run. There is no later
// chance to do so.
func (r *Record) preserveOutgoingRun(ctx context.Context, old, next *runstate.Run) {
	replaced := next.ID != old.ID
	removed := next.Status == tracking.None && old.Status != tracking.None
	if replaced {
		r.AddToHistory(ctx, old)
	}
	if (replaced || removed) && r.c.BeforeReplace != nil {
		r.c.BeforeReplace(ctx, *old)
	}
}

// Written returns the last run that this process wrote, and its revision. Both are zero before the first write.
func (r *Record) Written() (runstate.Run, tracking.Revision) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.run, r.runRev
}

// logChange logs the events that were added to the run between old and next, and any new reason why it waits. These
// messages are stable: see docs/reference/monitoring.md.
func (r *Record) logChange(old, next runstate.Run) {
	if waiting := next.WaitsFor(); isNewWait(old.WaitsFor(), waiting) {
		r.c.Log.Warn("gate.waiting", "run", next.ID, "gate", waiting.Gate,
			"reason", waiting.Reason, "member", waiting.Member, "text", waiting.Message)
	}

	for _, line := range next.Log {
		alreadyLogged := next.ID == old.ID && line.Seq <= old.Lines
		if alreadyLogged {
			continue
		}

		log := r.c.Log.Info
		switch line.Type {
		case "run.failed", "fleet.halted", "member.failed", "member.tolerated", decide.LineRolledBack:
			log = r.c.Log.Error
		case decide.LineWarning, decide.LineCut:
			log = r.c.Log.Warn
		}
		log(line.Type, "run", next.ID, "seq", line.Seq, "member", line.Member, "text", line.Text)
	}
}

// isNewWait reports whether now is a wait that deserves a warning, and differs from was. Both may be nil.
func isNewWait(was, now *tracking.Waiting) bool {
	if now == nil || now.Reason == reasons.Soaking {
		return false
	}
	return was == nil || was.Reason != now.Reason || was.Message != now.Message
}
