package decide

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/stable"
	"github.com/leaderlast/leaderlast/tracking"
)

// A database failover or restore can remove a rollback from the record. Every fleet member therefore copies
// FleetState.Outcomes to its journal, and writes back the entries that the record lacks. A rollback that is known only
// from such an entry bars its release from installation, but makes no member roll back. A later installation of the
// release replaces the entry.

// maxOutcomes is the number of releases whose outcome a fleet remembers.
const maxOutcomes = 16

// ByMemory is Run.CancelledBy of a restored run whose release was rolled back later. No login has such a name.
const ByMemory = "the fleet's members"

// MergeOutcomes merges two lists that record whether each release was installed or rolled back, such as the database's
// list and a member's copy. It keeps the latest entry for each of up to maxOutcomes versions, oldest first.
func MergeOutcomes(a, b []tracking.Outcome) (merged []tracking.Outcome) {
	all := slices.Concat(a, b)
	stable.Sort(all, func(x, y tracking.Outcome) int {
		return cmp.Or(y.At.Compare(x.At), cmp.Compare(x.Version, y.Version))
	})
	for _, o := range all {
		if len(merged) < maxOutcomes && findOutcome(merged, o.Version).Version == "" {
			merged = append(merged, o)
		}
	}
	slices.Reverse(merged)
	return merged
}

// findOutcome returns the entry that records whether version was installed or rolled back, or the zero Outcome.
func findOutcome(all []tracking.Outcome, version string) tracking.Outcome {
	for _, o := range all {
		if o.Version == version {
			return o
		}
	}
	return tracking.Outcome{}
}

func sameOutcome(a, b tracking.Outcome) bool {
	return a.Version == b.Version && a.At.Equal(b.At) && a.BackTo == b.BackTo && a.Automatic == b.Automatic
}

// ownOutcomes returns the entries that the run r adds to a fleet's history of releases: the version that it has begun
// to roll back, the one that it has installed, and the one that was committed. They are derived from r, because older
// library versions do not add them to FleetState.Outcomes.
func ownOutcomes(r *tracking.Run) (all []tracking.Outcome) {
	to := r.Archive.Version
	if r.Kind == tracking.KindRollback && r.From != "" && r.From != to && (finished(r) || !noTurnGranted(r)) {
		automatic := IsAutomatic(r.By) && (r.CancelledBy == "" || IsAutomatic(r.CancelledBy))
		all = append(all, tracking.Outcome{Version: r.From, At: r.Started, BackTo: to, Automatic: automatic})
	}
	if finished(r) && to != "" {
		all = append(all, tracking.Outcome{Version: to, At: r.Ended})
	}
	if kept := commonVersion(r); !r.Committed.IsZero() && kept != "" {
		all = append(all, tracking.Outcome{Version: kept, At: r.Committed})
	}
	return all
}

// Outcomes returns, for each recent release, whether it was last installed or rolled back, including by the run r
// itself. Fleet members keep a copy, so that a rollback is remembered even if the database loses it.
func Outcomes(r *tracking.Run) []tracking.Outcome {
	return MergeOutcomes(r.Fleet.Outcomes, ownOutcomes(r))
}

// NextOutcomes returns the fleet's list of installations and rollbacks to store when the run next replaces old. It
// merges the lists of both, and appends the outcomes that next itself adds.
func NextOutcomes(old, next tracking.Run) []tracking.Outcome {
	all := MergeOutcomes(next.Fleet.Outcomes, Outcomes(&old))
	known := ownOutcomes(&old)
	for _, o := range ownOutcomes(&next) {
		if !slices.ContainsFunc(known, func(k tracking.Outcome) bool { return sameOutcome(k, o) }) {
			all = withOutcome(all, o)
		}
	}
	return all
}

// withOutcome adds the installation or rollback o to the history all as its latest entry. It advances the time of o if
// necessary, because this member's clock may be behind that of others.
func withOutcome(all []tracking.Outcome, o tracking.Outcome) []tracking.Outcome {
	if n := len(all); n > 0 && !o.At.After(all[n-1].At) {
		o.At = all[n-1].At.Add(time.Millisecond)
	}
	return MergeOutcomes(all, []tracking.Outcome{o})
}

