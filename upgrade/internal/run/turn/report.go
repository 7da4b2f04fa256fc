package turn

import (
	"cmp"
	"context"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Report writes this member's current state to its report in the record. If the new binary has been accepted, Report
// first records that in the journal, which ends the trial.
func (t *Turn) Report(ctx context.Context, v decide.View) error {
	return t.Record.EditReport(ctx, func(r *tracking.Report) error {
		own := v.Run.Turn(t.Self)
		if v.AcceptedTurn() != nil {
			if err := t.c.Trial.recordProgress(ctx, *own, &v); err != nil {
				return err
			}
			r.Last = &tracking.LastWord{
				Run: v.Run.ID, Attempt: own.Attempt, State: tracking.Done, Version: v.Local.Version,
				Program: v.Local.Digest, Took: v.Now.Sub(own.Began), Away: t.downtime(),
				Began: own.Began, Left: own.Left, Back: own.Back,
			}
		}
		r.Last = cmp.Or(v.LostBinary(), r.Last)
		t.recordCheckedBinary(&v, *r)
		r.Member = t.Self
		r.Addr = v.Local.Addr
		r.Boot = v.Boot
		r.Version = v.Local.Version
		r.At = v.Now
		r.Program, r.Platform, r.Zone = v.Local.Digest, t.Started.Platform().String(), t.Zone
		r.ProgramPath, r.FailedNextUpgrade = t.Started.Program.Path, t.journal().FailedWith(journal.CauseNextUpgrade)
		r.Formats = []int{tracking.Format}
		r.Writes = tracking.Format
		r.Features = features.OfMembers()
		r.FeaturesOf = v.Boot
		r.Rejoin = v.Local.Rejoin
		r.Lacks = v.Local.FetchFailure
		r.Busy = v.Local.Busy
		r.Standing = v.Local.Standing
		r.Previous, r.Revoked = t.Binaries.PreviousVersion(), t.Trust.Revoked()
		switch {
		case v.Local.VerifiedSums != "":
			r.Holds = v.Local.VerifiedSums
			r.HoldsFor = v.Run.ID
		case v.Local.ArchiveMissing:
			r.Holds = ""
			r.HoldsFor = ""
		}
		r.Checked = cmp.Or(t.c.Checker.result(v.Run.ID), r.Checked)
		r.Observed = v.ObservedBoot()
		v.Local.OnTrial = t.Started.OnTrial() // it may have been accepted just now
		v.ReportAnalysis(r)
		v.ReportTrials(r)
		r.OnTrial = v.TrialBoot()
		if v.Local.Irreversible {
			r.NoWayBack = v.Boot
		}
		// Do not report passed checks during a trial: the coordinator could grant a turn while this member may still
		// roll back.
		if c := r.Checked; c != nil && c.Text == "" && v.Local.OnTrial && v.Withholds(c.Run) {
			r.Checked = nil
		}
		passedChecks := r.Checked != nil && r.Checked.Run == v.Run.ID && r.Checked.Text == ""
		awaitsTurn := passedChecks && r.Checked.Target != r.Program && v.Run.Status == tracking.Working && own == nil
		if awaitsTurn {
			t.Binaries.KeepBoth(ctx, archive.Digest(v.Local.Digest))
		}
		r.Keeps = t.Binaries.Kept()
		r.Presence = v.Local.Presence
		return nil
	})
}

// downtime returns how long clients could not reach this member during its last restart, or 0 if unknown.
func (t *Turn) downtime() time.Duration {
	if last := t.c.App.Restart.Last; last != nil {
		return last().Paused
	}
	return 0
}

// recordCheckedBinary records in the journal which binary was running when this machine was checked for the run,
// because the turn may replace only that binary. If last, the previous report, already has the check, a process with an
// older library version ran it without recording this. A failure is only logged, since the turn can proceed without the
// entry.
func (t *Turn) recordCheckedBinary(v *decide.View, last tracking.Report) {
	if j := t.journal(); v.Run.Status != tracking.Working || j.Run == v.Run.ID || !j.Idle() {
		return
	}
	own := t.c.Checker.result(v.Run.ID)
	ran := v.Local.Digest
	if c := last.Checked; c != nil && c.Run == v.Run.ID {
		ran = last.Program
	} else if own == nil {
		return
	}
	if err := t.editJournal(func(j *journal.Journal) {
		*j = j.ForRun(v.Run.ID, archive.Digest(ran))
		j.Admitted = own != nil && own.Text == "" && own.Target != v.Local.Digest
	}); err != nil {
		t.Log.Warn("cannot record the running binary in the journal", "error", err)
	}
}
