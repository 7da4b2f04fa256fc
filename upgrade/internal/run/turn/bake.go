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
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// newBake returns the journal entry for observing the running binary after the run of v accepts it. It is zero if the
// run is not observed.
func (t *Trial) newBake(ctx context.Context, v *decide.View) journal.Bake {
	r := v.Run
	if !decide.Observes(&r) {
		return journal.Bake{}
	}
	b := journal.Bake{Run: r.Chain(), Program: archive.Digest(v.Local.Digest), Analyzed: decide.Judges(&r)}
	b.Restored = r.Kind == tracking.KindRollback
	b.Time = r.Rules.BakeTime
	b.Left = r.Rules.BakeTime
	return t.completeBake(ctx, b, health.Waives(r))
}

// updateWatch notes in the journal that the run of an observed binary has ended. If an earlier run has upgraded this
// member, and the present one installs the same binary on others, it observes the binary as part of that run.
func (t *Trial) updateWatch(ctx context.Context, v decide.View) {
	j := t.journal()
	s := t.Started
	b, target := j.Bake, j.Target()
	inRun := s.Observed() && !b.Observation().Late
	runsNewBinary := target != nil && string(target.New) == v.Local.Digest
	var edit func(*journal.Journal)
	switch {
	case !j.Idle() || !s.IsServer() || s.Ending():
		return
	case inRun && b.IsWatch() && !decide.Continues(v.Run, b.Run):
		edit = func(j *journal.Journal) { j.Bake.Left = -1 }
	case !inRun && decide.AnalyzesCanaries(&v.Run) && !v.Standalone() && v.Finished(t.Self) && runsNewBinary:
		if b.Program != target.New || b.Failed != "" || b.Restored {
			b = journal.Bake{Program: target.New}
		}
		b.Run = v.Run.Chain()
		b.Time = 0
		b.Left = 0
		b.Analyzed = true
		b.Over = false
		if !b.Crashing { // earlier crashes must not count toward a rollback in this run
			b.Crashes = 0
			b.Panics = 0
			b.Unknown = 0
		}
		b = t.completeBake(ctx, b, true)
		edit = func(j *journal.Journal) { j.Bake = b }
	default:
		return
	}
	if err := s.Journal.Note(edit); err != nil {
		t.Log.Warn("cannot record the observation in the journal", "error", err)
	}
	t.WatchBake(ctx)
}

// detachedBake returns the journal entry for observing a binary that is accepted after its run. A fleet member that
// catches up gets the rest of the fleet's bake time. The entry is zero if none is left, and the binary is not analyzed.
func (t *Trial) detachedBake(ctx context.Context, v *decide.View) journal.Bake {
	j := t.journal()
	a := j.Judged()
	b := journal.Bake{Program: j.New, Analyzed: a.ID != "" && a.New == j.New}
	b.Run, b.Time, b.Left = v.SharedBake()
	if b.Left <= 0 {
		b.Run = a.Run
		b.Time = 0
		b.Left = -1
		b.Restored = j.IsRollback()
		if !b.Analyzed {
			return journal.Bake{}
		}
	}
	return t.completeBake(ctx, b, v.TargetWaivesReadiness())
}

// completeBake fills in the rest of b, the journal entry for monitoring an accepted binary: its limits, this process,
// and whether a rollback is possible. waived means that the run did not require readiness.
func (t *Trial) completeBake(ctx context.Context, b journal.Bake, waived bool) journal.Bake {
	b.Version, b.Lapses = t.Started.Identity.Version, time.Now().Add(b.Left+limits.MaxDowntime).UTC()
	b.Limit, b.ArgsSum = cmp.Or(max(t.c.Limits.StartLimit, 0), limits.DefaultStartLimit), journal.SumArgs(t.Started.Start.Args)
	b.WasReady = t.journal().WasReady || !waived
	b.Running = true
	b.Process = t.Started.ProcessID
	if why, known := t.c.Checker.WhyNoRollback(ctx); known || !b.IsWatch() {
		b.NoRollback = why
	}
	isStopping := crashlog.PeekExit(t.Started.Program) == crashlog.ExitRequested // that mark must stay
	if t.Started.Booted && t.Started.OnTrial() && !isStopping {
		crashlog.TakeExit(t.Started.Program) // discard a panic from the trial
	}
	return b
}

