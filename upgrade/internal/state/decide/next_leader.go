package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file chooses the next leader: for a turn of any kind, for a shutdown, and for a leader with a damaged replica.

// A leaderRank says how suitable a member is as the next leader. Lower ranks come first.
type leaderRank int

const (
	rankPreferred     leaderRank = iota // it runs the target of the run or, outside a run, the leader's own version
	rankOtherVersion                    // its version may never have led
	rankAside                           // the run excludes it, or is about to restart it
	rankFailedRelease                   // its release has failed, or was rolled back
	rankNever
)

// NextLeaders returns the members that are most suitable to take over leadership from the local one. No other member
// may get it from a transfer.
func (v *View) NextLeaders() (best []string) {
	bestRank := rankNever
	for _, member := range v.Members {
		rank := v.rankAsLeader(member)
		if rank < bestRank {
			bestRank = rank
			best = nil
		}
		if rank == bestRank && rank != rankNever {
			best = append(best, string(member.ID))
		}
	}
	return best
}

// rankAsLeader returns how suitable member is to take over leadership from the local one.
func (v *View) rankAsLeader(member cluster.Member) leaderRank {
	id := string(member.ID)
	if id == v.Self || !member.Voter || !member.Healthy {
		return rankNever
	}
	if v.UnfitToLead(id) || v.Rules().cannotTakeTurn(id) || slices.Contains(v.Run.Fleet.CatchingUp, id) {
		return rankNever
	}

	// A member with a turn is about to stop, or has only just started. Only a drained leader may pass leadership to
	// one, before that is permitted to restart in a rollback: nothing else may be left, and neither could go on.
	inRun := v.Run.Turn(v.Self) != nil
	inRestart := restartTurnOf(&v.Run, v.Self) != nil
	turn := v.Run.Turn(id)
	if turn != nil && inRestart && !IsRestarting(*turn) {
		return rankAside
	}
	if HasTurn(&v.Run, id) {
		return rankNever
	}

	if inRun && v.Finished(id) {
		return rankPreferred
	}

	version := v.Rules().currentReport(id).Version
	sameVersion := version == v.Local.Version
	failedAsLeader := FailedAsLeader(&v.Run, version) || slices.Contains(v.Local.FailedLeaders, version)
	failed := failedAsLeader || v.IsRejected(version) || (!sameVersion && v.hasFailedOnRecord(version))

	switch {
	case failed && inRun:
		return rankFailedRelease // the run cannot end without a transfer
	case failed && sameVersion && (inRestart || !failedAsLeader):
		return rankFailedRelease // the release leads already, and a restart may be its fix
	case failed:
		return rankNever
	case inRun && slices.Contains(v.Plan.Forgotten, id):
		return rankAside
	case sameVersion && !inRun:
		return rankPreferred
	}
	return rankOtherVersion
}

// hasFailedOnRecord reports whether version has an alarm, has failed to install in the last run, or was to be undone by
// it.
func (v *View) hasFailedOnRecord(version string) bool {
	run := &v.Run
	leftByRollback := run.Kind == tracking.KindRollback && version == run.From

	// If the run has failed on this member before it tried the release, the cause is local, such as a full disk. The
	// fix may be the very restart or reboot that needs a transfer.
	triedHere := run.Reason == reasons.PutBack || v.Local.RollbackReason != ""
	localCause := run.FailedMember == v.Self && !triedHere
	return leftByRollback || (isFailedUpgradeTo(run, version) && !localCause) || Alarmed(run, version)
}

// UnfitToLead reports whether a member is not known to be applying the replicated log, or its data may be corrupt.
func (v *View) UnfitToLead(id string) bool {
	damaged := v.Standing(id).Damaged != "" && !v.differsByRollback(id)
	return damaged || v.lagReason(id) != ""
}

// HasTurn reports whether member has a turn in the run r, or in its rolling restart or drain.
func HasTurn(r *runstate.Run, member string) bool {
	return r.Turn(member) != nil || restartTurnOf(r, member) != nil
}

// restartTurnOf returns the turn of member in the rolling restart or drain that is in progress in r, or nil.
func restartTurnOf(r *runstate.Run, member string) *tracking.Turn {
	if !r.Restart.InProgress() || r.Restart.Turn == nil || r.Restart.Turn.Member != member {
		return nil
	}
	return r.Restart.Turn
}

// FitterLeader returns a member that should lead in place of the local one; "" if there is none.
func (v *View) FitterLeader() string {
	if !v.Leads() || v.Run.Status == tracking.Working {
		return ""
	}

	// The leader downloads and starts automatic upgrades, which it may be unable to do if it is not ready, or behind.
	unfit := v.Reports[v.Self].Presence.Unready || v.BehindTarget(v.Self)
	if !unfit {
		return ""
	}

	for _, member := range v.Members {
		id := string(member.ID)
		if v.serves(member) && !v.BehindTarget(id) {
			return id
		}
	}
	return ""
}
