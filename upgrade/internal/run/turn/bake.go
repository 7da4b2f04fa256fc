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

// newBake returns the journal entry for monitoring the running binary after the run of v accepts it. During that
// period, the bake time, failures still trigger a rollback. If the run has no bake time, the entry is a watch, which
// counts crashes until the run ends. It is zero if neither applies.
func (t *Trial) newBake(ctx context.Context, v *decide.View) journal.Bake {
	r := v.Run
	if r.Kind == tracking.KindRollback || r.Rules.BakeTime <= 0 && !t.watches(v) {
		return journal.Bake{}
	}
	b := journal.Bake{Run: r.Chain(), Program: archive.Digest(v.Local.Digest)}
	b.Time, b.Left = r.Rules.BakeTime, r.Rules.BakeTime
	return t.completeBake(ctx, b, health.Waives(r))
}

// watches reports whether upgraded members keep counting their crashes until the run of v ends. They do in a cluster or
// fleet that uses canary analysis, so that a binary that crashes after its turn is still rolled back.
func (t *Trial) watches(v *decide.View) bool {
	return decide.AnalyzesCanaries(&v.Run) && !v.Standalone()
}

// updateWatch starts or stops this member's watch, the period in which crashes of its new binary still cause a
// rollback. It stops the watch when the run has ended, and starts one if an earlier run has already upgraded the
// member.
func (t *Trial) updateWatch(ctx context.Context, v decide.View) {
	j, s := t.journal(), t.Started
	var next journal.Bake
	switch b, target := j.Bake, j.Target(); {
	case !j.Idle() || !s.IsServer() || s.Ending():
		return
	case s.Baking() && b.IsWatch() && !decide.Continues(v.Run, b.Run):
		// The run is over, so next stays zero, which ends the watch.
	case !s.Baking() && t.watches(&v) && v.Finished(t.Self) && target != nil && string(target.New) == v.Local.Digest:
		next = t.completeBake(ctx, journal.Bake{Run: v.Run.Chain(), Program: target.New}, true)
		if b.Program == next.Program {
			next.Barred = b.Barred
		}
	default:
		return
	}
	if err := s.Journal.Note(func(j *journal.Journal) { j.Bake = next }); err != nil {
		t.Log.Warn("cannot record the watch in the journal", "error", err)
	}
	if next.Run == "" {
		s.Watchdog.Over()
	}
	t.WatchBake(ctx)
}

// sharedBake returns the journal entry for monitoring a binary that a fleet member accepts after the run. The member
// gets the rest of the fleet's bake time, the period in which failures still trigger a rollback. The entry is zero if
// no time is left.
func (t *Trial) sharedBake(ctx context.Context, v *decide.View) journal.Bake {
	b := journal.Bake{Program: archive.Digest(v.Local.Digest)}
	b.Run, b.Time, b.Left = v.SharedBake()
	if b.Left <= 0 {
		return journal.Bake{}
	}
	return t.completeBake(ctx, b, v.TargetWaivesReadiness())
}

// completeBake fills in the rest of b, the journal entry for monitoring an accepted binary: its limits, this process,
// and whether a rollback is possible. waived means that the run did not require readiness.
func (t *Trial) completeBake(ctx context.Context, b journal.Bake, waived bool) journal.Bake {
	b.Version, b.Lapses = t.Started.Identity.Version, time.Now().Add(b.Left+bake.Grace).UTC()
	b.Limit, b.ArgsSum = cmp.Or(max(t.c.Limits.StartLimit, 0), 3), journal.SumArgs(t.Started.Start.Args)
	b.WasReady, b.Running, b.Process = t.journal().WasReady || !waived, true, t.Started.ProcessID
	if why, known := t.c.Checker.WhyNoRollback(ctx); known || !b.IsWatch() {
		b.NoRollback = why
	}
	return b
}

// WhyNoRollback returns why this machine must not roll back to the previous binary automatically, or "" if it may.
// known is false if the Readable hook gave no usable answer.
func (c *Checker) WhyNoRollback(ctx context.Context) (why string, known bool) {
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

// Unreadable returns why the previous binary could not read the data if the binary on trial were rolled back, or "" if
// it could. known is false if that could not be determined. If the data were copied before the trial, the previous
// binary can always start with that copy.
func (c *Checker) Unreadable(ctx context.Context) (why string, known bool) {
	if c.Data.Copies() {
		members, err := c.Cluster.Members(ctx)
		if !replicated(&decide.View{Self: c.Self, Members: members}) {
			return "", err == nil
		}
	}
	return c.askReadable(ctx, c.journal().OldVersion)
}

// askReadable asks the application's Readable hook whether version can read the current data, and returns why not, or
// "". known is false if the hook timed out, or the process is out of file descriptors.
func (c *Checker) askReadable(ctx context.Context, version string) (why string, known bool) {
	if c.c.Readable == nil {
		return "", true
	}
	err := c.readable(ctx, version)
	// The hook could not open the data, so its last answer stands.
	if j := c.journal(); err != nil && c.Started.OutOfDescriptors() {
		return cmp.Or(j.Unreadable, j.Bake.NoRollback), false
	}
	if err != nil {
		why = fmt.Sprintf("%s cannot read the data: %v", version, err)
	}
	return why, ctx.Err() == nil && !errors.Is(err, cutoff.ErrAbandoned) && !errors.Is(err, context.DeadlineExceeded)
}

// StagedHasOlderLibrary reports whether the binary staged for r is known to have an older library version, which does
// not manage copies of the data.
func (c *Checker) StagedHasOlderLibrary(ctx context.Context, r *tracking.Run) bool {
	rel, err := c.Staging.Release(ctx, r)
	return err == nil && hasOlderLibrary(ctx, rel, c.Trust.BinaryIn(rel.Release()).Name)
}
