package journal

import (
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// This file passes the facts in the journal to package reversal.

// TrialReversible reports whether the journal permits the automatic rollback of the binary on trial.
func (j Journal) TrialReversible() bool {
	facts := reversal.Facts{
		reversal.Disabled:   j.Guard == nil,
		reversal.Migrated:   j.Migrated(),
		reversal.Unreadable: j.NoWayBack && !j.Migrated(),
	}
	return reversal.Decide(facts, reversal.InTrial).Allows()
}

// TargetFacts returns the obstacles that the journal's rollback target has.
func (j Journal) TargetFacts() reversal.Facts {
	target := j.Target()
	return reversal.Facts{
		reversal.NoTarget: target == nil,
		reversal.Migrated: target != nil && target.Shut,
	}
}

// AcceptedReversal answers from the journal alone whether crashes may roll back the accepted binary.
func (j Journal) AcceptedReversal() reversal.Answer {
	facts := j.TargetFacts()
	facts[reversal.Noted] = j.Bake.NoRollback != "" || j.Bake.Barred != ""
	facts[reversal.Unvouched] = !j.Bake.crashesRollBack()
	if !j.Bake.Restored {
		return reversal.Decide(facts, reversal.AfterAcceptance)
	}

	// A rollback has restored this binary, so the target is the newer one. Unless that binary has left its note in
	// j.Rollback, the reason for its rollback is unknown.
	target := j.Target()
	targetLeftNote := j.Rollback.Run == j.Bake.Run && target != nil && target.Old == j.Rollback.From
	facts[reversal.NoTarget] = !targetLeftNote
	if j.Rollback.NoReturn != "" { // a later library version may have named an obstacle that this one does not know
		facts[reversal.Noted] = true
	}
	return reversal.Decide(facts, reversal.AfterRollback)
}

// crashesRollBack reports whether too many crashes would roll back the accepted binary, unless there is an obstacle.
func (b Bake) crashesRollBack() bool {
	crashes := consequence.Case{
		Finding:    consequence.KeepsCrashing,
		Phase:      b.Observation().Phase,
		Reversible: true,
		Vouched:    b.Vouched && b.Crashing, // a binary that has recovered stays
	}
	return crashes.Action() == consequence.RollBack
}

// ReturnReversal answers whether the machine may return to the accepted binary, if the restored one cannot start.
func (j Journal) ReturnReversal() reversal.Answer {
	facts := reversal.Facts{reversal.Noted: j.Bake.Return.Obstacle != ""}
	return reversal.Decide(facts, reversal.AfterFailedStart)
}

// Reversal answers whether the binary whose trial has failed may be rolled back.
func (f Found) Reversal() reversal.Answer {
	facts := reversal.Facts{
		reversal.Migrated: f.NoWayBack,
		reversal.NoTarget: f.Previous != swap.OldBinary,
	}
	return reversal.Decide(facts, reversal.AtStart)
}
