package decide

import (
	"fmt"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file is the coordinator's half of the state machine; member.go is the other half.
//
// On cancellation, a grant is revoked, a prepared binary is removed, and a restart that has begun is completed. A
// standalone server that is still draining returns its permission. The coordinator does not wait for an unhealthy new
// binary: it drops that turn, and the last transcript line lists each member's version.

// budgetRewrite is how often a turn's remaining time is written to the record, for the next coordinator.
const budgetRewrite = time.Minute

// unreachableAfter is how long a member may be unreachable in its turn before the record mentions it.
const unreachableAfter = 3 * time.Second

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

	// Take over only a run that needs a coordinator. A takeover while nothing is staged would send members without this
	// library log entries that they do not understand.
	if v.Run.Status != tracking.Staging && v.Run.Status != tracking.Working {
		return v.coordinateAtRest()
	}
	if v.Run.Boot != v.Boot {
		return v.takeOverRun()
	}

	if v.Run.Status == tracking.Staging {
		return v.coordinateStaging()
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

	// Older library versions renew neither of these, so members notice a leader without the feature.
	if v.FetchesByWave() {
		run.Fetch.Takeover = run.Takeover
	}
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
	if noTurns && v.Run.Kind == tracking.KindRollback && v.tooOld(target) {
		return v.FailRun(v.Draft(), "", reasons.DataNotReadable, target+" cannot read the shared data any more")
	}

	if step := v.admitFetches(); step.Do != ActNothing {
		return step
	}

	// An older library version has started this run during a rolling restart, which goes first.
	if v.Run.Restart.InProgress() && v.Holder() == "" {
		return Step{}
	}

	mayGrant := v.Run.Wish == tracking.Go && v.Run.Fleet.Halted == ""
	if mayGrant && noTurns {
		return v.grant()
	}
	if mayGrant && v.waveCapacity() > 0 {
		if step := v.grant(); step.Do != ActNothing {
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

// reasonGrace is how long the coordinator waits for a member that restarted with the wrong binary to report why, and to
// be seen as healthy. Otherwise the run would fail with a less useful reason, such as a timeout.
const reasonGrace = 3 * time.Second

// reasonGraceLeft returns how much longer to wait for the member of t to report why it restarted with the wrong binary.
// It returns 0 if that has not happened, or the time is up.
func (v *View) reasonGraceLeft(t tracking.Turn) time.Duration {
	elapsed, hasWrongBinary := v.Local.WrongBinaryFor[t.Member]
	if !hasWrongBinary {
		return 0
	}
	return max(0, reasonGrace-elapsed)
}

// unreachableWait returns the wait reason for a member that has become unreachable in its turn. It returns nil if the
// member is reachable or only briefly down, as in a restart.
func (v *View) unreachableWait(turn tracking.Turn) *tracking.Waiting {
	if turn.State == tracking.Granted {
		return nil // such a turn is revoked instead
	}
	if v.hasRejoinReport(turn) {
		return nil // the health gate records this wait
	}
	if v.recentlyRequested(turn) || v.stopping(turn) || !v.unreachableInTurn(turn) {
		return nil
	}

	return &tracking.Waiting{
		Reason:  reasons.NotBackYet,
		Member:  turn.Member,
		Message: fmt.Sprintf("%s is %s, and does not answer", turn.Member, describeState(turn.State)),
		Do:      "look at the log of " + turn.Member,
	}
}

// unreachableInTurn reports whether the member of turn is unhealthy, and the turn has not advanced for
// unreachableAfter.
func (v *View) unreachableInTurn(turn tracking.Turn) bool {
	if v.Healthy(turn.Member) || v.Local.InStateFor[turn.Member] <= unreachableAfter {
		return false
	}

	// A member that has stopped applying the log is exempt until it restarts: it may fail health probes and still take
	// its turn.
	exempt := v.stalled(turn.Member) && !isRestarting(turn)
	return !exempt
}

// hasOpenRequest reports whether t holds a request for permission to restart that the coordinator has not answered.
func hasOpenRequest(t tracking.Turn) bool {
	return t.State == tracking.Prepared && t.Asked != "" && t.Asked != t.Answer
}

// recentlyRequested reports whether the member of t has an unanswered restart request that is younger than
// RestartLease. Such a member counts as reachable, because health probes may use the port that its drain has closed.
func (v *View) recentlyRequested(t tracking.Turn) bool {
	return hasOpenRequest(t) && v.Local.RequestedFor[t.Member] < v.Plan.Rules.RestartLease
}

// mayStillRestart reports whether the member of t may hold an unexpired permission to restart. Its turn must not time
// out yet, because the turn, and not the lease, keeps two members from restarting at once.
func (v *View) mayStillRestart(t tracking.Turn) bool {
	return t.State == tracking.Restarting && v.Local.InStateFor[t.Member] < v.Plan.Rules.RestartLease
}

// nextTurnDeadline returns the time until the coordinator has to reexamine an active turn, or 0 if there is none.
func (v *View) nextTurnDeadline() time.Duration {
	const overdue = time.Millisecond // for a deadline that has passed, since 0 means that there is none

	var next time.Duration
	for _, turn := range v.Run.Turns {
		// The turn times out, or its remaining time is due to be saved.
		budgetLeft := min(turn.Budget, budgetRewrite) - v.Local.Spent[turn.Member]
		next = Soonest(next, max(budgetLeft, overdue))
		if turn.State != tracking.Rejoining {
			continue
		}

		// The new binary has been healthy for MinHealthy. After that, the turn may wait only for the member's report.
		soakLeft := v.Plan.Rules.MinHealthy - v.Local.HealthyFor[turn.Member]
		rejoin := v.Reports[turn.Member].Rejoin
		prolonged := rejoin != nil && rejoin.Soaking
		reportDecides := v.Fleet || prolonged
		if soakLeft > 0 || !reportDecides {
			next = Soonest(next, max(soakLeft, overdue))
		}
	}
	return next
}

// coordinateStaging marks the run as staged once every member has the release, or in a fleet enough of them. It fails
// the run if the release is refused or the archive is lost, and otherwise returns the zero Step.
func (v *View) coordinateStaging() Step {
	if id, lack := v.stagingRefusal(); lack != nil {
		return v.FailRun(v.Draft(), id, lack.Reason, id+" "+lack.Text)
	}

	participants := v.Participants()
	holds := func(id string) bool { return v.Holds(v.Reports[id]) }
	holding := len(memberIDsWhere(participants, holds))
	waited := v.Local.WaitedFor[""]

	// Do not depend on a single member's copy while the fleet's store may still get one.
	onlyCopy := holding == 1 && v.Local.ArchiveUnshared
	if onlyCopy && waited < sharedStoreTimeout {
		return Step{}
	}

	enoughInFleet := v.Fleet && v.stagedInFleet()
	if enoughInFleet || holding == len(participants) {
		return v.markStaged(onlyCopy)
	}

	uploader := v.Uploader()
	if holding > 0 || !v.uploaderLostArchive(uploader) {
		return Step{}
	}

	// In a fleet, wait before failing, because the shared store may have a copy.
	if v.Fleet && waited < SkipTimeout {
		return Step{}
	}
	return v.FailRun(v.Draft(), uploader, reasons.ArchiveLost,
		"no member has the archive any more: "+uploader+", which received it, has lost it or left the cluster")
}

// stagingRefusal returns a member whose refusal of the release fails the run, and its explanation. lack is nil if there
// is none. In a cluster one refusal is enough, and in a fleet most members must refuse.
func (v *View) stagingRefusal() (id string, lack *tracking.Lack) {
	if v.Fleet {
		id := v.refusedByFleet()
		if id == "" {
			return "", nil
		}
		return id, v.cannotHold(id)
	}

	for _, member := range v.Participants() {
		lack := v.Reports[string(member.ID)].Lacks
		if lack != nil && lack.Run == v.Run.ID && lack.Refused {
			return string(member.ID), lack
		}
	}
	return "", nil
}

// markStaged returns the step that marks the run as staged, and lists the members that have the release. onlyCopy means
// that one member has it, and the fleet's store does not.
func (v *View) markStaged(onlyCopy bool) Step {
	var where string
	if v.Fleet {
		holders := memberIDsWhere(v.Members, func(id string) bool { return v.Holds(v.Reports[id]) })
		lacking := memberIDsWhere(v.Members, func(id string) bool { return !v.Holds(v.Reports[id]) })
		where = namesOrCount(holders)
		if len(lacking) > 0 {
			where += ", not yet on " + list(lacking, " ")
		}
		if onlyCopy {
			where += ", not yet in the fleet's store"
		}
	} else {
		where = namesOrCount(memberIDs(v.Members))
	}

	run := v.Draft()
	run.Status = tracking.Staged
	run.Phase = ""
	run.Staged = v.Now
	text := fmt.Sprintf("staged %s on %s; %s", Title(run.Archive), where, signedBy(run.Archive))
	run.Add(v.Now, "", "run.staged", text)
	return writeRun(run)
}

// Uploader returns the member that received the uploaded archive, or "" if that is unknown.
func (v *View) Uploader() string {
	for _, line := range v.Run.Log {
		if line.Type == "archive.verified" {
			return line.Member
		}
	}
	return ""
}

// uploaderLostArchive reports whether the member that received the upload has lost the archive or left the cluster.
func (v *View) uploaderLostArchive(uploader string) bool {
	if uploader == "" {
		return false
	}
	if _, listed := v.MemberOf(uploader); !listed {
		return true
	}

	lack := v.Reports[uploader].Lacks
	return lack != nil && lack.Run == v.Run.ID
}

// coordinateTurn returns the coordinator's step for an active turn. It handles failures and timeouts first, and then
// advances the turn according to its state.
func (v View) coordinateTurn(turn tracking.Turn) Step {
	if turn.State == tracking.TurnFailed {
		if left := v.reasonGraceLeft(turn); left > 0 && !v.Healthy(turn.Member) {
			return Step{Wait: left}
		}
		return v.handleFailedTurn(turn, turn.Reason, turn.Member+" "+turn.Text)
	}

	// A turn can be revoked only before its permission to restart.
	revocable := !isRestarting(turn) && turn.State != tracking.Accepted
	if revocable && v.hasFatalFailure() {
		return v.dropTurn(turn.Member, "member.revoked", "turn revoked: another member has failed")
	}
	if revocable && v.alarmHolds() { // the turn would time out in the pause
		return v.dropTurn(turn.Member, "member.revoked", "turn revoked: canary analysis has raised the alarm")
	}

	spent := v.Local.Spent[turn.Member]
	if spent >= turn.Budget {
		return v.timeOutTurn(turn)
	}

	// Save the remaining time for the next coordinator.
	if spent >= budgetRewrite {
		run := v.Draft()
		run.Waiting = v.Run.Waiting
		run.Turn(turn.Member).Budget -= spent
		return writeRun(run)
	}

	if wait := v.unreachableWait(turn); wait != nil {
		return v.recordWait(wait)
	}
	if v.AwaitsLeader(turn) {
		if step, handled := v.judgeLeader(turn); handled {
			return step
		}
	}

	switch turn.State {
	case tracking.Granted:
		return v.coordinateGranted(turn)
	case tracking.Prepared:
		if hasOpenRequest(turn) {
			return v.preRestartGate(turn)
		}
	case tracking.Rejoining:
		return v.coordinateRejoining(turn)
	case tracking.Accepted:
		return v.coordinateAccepted(turn)
	}
	return Step{}
}

// timeOutTurn returns the coordinator's step for a turn that has no time left.
func (v *View) timeOutTurn(turn tracking.Turn) Step {
	// No member may restart after the run has been declared failed.
	if v.mayStillRestart(turn) {
		return Step{Wait: v.Plan.Rules.RestartLease}
	}

	// The member may be about to report a more useful reason.
	if left := v.reasonGraceLeft(turn); left > 0 {
		return Step{Wait: left}
	}

	state := describeState(turn.State)
	if turn.Budget == 0 { // set by EndTurns
		text := fmt.Sprintf("%s was %s when it was excluded", turn.Member, state)
		return v.handleFailedTurn(turn, reasons.MemberTimeout, text)
	}

	text := fmt.Sprintf("%s was %s when its timeout of %v expired", turn.Member, state, v.Plan.Rules.MemberTimeout)
	return v.handleFailedTurn(turn, reasons.MemberTimeout, text+waitSuffix(v.waitOf(turn.Member)))
}

// coordinateGranted revokes a turn that its member has not claimed, if the run is cancelled or the member unreachable.
func (v *View) coordinateGranted(turn tracking.Turn) Step {
	if v.Run.Wish == tracking.Cancel {
		return v.dropTurn(turn.Member, "member.revoked", "turn revoked")
	}

	// Nothing has changed on the member yet, and without a turn it can be excluded.
	if v.unreachableInTurn(turn) {
		return v.dropTurn(turn.Member, "member.revoked", "turn revoked: it does not answer")
	}
	return Step{}
}

// coordinateRejoining passes a turn whose new binary is on trial to the health gate, unless the run no longer waits for
// that trial.
func (v *View) coordinateRejoining(turn tracking.Turn) Step {
	if !v.hasRejoinReport(turn) {
		return v.healthGate(turn)
	}

	rejoin := v.Reports[turn.Member].Rejoin
	cancelled := v.Run.Wish == tracking.Cancel
	var why string
	switch {
	case cancelled && rejoin.Trouble != "":
		// A cancellation does not wait for a binary that may never become healthy.
		why = ", and " + rejoin.Trouble + "; no longer waited for"
	case v.Run.GoesBack():
		why = "; not waited for, because all members are rolling back"
	case cancelled && !rejoin.AnalyzedUntil.IsZero():
		why = "; its canary analysis is no longer waited for"
	default:
		return v.healthGate(turn)
	}
	return v.dropTurn(turn.Member, "member.abandoned", "runs "+v.TargetVersion(turn.Member)+why)
}

// coordinateAccepted removes an accepted turn once its member has reported the result of this attempt.
func (v *View) coordinateAccepted(turn tracking.Turn) Step {
	result := v.TurnResult(turn.Member)
	if result == nil || result.Attempt != turn.Attempt {
		return Step{}
	}

	text := fmt.Sprintf("%s in %s", result.Version, formatDuration(result.Took))
	if result.Away > 0 {
		text += ", not reachable for " + formatDuration(result.Away)
	}
	return v.dropTurn(turn.Member, "member.done", text)
}

// isLeader reports whether the membership lists id as the leader.
//
//go:noinline
func (v *View) isLeader(id string) bool {
	m, _ := v.MemberOf(id)
	return m.Leader
}

// signedBy describes the signers of a for the transcript.
func signedBy(a tracking.Archive) string {
	if a.Unsigned {
		return "NOT signed, accepted because unsigned archives are allowed here"
	}
	return strings.Join(append([]string{"signed by"}, a.SignedBy...), " ")
}

// By returns " by " followed by who, or "" if who is empty.
func By(who string) string {
	if who == "" {
		return ""
	}
	return " by " + who
}

// waitSuffix returns a clause that appends the wait reason w to a message, or "" if w is nil.
func waitSuffix(w *tracking.Waiting) string {
	if w == nil {
		return ""
	}
	return "; it waited because " + w.Message
}

// formatDuration formats d for a message, with less precision as d grows.
func formatDuration(d time.Duration) string {
	if d < time.Second {
		return d.Round(time.Millisecond).String()
	}
	if d < 10*time.Second {
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}
