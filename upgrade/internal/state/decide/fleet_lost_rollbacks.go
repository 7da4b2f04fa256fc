package decide

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A database failover or restore can remove a rollback from the record. Every fleet member therefore copies
// FleetState.Outcomes to its journal, and writes back the entries that the record lacks. A rollback that is known only
// from such an entry bars its release from installation, but makes no member roll back. A later installation of the
// release replaces the entry.
//
// The entries go to the run rather than the reports, because a new machine reads no reports. They move no member,
// because they may come from one that was unreachable and is out of date.

// maxOutcomes is the number of releases whose outcome a fleet remembers.
const maxOutcomes = 16

// ByMemory is Run.CancelledBy of a restored run whose release was rolled back later. No login has such a name.
const ByMemory = "the fleet's members"

// MergeOutcomes merges two lists that record whether each release was installed or rolled back, such as the database's
// list and a member's copy. It keeps the latest entry for each of up to maxOutcomes versions, oldest first.
func MergeOutcomes(a, b []runstate.Outcome) (merged []runstate.Outcome) {
	newestFirst := slices.Concat(a, b)
	slices.SortStableFunc(newestFirst, func(x, y runstate.Outcome) int {
		return cmp.Or(y.At.Compare(x.At), cmp.Compare(x.Version, y.Version))
	})

	for _, outcome := range newestFirst {
		if len(merged) == maxOutcomes {
			break
		}
		superseded := findOutcome(merged, outcome.Version).Version != ""
		if !superseded {
			merged = append(merged, outcome)
		}
	}

	slices.Reverse(merged)
	return merged
}

// findOutcome returns the entry that records whether version was installed or rolled back, or the zero Outcome.
func findOutcome(all []runstate.Outcome, version string) runstate.Outcome {
	for _, o := range all {
		if o.Version == version {
			return o
		}
	}
	return runstate.Outcome{}
}

func sameOutcome(a, b runstate.Outcome) bool {
	sameChange := a.Version == b.Version && a.BackTo == b.BackTo
	return sameChange && a.At.Equal(b.At) && a.Automatic == b.Automatic
}

// ownOutcomes returns the entries that run adds to a fleet's history of releases: the version that it has begun to roll
// back, the one that it has installed, and the one that was committed. They are derived from the run, because
// FleetState.Outcomes may not have them yet.
func ownOutcomes(run *runstate.Run) (all []runstate.Outcome) {
	target := run.Archive.Version

	// A rollback counts as soon as it has granted a turn.
	leavesRelease := run.Kind == tracking.KindRollback && run.From != "" && run.From != target
	begun := Succeeded(run) || !NoTurnGranted(run)
	if leavesRelease && begun {
		// An operator who cancels an automatic rollback has intervened, so it no longer counts as automatic.
		cancelledByOperator := run.CancelledBy != "" && !IsAutomatic(run.CancelledBy)
		all = append(all, runstate.Outcome{
			Version:   run.From,
			At:        run.Started,
			BackTo:    target,
			Automatic: IsAutomatic(run.By) && !cancelledByOperator,
		})
	}

	if Succeeded(run) && target != "" {
		all = append(all, runstate.Outcome{Version: target, At: run.Ended})
	}

	committed := commonVersion(run)
	if !run.Committed.IsZero() && committed != "" {
		all = append(all, runstate.Outcome{Version: committed, At: run.Committed})
	}
	return all
}

// Outcomes returns, for each recent release, whether it was last installed or rolled back, including by the run r
// itself. Fleet members keep a copy, so that a rollback is remembered even if the database loses it.
func Outcomes(r *runstate.Run) []runstate.Outcome {
	return MergeOutcomes(r.Fleet.Outcomes, ownOutcomes(r))
}

// NextOutcomes returns the fleet's list of installations and rollbacks to store when the run next replaces old. It
// merges the lists of both, and appends the outcomes that next itself adds.
func NextOutcomes(old, next runstate.Run) []runstate.Outcome {
	all := MergeOutcomes(next.Fleet.Outcomes, Outcomes(&old))

	known := ownOutcomes(&old)
	for _, outcome := range ownOutcomes(&next) {
		isKnown := slices.ContainsFunc(known, func(other runstate.Outcome) bool { return sameOutcome(other, outcome) })
		if !isKnown {
			all = withOutcome(all, outcome)
		}
	}
	return all
}

