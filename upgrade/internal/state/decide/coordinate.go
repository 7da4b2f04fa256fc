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
// coordinator grants turns, permits restarts, accepts new binaries and ends the run.
//
// Any leader can continue from the record alone. It first takes over by incrementing Run.Takeover, which makes late
// writes of its predecessor fail. It does not do so while nothing is staged, because members without this library would
// receive log entries that they do not understand.
func (v View) Coordinate() Step {
	if !v.Leads() {
		return Step{}
	}
	if v.rollsBackBesideHolder() {
		v = v.WithDown(v.Holder())
	}

	switch v.Run.Status {
	case tracking.Staging, tracking.Working:
	case tracking.Failed:
		switch {
		case v.Run.GoesBack():
			return v.startQueuedRollback()
		case v.Run.Wish == tracking.Cancel:
			return v.Tombstone(v.Run.CancelledBy) // a cancellation ends by removing the run
		}
		return v.updateAnalysis()
	default:
		if s := v.failFinishedRollback(); s.Do != ActNothing {
			return s
		}
		return v.updateAnalysis()
	}
	if v.Run.Boot != v.Boot {
		r := v.Draft()
		r.Takeover++
		if v.FetchesByWave() {
			r.Fetch.Takeover = r.Takeover
		}
		r.Leader = v.Self
		r.Boot = v.Boot
		v.carryLeaderTrial(&r)
		return writeRun(r)
	}
	if v.Run.Status == tracking.Staging {
		return v.coordinateStaging()
	}
	if v.Plan.Run == "" {
		return Step{Do: ActWritePlan}
	}
	if s := v.updateAnalysis(); s.Do != ActNothing {
		return s
	}
	if s := v.resumeMigrated(); s.Do != ActNothing {
		return s
	}
	v.outageCache = &outage{}
	if s := v.trackMembership(); s.Do != ActNothing {
		return s
	}
	if s := v.noteLateFailure(); s.Do != ActNothing {
		return s
	}
	if s := v.eachTurn(View.coordinateTurn); s.Do != ActNothing {
		return s
	}
	if v.Run.Wish == tracking.Cancel && len(v.Run.Turns) == 0 {
		r := v.Draft()
		return v.FailRun(r, "", reasons.Cancelled, "cancelled"+By(r.CancelledBy))
	}
	if v.Run.Kind == tracking.KindRollback && v.tooOld(v.Run.Archive.Version) && len(v.Run.Turns) == 0 {
		return v.FailRun(v.Draft(), "", reasons.DataNotReadable, v.Run.Archive.Version+" cannot read the shared data any more")
	}
	if s := v.admitFetches(); s.Do != ActNothing {
		return s
	}
	if v.Run.Restart.InProgress() && v.Holder() == "" { // an older library version started this run during a restart
		return Step{}
	}
	if v.Run.Wish == tracking.Go && v.Run.Fleet.Halted == "" && (len(v.Run.Turns) == 0 || v.waveCapacity() > 0) {
		if s := v.grant(); s.Do != ActNothing || len(v.Run.Turns) == 0 {
			return s
		}
	}
	return Step{Wait: v.nextTurnDeadline()}
}

// maxLinesPerSwap limits the transcript lines of one batched write, so that none drops out of the bounded transcript
// before it is logged.
const maxLinesPerSwap = 40

// eachTurn calls judge for each active turn, and combines the resulting changes into one write. Each call sees the
// changes of the earlier ones. It returns the zero Step if nothing changes.
func (v View) eachTurn(judge func(View, tracking.Turn) Step) (all Step) {
	lines := v.Run.Lines
	for _, t := range v.Run.Turns {
		if s := judge(v, t); s.Do == ActSwap {
			all = s
			v.Run = s.Run
			if v.Run.Status != tracking.Working || v.Run.Lines-lines >= maxLinesPerSwap {
				break
			}
		}
	}
	return all
}

// reasonGrace is how long the coordinator waits for a member that restarted with the wrong binary to report why, and to
// be seen as healthy. Otherwise the run would fail with a less useful reason, such as a timeout.
const reasonGrace = 3 * time.Second

// reasonGraceLeft returns how much longer to wait for the member of t to report why it restarted with the wrong binary.
// It returns 0 if that has not happened, or the time is up.
func (v *View) reasonGraceLeft(t tracking.Turn) time.Duration {
	since, back := v.Local.WrongBinaryFor[t.Member]
	if !back {
		return 0
	}
	return max(0, reasonGrace-since)
}