// Vouches reports whether a hook of the application would detect data that the previous binary cannot use.
func (c *Checker) Vouches() bool {
	if c.Data != nil && c.Data.files.Attached.Load() {
		return c.Data.files.Vouches()
	}
	return c.c.Readable != nil
}

// WhyNoRollback returns why this machine must not roll back to the previous binary automatically, or "" if it may.
// known is false if the Readable hook gave no usable answer.
func (c *Checker) WhyNoRollback(ctx context.Context) (why string, known bool) {
	j := c.journal()
	to := cmp.Or(j.Target(), &journal.RollbackTarget{}).OldVersion
	revoked := c.Trust.Revoked()
	barrier := c.Started.Barrier().Check(to, "")

	facts := j.TargetFacts()
	facts[reversal.Disabled] = c.c.Machine.StartLimit < 0
	facts[reversal.Barrier] = barrier != nil
	facts[reversal.Revoked] = len(revoked) > 0
	facts[reversal.CopyAtRisk] = c.Data.Copies() && c.Data.previousHasOlderLibrary()
	facts[reversal.Withdrawn] = c.withdrawn(to)

	occasion := reversal.AfterAcceptance
	if c.restored() {
		occasion = reversal.AfterRollback
	} else if reversal.Decide(facts, occasion).Allows() { // the hook may be slow, so it is asked last
		why, known = c.AskReadable(ctx, to)
		facts[reversal.Unreadable] = known && why != ""
		facts[reversal.Unanswered] = !known
	}

	answer := reversal.Decide(facts, occasion)
	switch answer.Reason {
	case reversal.Disabled:
		why = "the server's start limit turns automatic rollback off"
	case reversal.NoTarget:
		why = "no previous binary is kept"
	case reversal.Migrated:
		why = to + " cannot read the data any more"
	case reversal.Barrier:
		why = to + " cannot read the data: " + barrier.Error()
	case reversal.Revoked:
		why = to + " was signed by " + strings.Join(revoked, " and ") + ", which is not trusted any more"
	case reversal.Withdrawn:
		why = to + " was withdrawn"
	case reversal.CopyAtRisk:
		why = to + " has an earlier version of the library, and might overwrite the data with the copy"
	}
	return why, answer.Verdict != reversal.Unknown
}

// restored reports whether the running binary is on trial or observed after a rollback to it.
func (c *Checker) restored() bool {
	j := c.journal()
	if c.Started.OnTrial() {
		return j.IsRollback()
	}
	return j.Bake.Restored
}

// withdrawn reports whether the feed says that version was withdrawn.
func (c *Checker) withdrawn(version string) bool {
	return c.c.Machine.Withdrawn != nil && c.c.Machine.Withdrawn(version) != ""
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
	return c.AskReadable(ctx, c.journal().OldVersion)
}

// AskReadable asks the application's Readable hook whether version can read the current data, and returns why not, or
// "". known is false if the hook timed out, or the process is out of file descriptors.
func (c *Checker) AskReadable(ctx context.Context, version string) (why string, known bool) {
	if c.journal().Escaped { // it is known only once this binary has applied that entry
		if !c.Health.CaughtUp(ctx, 0) {
			return "", false
		}
		return version + " crashes on an entry of the log", true
	}
	if c.c.Readable == nil {
		return "", true
	}
	err := c.readable(ctx, version)
	j := c.journal()
	// The hook could not open the data, so its last answer stands.
	if err != nil && c.Started.OutOfDescriptors() {
		return cmp.Or(j.Unreadable, j.Bake.NoRollback), false
	}
	if err != nil {
		why = fmt.Sprintf("%s cannot read the data: %v", version, err)
	}
	return why, ctx.Err() == nil && !errors.Is(err, cutoff.ErrAbandoned) && !errors.Is(err, context.DeadlineExceeded)
}
