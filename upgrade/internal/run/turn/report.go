package turn

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/compat"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Report writes this member's current state to its report in the record. If the new binary has been accepted, Report
// first records that in the journal, which ends the trial.
func (t *Turn) Report(ctx context.Context, v decide.View) error {
	return t.Record.EditReport(ctx, func(report *runstate.Report) error {
		if v.AcceptedTurn() != nil {
			own := v.Run.Turn(t.Self)
			if err := t.c.Trial.recordProgress(ctx, *own, &v); err != nil {
				return err
			}
			report.Last = t.completedTurn(&v, own)
		}
		if lost := v.LostBinary(); lost != nil {
			report.Last = lost
		}

		// This reads the previous report, so it comes before the report is updated.
		t.recordCheckedBinary(&v, *report)

		t.reportProcess(&v, report)
		t.reportProgress(&v, report)
		t.reportKeptBinaries(ctx, &v, report)
		return nil
	})
}

// completedTurn returns what this member reports about own, a turn in which its new binary was accepted.
func (t *Turn) completedTurn(v *decide.View, own *tracking.Turn) *runstate.LastWord {
	return &runstate.LastWord{
		Run:     v.Run.ID,
		Attempt: own.Attempt,
		State:   tracking.Done,
		Version: v.Local.Version,
		Program: v.Local.Digest,
		Took:    v.Now.Sub(own.Began),
		Away:    t.downtime(),
		Began:   own.Began,
		Left:    own.Left,
		Back:    own.Back,
	}
}

// reportProcess describes this member, its binary and its library version in report.
func (t *Turn) reportProcess(v *decide.View, report *runstate.Report) {
	report.Member = t.Self
	report.Addr = v.Local.Addr
	report.Zone = t.Zone
	report.Boot = v.Boot
	report.At = v.Now
	report.Presence = v.Local.Presence

	report.Version = v.Local.Version
	report.Program = v.Local.Digest
	report.ProgramPath = t.Started.Program.Path
	report.Platform = t.Started.Platform().String()
	report.Previous = t.Binaries.PreviousVersion()
	report.Revoked = t.Trust.Revoked()
	report.FailedNextUpgrade = t.journal().FailedWith(journal.CauseNextUpgrade)

	report.Formats = []int{runstate.Format}
	report.Writes = runstate.Format
	report.Features = compat.MemberFeatures()
	report.FeaturesOf = v.Boot
}

// reportProgress describes in report how far this member is in the run of v: its archive, its checks, and the health
// and trial of its binary.
func (t *Turn) reportProgress(v *decide.View, report *runstate.Report) {
	report.Lacks = v.Local.FetchFailure

	// The report keeps its earlier claim to hold the archive, unless this process knows better.
	switch {
	case v.Local.VerifiedSums != "":
		report.Holds = v.Local.VerifiedSums
		report.HoldsFor = v.Run.ID
	case v.Local.ArchiveMissing:
		report.Holds = ""
		report.HoldsFor = ""
	}

	if result := t.c.Checker.result(v.Run.ID); result != nil {
		report.Checked = result
	}
	report.Busy = v.Local.Busy
	report.Rejoin = v.Local.Rejoin
	report.Standing = v.Local.Standing
	report.Observed = v.ObservedBoot()

	v.Local.OnTrial = t.Started.OnTrial() // the binary may have been accepted just now
	v.ReportAnalysis(report)
	v.ReportTrials(report)
	report.OnTrial = v.TrialBoot()
	if v.Local.Irreversible {
		report.NoWayBack = v.Boot
	}

	// The coordinator must not see passed checks and grant a turn while this member may still roll back.
	if withholdsPassedChecks(v, report.Checked) {
		report.Checked = nil
	}
}

// withholdsPassedChecks reports whether checks, which may be nil, have passed, but must stay out of the local member's
// report during its trial. The coordinator could otherwise grant a turn while the member may still roll back.
func withholdsPassedChecks(v *decide.View, checks *runstate.Checked) bool {
	passed := checks != nil && checks.Text == ""
	return passed && v.Local.OnTrial && v.Withholds(checks.Run)
}

// reportKeptBinaries lists in report the versions that this member keeps for a rollback. If the report shows that the
// member is waiting for its turn, it first preserves the binaries that the turn would displace.
func (t *Turn) reportKeptBinaries(ctx context.Context, v *decide.View, report *runstate.Report) {
	checked := report.Checked
	passedChecks := checked != nil && checked.Run == v.Run.ID && checked.Text == ""
	needsTurn := passedChecks && checked.Target != report.Program
	if needsTurn && v.Run.Status == tracking.Working && v.Run.Turn(t.Self) == nil {
		t.Binaries.KeepBoth(ctx, archive.Digest(v.Local.Digest))
	}

	report.Keeps = t.Binaries.Kept()
}

// downtime returns how long clients could not reach this member during its last restart, or 0 if unknown.
func (t *Turn) downtime() time.Duration {
	if last := t.c.App.Restart.Last; last != nil {
		return last().Paused
	}
	return 0
}

// recordCheckedBinary records in the journal which binary was running when this machine was checked for the run,
// because the turn may replace only that binary. oldReport is the member's report before the update in progress.
func (t *Turn) recordCheckedBinary(v *decide.View, oldReport runstate.Report) {
	saved := t.journal()
	alreadyRecorded := saved.Run == v.Run.ID
	if v.Run.Status != tracking.Working || alreadyRecorded || !saved.Idle() {
		return
	}

	ownResult := t.c.Checker.result(v.Run.ID) // nil unless this process has run the checks
	var checkedBinary string
	switch {
	case oldReport.Checked != nil && oldReport.Checked.Run == v.Run.ID:
		// An earlier process has reported the checks, but could not record its binary.
		checkedBinary = oldReport.Program
	case ownResult != nil:
		checkedBinary = v.Local.Digest
	default:
		return // the checks have not run yet
	}

	admitted := provesReleaseValid(ownResult, v.Local.Digest)
	err := t.editJournal(func(j *journal.Journal) {
		*j = j.ForRun(v.Run.ID, archive.Digest(checkedBinary))
		j.Admitted = admitted
	})
	if err != nil { // the turn can proceed without the entry
		t.Log.Warn("cannot record the running binary in the journal", "error", err)
	}
}

// provesReleaseValid reports whether checks, which may be nil, show that the release was valid on this machine. Passed
// checks do, unless the release is the binary with the digest runningDigest, which already runs.
func provesReleaseValid(checks *runstate.Checked, runningDigest string) bool {
	passed := checks != nil && checks.Text == "" // Text describes a failed check
	return passed && checks.Target != runningDigest
}
