package turn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/bake"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// newBake returns the bake time of the running binary, which is being accepted in the run of v. Without a bake time it
// is a watch, if the run has one; otherwise it is zero.
func (t *Trial) newBake(ctx context.Context, v decide.View) journal.Bake {
	r := v.Run
	if r.Kind == tracking.KindRollback || r.Rules.BakeTime <= 0 && !t.watches(v) {
		return journal.Bake{}
	}
	b := journal.Bake{Run: r.Chain(), Program: archive.Digest(v.Local.Program)}
	b.Time, b.Left = r.Rules.BakeTime, r.Rules.BakeTime
	return t.completeBake(ctx, b, health.Waives(r))
}

// watches reports whether the run of v keeps an upgraded member under watch until it ends.
func (t *Trial) watches(v decide.View) bool { return decide.Judges(v.Run) && !v.Alone() }

// updateWatch ends the watch of this member with its run. It begins one if an earlier run has upgraded the member.
func (t *Trial) updateWatch(ctx context.Context, v decide.View) {
	j, s := t.journal(), t.Started
	var next journal.Bake
	switch b, target := j.Bake, j.Target(); {
	case !j.Idle() || !s.IsServer() || s.Ending():
		return
	case s.Baking() && b.IsWatch() && !decide.Continues(v.Run, b.Run):
	case !s.Baking() && t.watches(v) && v.Finished(t.Self) && target != nil && string(target.New) == v.Local.Program:
		next = t.completeBake(ctx, journal.Bake{Run: v.Run.Chain(), Program: target.New}, true)
		if b.Program == next.Program {
			next.Barred = b.Barred
		}
	default:
		return
	}
	if err := s.Ledger.Note(func(j *journal.Journal) { j.Bake = next }); err != nil {
		t.Log.Warn("cannot record the watch in the journal", "error", err)
	}
	if next.Run == "" {
		s.Life.Over()
	}
	t.WatchBake(ctx)
}

// sharedBake is newBake for a member of a fleet that is accepted after the run: it gets the rest of the bake time.
func (t *Trial) sharedBake(ctx context.Context, v decide.View) journal.Bake {
	b := journal.Bake{Program: archive.Digest(v.Local.Program)}
	if b.Run, b.Time, b.Left = v.SharedBake(); b.Left <= 0 {
		return journal.Bake{}
	}
	return t.completeBake(ctx, b, v.TargetWaivesReadiness())
}

// completeBake completes b. With waived, the run did not require readiness.
func (t *Trial) completeBake(ctx context.Context, b journal.Bake, waived bool) journal.Bake {
	b.Version, b.Lapses = t.Started.Identity.Version, time.Now().Add(b.Left+bake.Grace).UTC()
	b.Limit, b.ArgsSum = cmp.Or(max(t.c.Limits.StartLimit, 0), 3), journal.SumArgs(t.Started.Start.Args)
	b.WasReady, b.Running, b.Process = t.journal().WasReady || !waived, true, t.Started.ProcessID
	if why, known := t.c.Checker.NoWayBack(ctx); known || !b.IsWatch() {
		b.NoWay = why
	}
	return b
}

// NoWayBack says why this machine may not go back to the previous binary unless a person decides so; "" if it may.
// known is false if the Readable hook has not answered.
func (c *Checker) NoWayBack(ctx context.Context) (why string, known bool) {
	target := c.journal().Target()
	switch revoked := c.Trust.Revoked(); {
	case c.c.Machine.StartLimit < 0:
		why = "the server's start limit turns automatic rollback off"
	case target == nil:
		why = "no previous binary is kept"
	case target.Shut:
		why = target.OldVersion + " cannot read the data any more"
	case len(revoked) > 0:
		why = target.OldVersion + " was signed by " + strings.Join(revoked, " and ") + ", which is not trusted any more"
	case c.Data.Copies() && c.Data.previousHasOlderLibrary():
		why = target.OldVersion + " has an earlier version of the library, and might overwrite the data with the copy"
	default:
		return c.askReadable(ctx, target.OldVersion)
	}
	return why, true
}

// Unreadable says why the previous binary could not start in place of the one on trial; "" if it could. known is as for
// NoWayBack. Where the data were copied for the trial, the previous binary starts with that copy if it has to.
func (c *Checker) Unreadable(ctx context.Context) (why string, known bool) {
	if c.Data.Copies() {
		members, err := c.Cluster.Members(ctx)
		if !replicated(decide.View{Self: c.Self, Members: members}) {
			return "", err == nil
		}
	}
	return c.askReadable(ctx, c.journal().OldVersion)
}

func (c *Checker) askReadable(ctx context.Context, version string) (why string, known bool) {
	if c.c.Readable == nil {
		return "", true
	}
	err := c.readable(ctx, version)
	if j := c.journal(); err != nil && c.Started.OutOfDescriptors() { // the hook could not look, so its last answer stands
		return cmp.Or(j.Unreadable, j.Bake.NoWay), false
	}
	if err != nil {
		why = fmt.Sprintf("%s cannot read the data: %v", version, err)
	}
	return why, ctx.Err() == nil && !errors.Is(err, cutoff.ErrAbandoned) && !errors.Is(err, context.DeadlineExceeded)
}

// StagedIsEarlier reports whether the binary that r has staged is known to have an earlier version of the library.
func (c *Checker) StagedIsEarlier(ctx context.Context, r tracking.Run) bool {
	rel, err := c.Staging.Release(ctx, r)
	return err == nil && hasOlderLibrary(ctx, rel, c.Trust.ProgramIn(rel.Release()).Name)
}
