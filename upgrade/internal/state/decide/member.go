package decide

import (
	"cmp"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file is the participant's half of the state machine; coordinate.go is the other half.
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

// memberStep returns the local member's next step as a participant: updating its report, cleaning up, fetching the
// release, running its checks, or advancing its turn. It acts only on permissions that are stored in the run.
func (v View) memberStep() Step {
	r := v.Run
	own := v.Reports[v.Self]
	t := r.Turn(v.Self)
	staleDetails := own.Addr != v.Local.Addr || t == nil && own.Previous != v.Local.Previous
	if r.Removed.IsZero() && (own.Boot != v.Boot || v.releaseUnreported(own) || staleDetails) {
		return Step{Do: ActReport}
	}
	if t == nil && v.Local.NeedsCleanup {
		return Step{Do: ActCleanUp}
	}
	if t != nil && r.Status == tracking.Working {
		// Record a failed restart or a rollback before any other work.
		if s := v.reportOwnFailure(*t); s.Do != ActNothing {
			return s
		}
	}
	switch r.Status {
	case tracking.Staging, tracking.Staged, tracking.Working:
		switch {
		case !v.needsRelease(t), v.defersFetch():
		case !v.Local.Fetching:
			return Step{Do: ActFetchRelease}
		case t == nil || v.Run.Wish != tracking.Cancel:
			return Step{} // wait for the download
		}
	}
	if v.Local.StaleBlobs && t == nil {
		return Step{Do: ActSweep}
	}
	if v.mustFinalize() {
		return Step{Do: ActDeletePrevious}
	}
	if r.Status != tracking.Working {
		return Step{}
	}
	if v.Local.Escaped && RollbackBar(&r) == "" {
		return v.upgradeAtOnce(v.Self, v.Self+" crashes on a log entry with "+r.From)
	}
	if t != nil {
		return v.advanceTurn(*t)
	}
	switch unchecked := v.checkResult(v.Self) == nil && v.TurnResult(v.Self) == nil; {
	case unchecked && v.Local.Trial != nil:
		return v.withholdCheck(*v.Local.Trial)
	case unchecked && v.Fleet && v.unready(v.Self): // it may still be warming up, and its check would fail
	case unchecked && v.Local.CatchingUp && v.catchesUpInRun(): // a check would allow a turn meanwhile
	case unchecked && v.defersFetch():
	case unchecked:
		return Step{Do: ActCheck}
	case v.waitsForTrialOf(v.Self):
		return writeRun(v.Draft()) // the trial has ended, so clear the wait reason
	}
	return Step{}
}

// needsRelease reports whether the local member, whose turn t may be nil, still has to fetch or verify the release. A
// member that already runs the release does not, because the new binary may no longer trust the keys that signed it.
func (v *View) needsRelease(t *tracking.Turn) bool {
	if v.Run.Kind == tracking.KindRollback && !v.Local.NeedsRollbackArchive {
		return false
	}
	if v.Local.VerifiedSums == WithArchive(v.Run).Archive.Sums || v.TurnResult(v.Self) != nil {
		return false
	}
	if l := v.Local.FetchFailure; l != nil && l.Refused && t == nil {
		return false // this member has refused the release
	}
	if t == nil {
		return true
	}
	switch t.State {
	case tracking.Rejoining, tracking.Accepted, tracking.TurnFailed:
		return false // this turn installs nothing more
	}
	return t.Digest != v.Local.Digest
}

// releaseUnreported reports whether own, the local member's report, is out of date about whether the member has the
// release, or why it does not.
func (v *View) releaseUnreported(own tracking.Report) bool {
	if v.Local.VerifiedSums != "" && v.Local.VerifiedSums == v.Run.Archive.Sums {
		return own.Holds != v.Local.VerifiedSums || own.HoldsFor != v.Run.ID || own.Lacks != nil
	}
	if v.Local.ArchiveMissing && v.Holds(own) {
		return true
	}
	was := own.Lacks
	is := v.Local.FetchFailure
	if was != nil && was.Run != v.Run.ID {
		was = nil
	}
	// Ignore the text, which may change with every attempt.
	return (was == nil) != (is == nil) || was != nil && (was.Reason != is.Reason || was.Refused != is.Refused)
}

// Holds reports whether the member that wrote r has verified and stored the release for this run. A copy reported for
// an earlier run may have been deleted.
func (v *View) Holds(r tracking.Report) bool {
	return r.Holds != "" && r.Holds == v.Run.Archive.Sums && r.HoldsFor == v.Run.ID
}

// LineRolledBack is the type of the transcript line with which a member reports its local rollback, which fails its
// turn.
const LineRolledBack = "member.put-back"

// LineWarning is the type of a transcript line that is repeated in the result of the run.
const LineWarning = "member.warning"

// LineCut is the type of a line about work that a restart has aborted. The result of the run, its status, its entry in
// the history and the Ended hook repeat it: see tracking.CutWork.
const LineCut = "member.cut"

// reportOwnFailure fails the local member's turn t for a cause that only this member knows: its binary was rolled back,
// cannot be rolled back, was replaced manually, or could not be restarted. Otherwise it returns the zero Step.
func (v *View) reportOwnFailure(t tracking.Turn) Step {
	runsTarget := t.Digest == v.Local.Digest
	switch {
	case t.State == tracking.TurnFailed:
	case v.Local.RollbackReason != "" && v.deferred(v.Self) && (t.State == tracking.Granted || t.State == tracking.Claimed):
		// The rollback belongs to the member's first turn. Preparing the second one resets the journal.
	case v.Local.RollbackReason != "" && !runsTarget:
		what := fmt.Sprintf("%s: %s %s", v.Local.Version, v.TargetVersion(v.Self), v.Local.RollbackReason)
		s := v.FailTurn(t, reasons.PutBack, "put back "+what) // commands expect a line to begin with its type
		s.Run.Log[len(s.Run.Log)-1].Type, s.Run.Turn(t.Member).Text = LineRolledBack, "rolled back to "+what
		v.noteVerdict(&s.Run)
		return s
	case v.Local.CannotRollBack != "" && runsTarget && t.State != tracking.Accepted:
		return v.FailTurn(t, reasons.NoWayBack, fmt.Sprintf("runs %s, which %s", v.Local.Version, v.Local.CannotRollBack))
	case v.Local.InstalledManually && !runsTarget:
		return v.FailTurn(t, reasons.WrongDigest, v.manualInstallText())
	case v.Local.RestartError != "" && !runsTarget:
		return v.FailTurn(t, reasons.RestartFailed, "could not be restarted: "+v.Local.RestartError)
	}
	return Step{}
}

// manualInstallText returns the failure message, to follow the member's ID, for a binary that was replaced manually
// during the run.
func (v *View) manualInstallText() string {
	return "runs " + v.Local.Version + ", which was installed manually during this run and is left in place"
}

// advanceTurn returns the local member's next step in its own turn t, according to the turn's state.
func (v *View) advanceTurn(t tracking.Turn) Step {
	runsTarget := t.Digest == v.Local.Digest
	cancelled := v.Run.Wish == tracking.Cancel
	switch t.State {
	case tracking.Granted:
		if cancelled {
			return Step{} // the coordinator revokes the grant
		}
		if f := v.failure(v.Self); f != nil { // an older leader ignores tolerated failures, and grants another turn
			return v.FailTurn(t, f.Reason, cmp.Or(f.Text, "has failed in this run before"))
		}
		return v.TurnStep(v.Self, tracking.Claimed, "began its turn", func(n *tracking.Turn) {
			n.OldBoot = v.Boot
			n.From = v.Local.Version
			if runsTarget {
				n.OldBoot = "" // the new binary was installed manually, so this process is the one to judge
			}
		})
	case tracking.Claimed, tracking.Prepared, tracking.Restarting:
		if runsTarget {
			return v.TurnStep(v.Self, tracking.Rejoining, "rejoining, runs "+v.TargetVersion(v.Self), func(n *tracking.Turn) {
				n.NewBoot = v.Boot
				n.Asked = ""
				n.Answer = ""
				n.Left = cmp.Or(t.Left, t.Since)
				n.Back = v.Now
			})
		}
	}
	if (t.State == tracking.Claimed || t.State == tracking.Prepared) && t.OldBoot == v.Boot && !cancelled {
		if v.Local.Busy.Reason != "" {
			return v.postponeTurn(t)
		} else if v.keptWhileBusy() {
			return v.TurnStep(v.Self, t.State, "continues its turn", func(n *tracking.Turn) {
				n.Budget = min(n.Budget, v.Run.Rules.MemberTimeout)
			})
		}
	}
	switch t.State {
	case tracking.Claimed:
		switch {
		case cancelled:
			return v.dropTurn(v.Self, "member.discarded", "released its turn; nothing was replaced")
		case t.OldBoot != v.Boot:
			return v.RetryTurn(t, "the process exited before the new binary was installed")
		case v.Local.Committing:
			return v.waitForCommitHook()
		case v.Local.NotReadyReason != "":
			return v.waitUntilReady()
		}
		return Step{Do: ActPrepare}
	case tracking.Prepared:
		return v.preparedStep(t)
	case tracking.Restarting:
		permitted := t.Answer == v.Local.Nonce && v.Local.Nonce != "" && !v.Local.LeaseExpired
		switch {
		case t.OldBoot != v.Boot:
			return v.RetryTurn(t, "came back as "+v.Local.Version+": the process exited before the new binary was installed")
		case permitted && !v.MustTransferLeadership(t) && v.competingVoter(v.Self) == "":
			return Step{Do: ActInstallAndRestart}
		}
		return v.ReturnPermission(t)
	case tracking.Rejoining:
		return v.rejoiningStep(t)
	case tracking.Accepted:
		if w := v.TurnResult(v.Self); w == nil || w.Attempt != t.Attempt {
			return Step{Do: ActReport}
		}
	case tracking.TurnFailed: // the turn stays in the run until the others have ended
		if v.Local.Drained && len(v.Run.Turns) > 1 {
			return Step{Do: ActUndrain}
		}
	}
	return Step{}
}

// restartRefused reports whether the pre-restart gate is currently refusing the restart request in t. That gate is the
// coordinator's last check that the cluster can spare the member.
func (v *View) restartRefused(t tracking.Turn) bool {
	w := v.waitOf(t.Member)
	return t.Asked != "" && w != nil && w.Gate == GatePreRestart
}

// ReturnPermission returns the step that gives up an unusable permission to restart. The turn returns to the prepared
// state, and the transcript explains why.
func (v *View) ReturnPermission(t tracking.Turn) Step {
	why := "it was granted for an earlier request" // by another process, or before the drain was undone
	switch {
	case v.MustTransferLeadership(t):
		why = "this member became the leader"
	case v.Local.LeaseExpired:
		why = "it was requested too long ago"
	case v.competingVoter(t.Member) != "":
		why = v.competingVoter(t.Member) + " is restarting, and is also a voter"
	}
	return v.TurnStep(v.Self, tracking.Prepared, "did not use its permission to restart: "+why+"; requesting it again", func(n *tracking.Turn) {
		n.Asked = ""
		n.Answer = ""
	})
}

// preparedStep returns the local member's step once the new binary is written next to the old one. The member transfers
// leadership if necessary, drains its clients, and requests its restart.
//
// Clients never wait for a gate. The member undoes the drain while the pre-restart gate refuses. It also does so if its
// request goes unanswered for answerTimeout, and asks again once a coordinator answers.
func (v *View) preparedStep(t tracking.Turn) Step {
	switch {
	case v.Local.MayCrashAgain: // preparing again would forget the crashes
		return Step{Wait: time.Second}
	case t.OldBoot != v.Boot:
		return v.RetryTurn(t, "the process exited before the new binary was installed")
	case v.Run.Wish == tracking.Cancel:
		return v.dropTurn(v.Self, "member.discarded", "released its turn; nothing was replaced")
	case v.MustTransferLeadership(t) && v.Local.Drained:
		return Step{Do: ActUndrain} // this member was elected after draining, and a transfer may take long
	case v.MustTransferLeadership(t):
		return v.transferLeadership(t)
	case v.Local.Drained && v.unanswered(t) && v.Local.RequestAge >= v.answerTimeout():
		return Step{Do: ActUndrain, Wait: backoff.Delay(v.Local.UnansweredRequests, baseAnswerTimeout, time.Minute)}
	case !v.Standalone() && v.Run.Boot == v.Boot && !v.Leads():
		// This member has given up leadership, but no successor has taken over in the record yet. If none does,
		// leadership returns here.
		return Step{Wait: v.pollInterval()}
	case v.AwaitsLeader(t) && !v.Leads() && v.Local.Drained:
		return Step{Do: ActUndrain}
	case v.AwaitsLeader(t) && !v.Leads():
		return Step{}
	case v.Local.GraceLeft > 0:
		return Step{Wait: v.Local.GraceLeft}
	case v.restartRefused(t), v.competingVoter(v.Self) != "":
		// Serve clients while the restart is blocked. Once the obstacle is gone, the coordinator answers the old
		// request, and this member drains and asks again.
		if v.Local.Drained {
			return Step{Do: ActUndrain}
		}
		return Step{}
	case !v.Local.Drained && v.Local.RequestRetryIn > 0:
		return Step{Wait: v.Local.RequestRetryIn}
	case !v.Local.Drained && v.Local.UnansweredNonce != "" && t.Asked == v.Local.UnansweredNonce && t.Answer == "":
		return Step{} // wait for a late answer, which shows that a coordinator is active again
	case !v.Local.Drained && v.Local.NotReadyReason != "":
		return v.waitUntilReady()
	case !v.Local.Drained || v.Local.Nonce == "" || t.Asked != v.Local.Nonce || v.Local.LeaseExpired:
		return Step{Do: ActRequestRestart}
	}
	return Step{Wait: max(v.answerTimeout()-v.Local.RequestAge, time.Millisecond)} // wait for the coordinator
}

// baseAnswerTimeout is how long a drained member initially waits for the answer to its restart request. A working
// leader answers at once, so a longer silence means that there is none.
const baseAnswerTimeout = 5 * time.Second

// answerTimeout returns how long a drained member waits for the answer to its restart request: 5 seconds, then 10 and
// 20 after unanswered requests. With a fixed timeout, a slow record would make every answer arrive too late.
func (v *View) answerTimeout() time.Duration {
	return backoff.Delay(v.Local.UnansweredRequests, baseAnswerTimeout, 4*baseAnswerTimeout)
}

// unanswered reports whether t holds a restart request of this process that has no answer yet.
func (v *View) unanswered(t tracking.Turn) bool {
	return v.Local.Nonce != "" && t.Asked == v.Local.Nonce && t.Answer == ""
}

// RetryTurn returns the step that starts the turn t over after an exit of the process has interrupted it. After
// MaxAttempts, the turn fails instead.
func (v *View) RetryTurn(t tracking.Turn, why string) Step {
	if t.Attempt >= MaxAttempts {
		return v.FailTurn(t, reasons.RestartFailed, fmt.Sprintf("%s, %d times", why, t.Attempt))
	}
	return v.TurnStep(v.Self, tracking.Claimed, why+"; retrying", func(n *tracking.Turn) {
		n.OldBoot = v.Boot
		n.Asked = ""
		n.Answer = ""
		n.Left = time.Time{}
		n.Attempt++
	})
}

// rejoiningStep returns the local member's step after its restart: it keeps its health report current for the
// coordinator, or fails the turn if the wrong binary is running.
func (v *View) rejoiningStep(t tracking.Turn) Step {
	if t.Digest != v.Local.Digest {
		return v.FailTurn(t, reasons.WrongDigest,
			"runs "+v.Local.Version+" again, not the binary that this run installs")
	}
	if t.NewBoot != v.Boot {
		return v.TurnStep(v.Self, tracking.Rejoining, "rejoining after another restart", func(n *tracking.Turn) { n.NewBoot = v.Boot })
	}
	if seen := v.Reports[v.Self].Rejoin; v.Local.Rejoin != nil && (seen == nil || *seen != *v.Local.Rejoin) {
		return Step{Do: ActReport}
	}
	if e := v.Local.Rejoin; e != nil && e.Trouble == "" {
		return Step{Wait: Soonest(v.healthPollInterval(), v.Local.SoakLeft)} // check that it stays healthy
	}
	// Poll often at first, so that a quick start is not delayed, and then back off.
	return Step{Wait: min(max(v.Local.InStateFor[t.Member]/20, 50*time.Millisecond), time.Second)}
}

// SameTurn reports whether a step that the local member chose for its turn from v is still valid for the newer run r.
// That is so if only other turns, or informational fields, have changed. The member can then repeat a conflicting write
// without deciding again.
func (v *View) SameTurn(r *tracking.Run) bool {
	was := v.Run.Turn(v.Self)
	is := r.Turn(v.Self)
	return was != nil && is != nil && r.ID == v.Run.ID && r.Status == v.Run.Status &&
		(r.Wish == tracking.Cancel) == (v.Run.Wish == tracking.Cancel) && is.Began.Equal(was.Began) &&
		is.State == was.State && is.Attempt == was.Attempt && is.OldBoot == was.OldBoot && is.Asked == was.Asked && is.Answer == was.Answer
}