// unreachableWait returns the wait reason for a member that has become unreachable in its turn t. It returns nil if the
// member is reachable or only briefly down, as in a restart, or if the turn is merely granted and can be revoked.
func (v *View) unreachableWait(t tracking.Turn) *tracking.Waiting {
	if t.State == tracking.Granted || v.hasRejoinReport(t) || v.recentlyRequested(t) || v.stopping(t) || !v.unreachableInTurn(t) {
		return nil
	}
	return &tracking.Waiting{
		Reason: reasons.NotBackYet, Member: t.Member,
		Message: fmt.Sprintf("%s is %s, and does not answer", t.Member, describeState(t.State)),
		Do:      "look at the log of " + t.Member,
	}
}

// unreachableInTurn reports whether the member of t is unhealthy, and its turn has not advanced for unreachableAfter. A
// member that has stopped applying the log is exempt until it restarts: it may fail health probes and still take its
// turn.
func (v *View) unreachableInTurn(t tracking.Turn) bool {
	return !v.Healthy(t.Member) && v.Local.InStateFor[t.Member] > unreachableAfter && (!v.stalled(t.Member) || isRestarting(t))
}

// recentlyRequested reports whether the member of t has an unanswered restart request that is younger than
// RestartLease. Such a member counts as reachable, because health probes may use the port that its drain has closed.
func (v *View) recentlyRequested(t tracking.Turn) bool {
	return t.State == tracking.Prepared && t.Asked != "" && t.Asked != t.Answer && v.Local.RequestedFor[t.Member] < v.Plan.Rules.RestartLease
}

// mayStillRestart reports whether the member of t may hold an unexpired permission to restart. Its turn must not time
// out yet, because the turn, and not the lease, keeps two members from restarting at once.
func (v *View) mayStillRestart(t tracking.Turn) bool {
	return t.State == tracking.Restarting && v.Local.InStateFor[t.Member] < v.Plan.Rules.RestartLease
}

// nextTurnDeadline returns the time until the coordinator has to reexamine an active turn, or 0 if there is none. That
// is when a turn times out, its remaining time (Budget) is due to be saved, or its new binary has been healthy for
// MinHealthy.
func (v *View) nextTurnDeadline() time.Duration {
	var d time.Duration
	for _, t := range v.Run.Turns {
		spent := v.Local.Spent[t.Member]
		d = Soonest(d, max(min(t.Budget-spent, budgetRewrite-spent), time.Millisecond))
		e := v.Reports[t.Member].Rejoin
		reportDecides := (v.Fleet || e != nil && e.Soaking) && v.Local.HealthyFor[t.Member] >= v.Plan.Rules.MinHealthy
		if t.State == tracking.Rejoining && !reportDecides {
			d = Soonest(d, max(v.Plan.Rules.MinHealthy-v.Local.HealthyFor[t.Member], time.Millisecond))
		}
	}
	return d
}

// coordinateStaging marks the run as staged once every member has the release, or in a fleet enough of them. It fails
// the run if the release is refused or the archive is lost, and otherwise returns the zero Step.
func (v *View) coordinateStaging() Step {
	for _, m := range v.Participants() {
		r := v.Reports[string(m.ID)]
		if l := r.Lacks; l != nil && l.Run == v.Run.ID && l.Refused && !v.Fleet {
			return v.FailRun(v.Draft(), string(m.ID), l.Reason, string(m.ID)+" "+l.Text)
		}
	}
	if id := v.refusedByFleet(); id != "" {
		return v.FailRun(v.Draft(), id, v.cannotHold(id).Reason, id+" "+v.cannotHold(id).Text)
	}
	holds := func(id string) bool { return v.Holds(v.Reports[id]) }
	holding := len(memberIDsWhere(v.Participants(), holds))
	onlyCopy := holding == 1 && v.Local.ArchiveUnshared
	switch from := v.Uploader(); {
	case onlyCopy && v.Local.WaitedFor[""] < sharedStoreTimeout:
		return Step{}
	case holding == len(v.Participants()), v.Fleet && v.stagedInFleet():
	case holding == 0 && v.uploaderLostArchive(from) && (!v.Fleet || v.Local.WaitedFor[""] >= SkipTimeout):
		// In a fleet, wait before failing, because the shared store may have a copy.
		return v.FailRun(v.Draft(), from, reasons.ArchiveLost,
			"no member has the archive any more: "+from+", which received it, has lost it or left the cluster")
	default:
		return Step{}
	}
	r := v.Draft()
	r.Status = tracking.Staged
	r.Phase = ""
	r.Staged = v.Now
	on := namesOrCount(memberIDs(v.Members))
	if v.Fleet {
		on = namesOrCount(memberIDsWhere(v.Members, holds))
		if lacking := memberIDsWhere(v.Members, func(id string) bool { return !holds(id) }); len(lacking) > 0 {
			on += ", not yet on " + list(lacking, " ")
		}
		if onlyCopy {
			on += ", not yet in the fleet's store"
		}
	}
	r.Add(v.Now, "", "run.staged", fmt.Sprintf("staged %s on %s; %s", Title(r.Archive), on, signedBy(r.Archive)))
	return writeRun(r)
}

