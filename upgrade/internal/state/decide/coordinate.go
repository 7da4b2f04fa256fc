package decide

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file is the coordinator's half of the state machine; member.go is the other half. It has the steps that concern
// the whole run. Those of staging are in coordinate_staging.go, and those of a single turn in coordinate_turn.go.

// Coordinate returns the coordinator's next step, or the zero Step if the local member is not the leader. The
// coordinator grants turns, permits restarts, accepts new binaries and ends the run. Any leader can continue from the
// record alone.
func (v View) Coordinate() Step {
	if !v.Leads() {
		return Step{}
	}

	// A drained member may stop at any time, so a rollback counts it as down.
	if v.rollsBackBesideHolder() {
		v = v.WithDown(v.Holder())
	}

	// A leader normally takes a run over by writing to the record. It skips that unless the run is staging or working,
	// because members without this library may exist while nothing is staged. They would not understand the log entry.
	if v.Run.Status != tracking.Staging && v.Run.Status != tracking.Working {
		return v.coordinateAtRest()
	}
	if v.Run.Boot != v.Boot { // the run does not name this process as its coordinator yet
		return v.takeOverRun()
	}

	if v.Run.Status == tracking.Staging {
		return v.Rules().coordinateStaging()
	}
	if v.Plan.Run == "" {
		return Step{Do: ActWritePlan}
	}
	if step := v.updateAnalysis(); step.Do != ActNothing {
		return step
	}
	if step := v.resumeMigrated(); step.Do != ActNothing {
		return step
	}

	// The gates of many turns may ask which members are out of service. Scan the members only once.
	v.outageCache = &outage{}
	return v.coordinateWorking()
}

// coordinateAtRest returns the coordinator's step while the run is neither staging nor working.
func (v *View) coordinateAtRest() Step {
	if v.Run.Status == tracking.Failed {
		if v.Run.GoesBack() {
			return v.startQueuedRollback()
		}
		if v.Run.Wish == tracking.Cancel {
			return v.Tombstone(v.Run.CancelledBy) // a cancellation ends by removing the run
		}
		return v.updateAnalysis()
	}

	if step := v.failFinishedRollback(); step.Do != ActNothing {
		return step
	}
	return v.updateAnalysis()
}

// takeOverRun returns the step that makes the local process the coordinator. It increments Run.Takeover, which makes
// late writes of its predecessor fail.
func (v *View) takeOverRun() Step {
	run := v.Draft()
	run.Takeover++
	run.Leader = v.Self
	run.Boot = v.Boot
	v.carryLeaderTrial(&run)
	return writeRun(run)
}

// coordinateWorking returns the coordinator's step in a working run that has a plan. It attends to the active turns
// before it grants another.
func (v *View) coordinateWorking() Step {
	if step := v.trackMembership(); step.Do != ActNothing {
		return step
	}
	if step := v.noteLateFailure(); step.Do != ActNothing {
		return step
	}
	if step := v.eachTurn(View.coordinateTurn); step.Do != ActNothing {
		return step
	}

	// A run that cannot go on fails once its last turn has ended.
	noTurns := len(v.Run.Turns) == 0
	if noTurns && v.Run.Wish == tracking.Cancel {
		return v.FailRun(v.Draft(), "", reasons.Cancelled, "cancelled"+By(v.Run.CancelledBy))
	}
	target := v.Run.Archive.Version
	if noTurns && v.Run.Kind == tracking.KindRollback && v.TooOldForData(target) {
		return v.FailRun(v.Draft(), "", reasons.DataNotReadable, target+" cannot read the shared data any more")
	}

	if step := v.admitFetches(); step.Do != ActNothing {
		return step
	}

	if v.runWaitsForRestart() {
		return Step{}
	}
	return v.grantOrAwaitTurns()
}

// runWaitsForRestart reports whether the run waits for the end of a rolling restart or drain. It does not wait
// for a drained member that is already permitted to stop.
func (v *View) runWaitsForRestart() bool {
	return v.Run.Restart.InProgress() && v.Holder() == ""
}

// grantOrAwaitTurns returns the step that grants the next turn if the run allows one, and otherwise waits for the next
// deadline of the active turns.
func (v *View) grantOrAwaitTurns() Step {
	mayGrant := v.Run.Wish == tracking.Go && v.Run.Fleet.Halted == ""
	if mayGrant && len(v.Run.Turns) == 0 {
		return v.Rules().grant() // may also end the run, or return a time to wait
	}

	// Active turns can be joined by another if the wave has room.
	if mayGrant && v.waveCapacity() > 0 {
		if step := v.Rules().grant(); step.Do != ActNothing {
			return step
		}
	}
	return Step{Wait: v.nextTurnDeadline()}
}

// maxLinesPerSwap limits the transcript lines of one batched write, so that none drops out of the bounded transcript
// before it is logged.
const maxLinesPerSwap = 40

// eachTurn calls judge for each active turn, and combines the resulting changes into one write. It returns the zero
// Step if nothing changes.
func (v View) eachTurn(judge func(View, tracking.Turn) Step) (combined Step) {
	linesBefore := v.Run.Lines
	for _, turn := range v.Run.Turns {
		step := judge(v, turn)
		if step.Do != ActSwap {
			continue
		}

		// The next call builds on this change, so the last write contains all of them.
		combined = step
		v.Run = step.Run

		runEnded := v.Run.Status != tracking.Working
		if runEnded || v.Run.Lines-linesBefore >= maxLinesPerSwap {
			break
		}
	}
	return combined
}

// IsLeader reports whether the membership lists id as the leader.
func (v *View) IsLeader(id string) bool {
	m, _ := v.MemberOf(id)
	return m.Leader
}