// rollbackLost reports whether version was rolled back, but a failover or restore of the fleet's database has erased
// that rollback. It then appears only in Fleet.Outcomes, which members restore from their local copies.
func (v *View) rollbackLost(version string) bool {
	return findOutcome(v.Run.Fleet.Outcomes, version).BackTo != "" && !v.rejectedOnRecord(version) &&
		findOutcome(Outcomes(&v.Run), version).BackTo != ""
}

// lostRollback returns the fleet's latest change if it is a rollback that the database has lost, and otherwise the zero
// Outcome. The next rollback repeats it, rather than going one version further.
func (v *View) lostRollback() tracking.Outcome {
	r := v.Run
	all := v.Run.Fleet.Outcomes
	for i, o := range slices.Backward(all) {
		if o.BackTo == "" {
			continue
		}
		later := slices.ContainsFunc(all[i+1:], func(k tracking.Outcome) bool { return k.Version != o.BackTo })
		repeated := finished(&r) && (r.Ended.After(o.At) || r.Kind == tracking.KindRollback && r.Archive.Version == o.BackTo)
		if !later && !repeated && v.rollbackLost(o.Version) {
			return o
		}
		break
	}
	return tracking.Outcome{}
}

// TargetRolledBack reports whether the fleet's recorded target version was in fact rolled back, and a failover or
// restore of the database has erased that. No member installs the target until an upgrade or rollback has set another.
func (v *View) TargetRolledBack() bool { return v.rollbackLost(v.Run.Fleet.Target.Version) }

// DueRollback returns a rollback that a failover or restore of the database has erased, and that an operator has to
// repeat to correct the fleet's target version. It returns the zero Outcome if there is none. It needs the reports of
// all members.
func (v *View) DueRollback() tracking.Outcome {
	r := v.Run
	lost := v.lostRollback()
	switch {
	case lost.Version == "", lost.BackTo == r.Fleet.Target.Version, r.Status == tracking.Working, r.GoesBack():
	case r.Kind == tracking.KindRollback && r.From == lost.Version: // the rollback is recorded, but unfinished
	case !v.tooOld(lost.BackTo) && v.rollbackTarget() == lost.BackTo && v.VersionUndoneBy(lost.BackTo) == lost.Version:
		return lost
	}
	return tracking.Outcome{}
}

// repairRecord returns the step that responds to lost database commits, or the zero Step if there are none. It halts
// the fleet if the run was rewound, restores the outcomes from the local journal, and removes a run that would
// reinstall a rolled-back release.
func (v View) repairRecord() Step {
	known := Outcomes(&v.Run)
	all := MergeOutcomes(known, v.Local.Outcomes)
	if !v.Rewound && slices.EqualFunc(all, known, sameOutcome) {
		return Step{}
	}
	r := v.Draft()
	r.Fleet.Outcomes = all
	if v.Rewound {
		v.Halt(&r)
	} else {
		r.Waiting = v.Run.Waiting
	}
	for _, o := range all {
		if o.BackTo == "" || findOutcome(known, o.Version).At.Equal(o.At) {
			continue
		}
		text := fmt.Sprintf("%s was rolled back to %s, and is not installed again unless it is named", o.Version, o.BackTo)
		r.Add(v.Now, v.Self, "member.note", text)
		if wouldUndo(&r, o) {
			v.Run = r
			r = v.RemoveRestored(text)
		}
	}
	return writeRun(r)
}

// wouldUndo reports whether r, or a retry of it, would reinstall the release that o rolled back, although no operator
// has requested that release since. Such a run can reappear when the database is restored, and is then removed.
func wouldUndo(r *tracking.Run, o tracking.Outcome) bool {
	installs := r.Archive.Version == o.Version || r.GoesBack() && r.Back.To == o.Version
	named := r.By != ByPolicy && !IsAutomatic(r.By) && len(r.Log) > 0 && cmp.Or(r.Staged, r.Log[0].At).After(o.At)
	return installs && !named && r.Status != tracking.None && r.Status != tracking.Finished
}

// RemoveRestored returns the run ended and removed, without waiting for its turns, so that it cannot be started or
// retried. It is for a run that reappeared when the database lost commits, and would reinstall a release that members
// remember rolling back.
func (v View) RemoveRestored(why string) tracking.Run {
	if r := &v.Run; UnderWay(r) {
		r.Reason = reasons.RecordRestored
		r.Ended = v.Now
		r.FinalState = "failed: " + why
	}
	v.Run.CancelledBy = cmp.Or(v.Run.CancelledBy, ByMemory)
	return v.Tombstone(ByMemory).Run
}