// withOutcome adds an installation or rollback to the history all as its latest entry.
func withOutcome(all []runstate.Outcome, outcome runstate.Outcome) []runstate.Outcome {
	// Advance the time if necessary, because this member's clock may be behind that of others.
	if len(all) > 0 {
		latest := all[len(all)-1].At
		if !outcome.At.After(latest) {
			outcome.At = latest.Add(time.Millisecond)
		}
	}
	return MergeOutcomes(all, []runstate.Outcome{outcome})
}

// rollbackLost reports whether version was rolled back, but a failover or restore of the fleet's database has erased
// that rollback. It then appears only in Fleet.Outcomes, which members restore from their local copies.
func (v *View) rollbackLost(version string) bool {
	remembered := findOutcome(v.Run.Fleet.Outcomes, version).BackTo != ""
	if !remembered || v.rejectedOnRecord(version) {
		return false
	}

	// The current run may have installed the version again.
	return findOutcome(Outcomes(&v.Run), version).BackTo != ""
}

// lostRollback returns the fleet's latest change if it is a rollback that the database has lost, and otherwise the zero
// Outcome. The next rollback repeats it, rather than going one version further.
func (v *View) lostRollback() runstate.Outcome {
	rollback, found := rollbackAsLatestChange(v.Run.Fleet.Outcomes)
	if !found || runSupersedesRollback(&v.Run, rollback) || !v.rollbackLost(rollback.Version) {
		return runstate.Outcome{}
	}
	return rollback
}

// rollbackAsLatestChange returns the last rollback in history, provided that nothing but its own target was installed
// since.
func rollbackAsLatestChange(history []runstate.Outcome) (_ runstate.Outcome, found bool) {
	i := len(history) - 1
	for i >= 0 && history[i].BackTo == "" {
		i--
	}
	if i < 0 {
		return runstate.Outcome{}, false // nothing was rolled back
	}

	rollback := history[i]
	for _, later := range history[i+1:] {
		if later.Version != rollback.BackTo {
			return runstate.Outcome{}, false
		}
	}
	return rollback, true
}

// runSupersedesRollback reports whether run has finished, and has either repeated rollback or ended after it.
func runSupersedesRollback(run *runstate.Run, rollback runstate.Outcome) bool {
	if !Succeeded(run) {
		return false
	}
	repeated := run.Kind == tracking.KindRollback && run.Archive.Version == rollback.BackTo
	return repeated || run.Ended.After(rollback.At)
}

// TargetRolledBack reports whether the fleet's recorded target version was in fact rolled back, and a failover or
// restore of the database has erased that. No member installs the target until an upgrade or rollback has set another.
func (v *View) TargetRolledBack() bool { return v.rollbackLost(v.Run.Fleet.Target.Version) }

// DueRollback returns a rollback that a failover or restore of the database has erased, and that an operator has to
// repeat to correct the fleet's target version. It returns the zero Outcome if there is none. It needs the reports of
// all members.
func (v *View) DueRollback() runstate.Outcome {
	run := &v.Run
	lost := v.lostRollback() // it went from lost.Version to lost.BackTo
	if lost.Version == "" || lost.BackTo == run.Fleet.Target.Version {
		return runstate.Outcome{} // no rollback was lost, or the target is correct anyway
	}
	if run.Status == tracking.Working || run.GoesBack() {
		return runstate.Outcome{} // a run is about to set the target
	}
	if run.Kind == tracking.KindRollback && run.From == lost.Version {
		return runstate.Outcome{} // the rollback is recorded, but unfinished
	}

	// The rollback cannot be repeated if its destination can no longer read the shared data.
	if v.TooOldForData(lost.BackTo) {
		return runstate.Outcome{}
	}

	// Nor is it due if a rollback request would now restore another version, or undo another release.
	if v.rollbackTarget() != lost.BackTo || v.VersionUndoneBy(lost.BackTo) != lost.Version {
		return runstate.Outcome{}
	}
	return lost
}