// Uploader returns the member that received the uploaded archive, or "" if that is unknown.
func (v *View) Uploader() string {
	for _, l := range v.Run.Log {
		if l.Type == "archive.verified" {
			return l.Member
		}
	}
	return ""
}

// uploaderLostArchive reports whether the member that received the upload has lost the archive or left the cluster.
func (v *View) uploaderLostArchive(uploader string) bool {
	_, found := v.MemberOf(uploader)
	l := v.Reports[uploader].Lacks
	return uploader != "" && (!found || l != nil && l.Run == v.Run.ID)
}

// coordinateTurn returns the coordinator's step for the active turn t. It handles failures and timeouts first, and then
// advances the turn according to its state.
func (v View) coordinateTurn(t tracking.Turn) Step {
	spent := v.Local.Spent[t.Member]
	switch {
	case t.State == tracking.TurnFailed && !v.Healthy(t.Member) && v.reasonGraceLeft(t) > 0:
		return Step{Wait: v.reasonGraceLeft(t)}
	case t.State == tracking.TurnFailed:
		return v.handleFailedTurn(t, t.Reason, t.Member+" "+t.Text)
	case !isRestarting(t) && t.State != tracking.Accepted && v.hasFatalFailure():
		return v.dropTurn(t.Member, "member.revoked", "turn revoked: another member has failed")
	case !isRestarting(t) && t.State != tracking.Accepted && v.alarmHolds(): // the turn would time out in the pause
		return v.dropTurn(t.Member, "member.revoked", "turn revoked: canary analysis has raised the alarm")
	case t.Budget <= spent && v.mayStillRestart(t):
		// No member may restart after the run has been declared failed.
		return Step{Wait: v.Plan.Rules.RestartLease}
	case t.Budget <= spent && v.reasonGraceLeft(t) > 0:
		return Step{Wait: v.reasonGraceLeft(t)}
	case t.Budget == 0: // set by EndTurns
		return v.handleFailedTurn(t, reasons.MemberTimeout,
			fmt.Sprintf("%s was %s when it was excluded", t.Member, describeState(t.State)))
	case t.Budget <= spent:
		return v.handleFailedTurn(t, reasons.MemberTimeout,
			fmt.Sprintf("%s was %s when its timeout of %v expired%s", t.Member, describeState(t.State),
				v.Plan.Rules.MemberTimeout, waitSuffix(v.waitOf(t.Member))))
	case spent >= budgetRewrite:
		r := v.Draft()
		r.Waiting = v.Run.Waiting
		r.Turn(t.Member).Budget -= spent
		return writeRun(r)
	}
	if w := v.unreachableWait(t); w != nil {
		return v.recordWait(w)
	}
	if v.AwaitsLeader(t) {
		if s, ok := v.judgeLeader(t); ok {
			return s
		}
	}
	switch t.State {
	case tracking.Granted:
		if v.Run.Wish == tracking.Cancel {
			return v.dropTurn(t.Member, "member.revoked", "turn revoked")
		}
		if v.unreachableInTurn(t) { // nothing has changed yet, and without a turn the member can be excluded
			return v.dropTurn(t.Member, "member.revoked", "turn revoked: it does not answer")
		}
	case tracking.Prepared:
		if t.Asked != "" && t.Asked != t.Answer {
			return v.preRestartGate(t)
		}
	case tracking.Rejoining:
		if e := v.Reports[t.Member].Rejoin; v.Run.Wish == tracking.Cancel && v.hasRejoinReport(t) && e.Trouble != "" {
			// A cancellation does not wait for a binary that may never become healthy.
			return v.dropTurn(t.Member, "member.abandoned", fmt.Sprintf("runs %s, and %s; no longer waited for", v.TargetVersion(t.Member), e.Trouble))
		}
		analyzing := v.hasRejoinReport(t) && !v.Reports[t.Member].Rejoin.AnalyzedUntil.IsZero()
		if v.Run.Wish == tracking.Cancel && !v.Run.GoesBack() && analyzing {
			return v.dropTurn(t.Member, "member.abandoned",
				"runs "+v.TargetVersion(t.Member)+"; its canary analysis is no longer waited for")
		}
		if v.Run.GoesBack() && v.hasRejoinReport(t) {
			return v.dropTurn(t.Member, "member.abandoned", "runs "+v.TargetVersion(t.Member)+"; not waited for, because all members are rolling back")
		}
		return v.healthGate(t)
	case tracking.Accepted:
		w := v.TurnResult(t.Member)
		if w == nil || w.Attempt != t.Attempt {
			return Step{}
		}
		text := fmt.Sprintf("%s in %s", w.Version, formatDuration(w.Took))
		if w.Away > 0 {
			text += ", not reachable for " + formatDuration(w.Away)
		}
		return v.dropTurn(t.Member, "member.done", text)
	}
	return Step{}
}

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
