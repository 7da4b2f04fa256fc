package decide

import (
	"cmp"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file takes the local member through its own turn, state by state.
//
// After a crash, the next process on the machine finds its turn in the record, and continues as follows:
//
//	state of the turn  if it is the new binary  if it is the old binary
//	claimed, prepared  reports rejoining        claims again; fails after MaxAttempts
//	restarting         reports rejoining        claims again if the new binary is still prepared; fails if the
//	                                            restart was aborted, or after a manual rollback (WrongDigest)
//	rejoining          MinHealthy starts over   fails (WrongDigest)
//	accepted, done     reports its result       fails (WrongDigest)
//
// A member that has rolled back automatically fails its turn, with the cause, before it does anything else.

// MaxAttempts is how many attempts a turn gets if its process keeps exiting before the new binary is installed.
const MaxAttempts = 3

// advanceTurn returns the local member's next step in its own turn, according to the turn's state.
func (v *View) advanceTurn(turn tracking.Turn) Step {
	// Once the new binary runs, the member rejoins, however far the old process had taken the turn.
	beforePermission := turn.State == tracking.Claimed || turn.State == tracking.Prepared
	awaitsNewBinary := beforePermission || turn.State == tracking.Restarting
	if awaitsNewBinary && turn.Digest == v.Local.Digest {
		return v.reportRejoining(turn)
	}

	// A busy application can postpone a turn that has no permission to restart yet. The process must still be the one
	// that claimed the turn, and the run must not be cancelled.
	mayPostpone := beforePermission && turn.OldBoot == v.Boot && v.Run.Wish != tracking.Cancel
	if mayPostpone && v.Local.Busy.Reason != "" {
		return v.postponeTurn()
	}

	switch turn.State {
	case tracking.Granted:
		return v.grantedStep(turn)
	case tracking.Claimed:
		return v.claimedStep(turn)
	case tracking.Prepared:
		return v.preparedStep(turn)
	case tracking.Restarting:
		return v.restartingStep(turn)
	case tracking.Rejoining:
		return v.rejoiningStep(turn)
	case tracking.Accepted:
		// The coordinator removes the turn once the member has reported the result of this attempt.
		result := v.TurnResult(v.Self)
		if result == nil || result.Attempt != turn.Attempt {
			return Step{Do: ActReport}
		}
	case tracking.TurnFailed:
		// The turn stays in the run until the others have ended. Serve clients meanwhile.
		if v.Local.Drained && len(v.Run.Turns) > 1 {
			return Step{Do: ActUndrain}
		}
	}
	return Step{}
}

// grantedStep returns the local member's step once the coordinator has granted its turn: it claims the turn.
func (v *View) grantedStep(turn tracking.Turn) Step {
	if v.Run.Wish == tracking.Cancel {
		return Step{} // the coordinator revokes the grant
	}

	oldBoot := v.Boot
	if turn.Digest == v.Local.Digest {
		oldBoot = "" // the new binary was installed manually, so this process is the one to judge
	}
	return v.TurnStep(v.Self, tracking.Claimed, "began its turn", func(next *tracking.Turn) {
		next.OldBoot = oldBoot
		next.From = v.Local.Version
	})
}

// claimedStep returns the local member's step in a turn that it has claimed: it prepares the new binary.
func (v *View) claimedStep(turn tracking.Turn) Step {
	switch {
	case v.Run.Wish == tracking.Cancel:
		return v.dropTurn(v.Self, "member.discarded", "released its turn; nothing was replaced")
	case turn.OldBoot != v.Boot:
		return v.RetryTurn(turn, "the process exited before the new binary was installed")
	case v.Local.Committing:
		return v.recordOwnWaitOnce(v.commitWait())
	case v.Local.NotReadyReason != "":
		return v.waitUntilReady()
	}
	return Step{Do: ActPrepare}
}

// preparedStep returns the local member's step once the new binary is written next to the old one. The member transfers
// leadership if necessary, drains its clients, and requests its restart. Clients never wait for a gate, so the member
// undoes the drain whenever the restart is delayed.
func (v *View) preparedStep(turn tracking.Turn) Step {
	if v.Local.MayCrashAgain {
		// The old binary has crashed in Apply, and has not caught up since. A retry of the turn would prepare the new
		// binary again and forget those crashes, so the member waits.
		return Step{Wait: time.Second}
	}
	if turn.OldBoot != v.Boot {
		return v.RetryTurn(turn, "the process exited before the new binary was installed")
	}
	if v.Run.Wish == tracking.Cancel {
		return v.dropTurn(v.Self, "member.discarded", "released its turn; nothing was replaced")
	}

	if v.MustTransferLeadership() {
		if v.Local.Drained {
			// This member was elected after draining, and a transfer may take long.
			return Step{Do: ActUndrain}
		}
		return v.transferLeadership(turn)
	}

	// No coordinator has answered in time. Serve clients, and ask again once one does.
	if v.Local.Drained && v.Local.isOverdue(&turn) {
		retryIn := backoff.Delay(v.Local.UnansweredRequests, baseAnswerTimeout, time.Minute)
		return Step{Do: ActUndrain, Wait: retryIn}
	}

	// This member has given up leadership, and waits until a new coordinator has taken over.
	if v.awaitsNextCoordinator() {
		return Step{Wait: v.pollInterval()}
	}

	// As a follower, the last voter waits until the new binary has passed its trial as the leader. A member that still
	// leads at this point cannot transfer leadership, so it goes on.
	if v.AwaitsLeader(turn) && !v.Leads() {
		return v.serveWhileDelayed()
	}

	// Serve clients while the restart is blocked. Once the obstacle is gone, the coordinator answers the old request,
	// and this member drains and asks again.
	if v.restartRefused(turn) || v.competingVoter(v.Self) != "" {
		return v.serveWhileDelayed()
	}

	return v.keepRestartRequested(turn)
}

// awaitsNextCoordinator reports whether the local member has given up leadership, but the record still names it as the
// coordinator. That lasts until a successor has taken over, or leadership has returned here.
func (v *View) awaitsNextCoordinator() bool {
	coordinatorOnRecord := v.Run.Boot == v.Boot
	return coordinatorOnRecord && !v.Leads() && !v.Standalone()
}

// keepRestartRequested returns the step of a prepared member whose restart nothing delays. It drains, makes sure that a
// valid request is on record, and waits for the answer.
func (v *View) keepRestartRequested(turn tracking.Turn) Step {
	if !v.Local.Drained {
		return v.drainAndRequestRestart(turn)
	}
	if !v.Local.isRecordedIn(&turn) || v.Local.LeaseExpired {
		return Step{Do: ActRequestRestart}
	}

	// Wait for the coordinator's answer.
	return Step{Wait: max(v.Local.answerDueIn(), time.Millisecond)}
}

// serveWhileDelayed returns the step of a member whose restart has to wait: it undoes its drain, if there is one.
func (v *View) serveWhileDelayed() Step {
	if v.Local.Drained {
		return Step{Do: ActUndrain}
	}
	return Step{}
}

// drainAndRequestRestart returns the step of a prepared member that still serves clients. It drains them and requests
// its restart, unless an earlier request went unanswered or the application is not ready.
func (v *View) drainAndRequestRestart(turn tracking.Turn) Step {
	if v.Local.RequestRetryIn > 0 {
		return Step{Wait: v.Local.RequestRetryIn}
	}

	// Wait for a late answer to the last request, which shows that a coordinator is active again.
	oldRequestOnRecord := v.Local.UnansweredNonce != "" && turn.Asked == v.Local.UnansweredNonce
	if oldRequestOnRecord && turn.Answer == "" {
		return Step{}
	}

	if v.Local.NotReadyReason != "" {
		return v.waitUntilReady()
	}
	return Step{Do: ActRequestRestart}
}

// restartRefused reports whether the pre-restart gate is currently refusing the restart request in turn. That gate is
// the coordinator's last check that the cluster can spare the member.
func (v *View) restartRefused(turn tracking.Turn) bool {
	wait := v.WaitOf(turn.Member)
	return turn.Asked != "" && wait != nil && wait.Gate == GatePreRestart
}

// restartingStep returns the step of a member that has a permission to restart, and still runs the old binary. It
// installs the new binary and restarts, if the permission can still be used.
func (v *View) restartingStep(turn tracking.Turn) Step {
	if turn.OldBoot != v.Boot {
		why := "came back as " + v.Local.Version + ": the process exited before the new binary was installed"
		return v.RetryTurn(turn, why)
	}

	if step := v.ReturnPermission(turn); step.Do != ActNothing {
		return step
	}
	return Step{Do: ActInstallAndRestart}
}

// ReturnPermission returns the step that gives up the local member's permission to restart if it cannot be used, and
// otherwise the zero Step. The turn returns to the prepared state, and the transcript explains why.
func (v *View) ReturnPermission(turn tracking.Turn) Step {
	why := v.whyNotStop(&turn, &v.Local.LocalRequest)
	if why == "" {
		return Step{}
	}

	text := "did not use its permission to restart: " + why + "; requesting it again"
	return v.TurnStep(v.Self, tracking.Prepared, text, WithdrawRequest)
}

// RetryTurn returns the step that starts the turn over after an exit of the process has interrupted it. After
// MaxAttempts, the turn fails instead.
func (v *View) RetryTurn(turn tracking.Turn, why string) Step {
	if turn.Attempt >= MaxAttempts {
		return v.FailTurn(turn, reasons.RestartFailed, fmt.Sprintf("%s, %d times", why, turn.Attempt))
	}
	return v.TurnStep(v.Self, tracking.Claimed, why+"; retrying", func(next *tracking.Turn) {
		next.OldBoot = v.Boot
		WithdrawRequest(next)
		next.Left = time.Time{}
		next.Attempt++
	})
}

// reportRejoining returns the step with which the new binary announces itself in the local member's turn.
func (v *View) reportRejoining(turn tracking.Turn) Step {
	text := "rejoining, runs " + v.TargetVersion(v.Self)
	return v.TurnStep(v.Self, tracking.Rejoining, text, func(next *tracking.Turn) {
		next.NewBoot = v.Boot
		WithdrawRequest(next)
		next.Left = cmp.Or(turn.Left, turn.Since)
		next.Back = v.Now
	})
}

// rejoiningStep returns the local member's step after its restart: it keeps its health report current for the
// coordinator, or fails the turn if the wrong binary is running.
func (v *View) rejoiningStep(turn tracking.Turn) Step {
	if turn.Digest != v.Local.Digest {
		text := "runs " + v.Local.Version + " again, not the binary that this run installs"
		return v.FailTurn(turn, reasons.WrongDigest, text)
	}
	if turn.NewBoot != v.Boot {
		return v.TurnStep(v.Self, tracking.Rejoining, "rejoining after another restart", func(next *tracking.Turn) {
			next.NewBoot = v.Boot
		})
	}

	if health := v.Local.Rejoin; health != nil {
		reported := v.Reports[v.Self].Rejoin
		if reported == nil || *reported != *health {
			return Step{Do: ActReport}
		}
		if health.Trouble == "" {
			// Check that the binary stays healthy.
			return Step{Wait: Soonest(v.healthPollInterval(), v.Local.SoakLeft)}
		}
	}

	// The binary is not healthy yet. Poll often at first, so that a quick start is not delayed, and then back off.
	interval := max(v.Local.InStateFor[turn.Member]/20, 50*time.Millisecond)
	return Step{Wait: min(interval, time.Second)}
}

// SameTurn reports whether a step that the local member chose for its turn from v is still valid for the run newer.
// That is so if only other turns, or informational fields, have changed. The member can then repeat a conflicting write
// without deciding again.
func (v *View) SameTurn(newer *runstate.Run) bool {
	before := v.Run.Turn(v.Self)
	after := newer.Turn(v.Self)
	if before == nil || after == nil {
		return false
	}

	if newer.ID != v.Run.ID || newer.Status != v.Run.Status {
		return false
	}
	wasCancelled := v.Run.Wish == tracking.Cancel
	isCancelled := newer.Wish == tracking.Cancel
	if wasCancelled != isCancelled {
		return false
	}

	sameAttempt := after.Began.Equal(before.Began) && after.Attempt == before.Attempt && after.OldBoot == before.OldBoot
	sameRequest := after.Asked == before.Asked && after.Answer == before.Answer
	return sameAttempt && sameRequest && after.State == before.State
}