// repairRecord returns the step that responds to lost database commits, or the zero Step if there are none. It halts
// the fleet if the run was rewound, restores the outcomes from the local journal, and removes a run that would
// reinstall a rolled-back release.
func (v View) repairRecord() Step {
	// Commits were lost if the local journal has outcomes that the record lacks, or if the run has lost a write that
	// this member has seen (Rewound).
	recorded := Outcomes(&v.Run)
	merged := MergeOutcomes(recorded, v.Local.Outcomes)
	if !v.Rewound && slices.EqualFunc(merged, recorded, sameOutcome) {
		return Step{}
	}

	run := v.Draft()
	run.Fleet.Outcomes = merged
	if v.Rewound {
		v.Halt(&run)
	} else {
		run.Waiting = v.Run.Waiting // Draft has cleared it, but the run still waits for the same thing
	}

	// Log each rollback that the record had lost, and remove the run if it would reinstall the rolled-back release.
	for _, outcome := range merged {
		if !isUnrecordedRollback(outcome, recorded) {
			continue
		}

		text := fmt.Sprintf("%s was rolled back to %s, and is not installed again unless it is named",
			outcome.Version, outcome.BackTo)
		run.Add(v.Now, v.Self, "member.note", text)
		if wouldUndo(&run, outcome) {
			v.Run = run // RemoveRestored must see the changes so far
			run = v.RemoveRestored(text)
		}
	}
	return writeRun(run)
}

// isUnrecordedRollback reports whether outcome is a rollback that is missing from recorded, the outcomes in the record.
// Only a member's journal then remembers it.
func isUnrecordedRollback(outcome runstate.Outcome, recorded []runstate.Outcome) bool {
	isRollback := outcome.BackTo != ""
	return isRollback && !findOutcome(recorded, outcome.Version).At.Equal(outcome.At)
}

// wouldUndo reports whether run, or a retry of it, would reinstall the release that rollback has removed, although no
// operator has requested that release since. Such a run can reappear when the database is restored, and is then
// removed.
func wouldUndo(run *runstate.Run, rollback runstate.Outcome) bool {
	if run.Status == tracking.None || run.Status == tracking.Finished {
		return false
	}

	if ByOperator(run) && len(run.Log) > 0 {
		requestedAt := cmp.Or(run.Staged, run.Log[0].At)
		if requestedAt.After(rollback.At) {
			return false // an operator has asked for it since
		}
	}

	queuesRelease := run.GoesBack() && run.Back.To == rollback.Version
	return run.Archive.Version == rollback.Version || queuesRelease
}

// RemoveRestored returns the run ended and removed, without waiting for its turns, so that it cannot be started or
// retried. It is for a run that reappeared when the database lost commits, and would reinstall a release that members
// remember rolling back.
func (v View) RemoveRestored(why string) runstate.Run {
	if UnderWay(&v.Run) {
		v.Run.Reason = reasons.RecordRestored
		v.Run.Ended = v.Now
		v.Run.FinalState = "failed: " + why
	}
	v.Run.CancelledBy = cmp.Or(v.Run.CancelledBy, ByMemory)
	return v.Tombstone(ByMemory).Run
}

// Halt records in r that the local member has detected lost database commits, which stops all restarts until an
// operator resumes.
func (v *View) Halt(r *runstate.Run) {
	witness := cmp.Or(v.Self, "a member")
	r.Fleet.Halted = "the record has lost commits, as " + witness + " has detected"
	r.Fleet.HaltedAt = v.Now
	r.Add(v.Now, v.Self, "fleet.halted", "the record has lost commits; no member restarts until an operator resumes")
}

// halted returns the wait reason of a fleet whose database has lost commits, or nil if the fleet is not halted.
func (v *View) halted() *tracking.Waiting {
	if v.Run.Fleet.Halted == "" {
		return nil
	}
	return &tracking.Waiting{
		Reason:  reasons.CommitsLost,
		Since:   v.Run.Fleet.HaltedAt,
		Message: v.Run.Fleet.Halted + "; no member is upgraded or catches up",
		Do: "check that the status shows the run and versions that you expect, and repeat any lost commands; " +
			"then resume",
	}
}
