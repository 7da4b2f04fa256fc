package decide

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// The last voter with the old binary stays on it until a leader with the new one has passed a trial. That leader judges
// itself (package successor). This file has the run's steps during that trial, and after its failure.

// leaderCrashLimit is the number of crashes of upgraded leaders, taken together, at which a run fails.
const leaderCrashLimit = 2

// AwaitsLeader reports whether the member of t, the last voter with the old binary, must delay its restart until an
// upgraded member has proved that the new binary works as the leader. The wait counts only if the current coordinator,
// which Run.Takeover identifies, has set or renewed it.
func (v *View) AwaitsLeader(t tracking.Turn) bool {
	return beforeRestart(t) && t.LeaderTrial != 0 && t.LeaderTrial == v.Run.Takeover
}

// beginLeaderTrial marks the newly granted turn of member in r, if member is the last voter, so that it keeps its old
// binary until the new one has passed a trial as the leader.
func (v *View) beginLeaderTrial(r *tracking.Run, member string) {
	switch {
	case v.Fleet || !AnalyzesCanaries(&v.Run) || !v.isLastVoter(member):
	case v.Supports(member, FeatureWatch):
		r.Turn(member).LeaderTrial = v.Run.Takeover
	default:
		why := "the last voter " + member + " has an earlier version of the library"
		r.Add(v.Now, member, LineWarning, noLeaderTrial(v.RunVersion(), why))
	}
}

// isLastVoter reports whether member is the only one of two or more voters that is not upgraded yet. It then keeps the
// old binary while the new one is tested as the leader, so the others must support that test (FeatureWatch).
func (v *View) isLastVoter(member string) bool {
	if m, _ := v.MemberOf(member); !m.Voter {
		return false
	}
	voters := 0
	for _, m := range v.Participants() {
		switch id := string(m.ID); {
		case !m.Voter || v.failure(id) != nil:
		case id != member && !(v.Supports(id, FeatureWatch) && v.Finished(id)):
			return false
		default:
			voters++
		}
	}
	return voters >= 2
}

// noLeaderTrial returns the message that version is not tested as the leader, for the reason why.
func noLeaderTrial(version, why string) string {
	return version + " has no trial as the leader, because " + why
}

// leaderTrialAhead reports whether the run has yet to test the new binary in the leader's role, which adds to the
// estimate of the remaining time.
func (v *View) leaderTrialAhead() bool {
	leader := v.leader()
	return slices.ContainsFunc(v.Run.Turns, v.AwaitsLeader) ||
		AnalyzesCanaries(&v.Run) && !v.Fleet && !v.HasNoSecondVoter() && v.Supports(leader, FeatureWatch) && !v.Finished(leader)
}

// carryLeaderTrial keeps the last voter waiting for the test of the new binary as the leader when the coordinator
// changes. It stamps the waiting turn in r with the new coordinator's number (Takeover). Older library versions omit
// this, so the wait lapses under a leader that would never end it.
func (v *View) carryLeaderTrial(r *tracking.Run) {
	for i, t := range r.Turns {
		if v.AwaitsLeader(t) {
			r.Turns[i].LeaderTrial, r.Turns[i].To = r.Takeover, ""
		}
	}
}

// judgeLeader returns the coordinator's step for the turn t, which waits until the new leader has passed its trial. The
// step ends the trial, skips it, or records the wait. ok is false if the turn should be handled as usual. A degraded
// leader passes only once its alarm has paused the run (Held).
func (v *View) judgeLeader(t tracking.Turn) (s Step, ok bool) {
	own, alarm := v.Local.LeaderTrial, v.Run.Analyzed()
	switch barred := v.rollbackBlocker(); {
	case v.Run.Wish == tracking.Cancel:
		return Step{}, false
	case barred != "":
		return v.skipLeaderTrial(t, "a rollback is not possible on "+barred), true
	case t.Member == v.Self, t.State != tracking.Prepared:
		return Step{}, false
	case !v.Finished(v.Self):
		return v.skipLeaderTrial(t, v.Self+" is the leader, and was not upgraded"), true
	case own == nil:
	case own.Verdict == tracking.VerdictPassed, own.Verdict == tracking.VerdictNotJudged,
		own.Verdict == tracking.VerdictDegraded && alarm.Held:
		return v.endLeaderTrial(t, v.Self, "leader.accepted", "accepted as the leader; "+own.Version+" "+own.Text), true
	}
	return v.recordWait(&tracking.Waiting{
		Gate: GatePreRestart, Reason: reasons.LeaderOnTrial, Member: t.Member,
		Message: fmt.Sprintf("%s stays on %s while %s is on trial as the leader", t.Member, t.From, v.Self),
		Do:      "nothing",
	}), true
}

// endLeaderTrial lets the turn t continue after the leader's trial, with its timeout reset, and adds a transcript line
// about member.
func (v *View) endLeaderTrial(t tracking.Turn, member, typ, text string) Step {
	r := v.Draft()
	next := r.Turn(t.Member)
	next.LeaderTrial, next.Waiting = 0, nil
	if next.Budget > 0 {
		next.Budget = r.Rules.MemberTimeout
	}
	r.Add(v.Now, member, typ, text)
	return writeRun(r)
}

// skipLeaderTrial lets the last voter continue its turn t without waiting for the new binary to be tested as the
// leader, and adds a warning with the reason why.
func (v *View) skipLeaderTrial(t tracking.Turn, why string) Step {
	return v.endLeaderTrial(t, t.Member, LineWarning, noLeaderTrial(v.RunVersion(), why))
}

// rollbackBlocker names a member whose new binary may not be rolled back, and the reason; "" if there is none.
func (v *View) rollbackBlocker() string {
	for _, m := range v.Participants() {
		if why := v.standing(string(m.ID)).NoRollback; why != "" {
			return string(m.ID) + ": " + why
		}
	}
	return ""
}

// leaderFailure returns the failure of the new binary as the leader; nil if it has not failed. It has failed if a
// member reports that, or if upgraded leaders have crashed leaderCrashLimit times in total during this run.
func (v *View) leaderFailure() *tracking.Failure {
	if v.Fleet {
		return nil
	}
	var crashed []string
	crashes := 0
	for _, m := range v.Participants() {
		id := string(m.ID)
		switch s := v.standing(id); {
		case s.Run != v.Run.ID:
		case s.LeaderFailure != "":
			return &tracking.Failure{Member: id, Reason: reasons.LeaderFailed,
				Text: fmt.Sprintf("did not work as the leader: %s %s", v.RunVersion(), s.LeaderFailure)}
		case s.LeaderCrashes > 0:
			crashed, crashes = append(crashed, id), crashes+s.LeaderCrashes
		}
	}
	if crashes < leaderCrashLimit {
		return nil
	}
	return &tracking.Failure{Member: crashed[0], Reason: reasons.LeaderFailed,
		Text: fmt.Sprintf("did not work as the leader: %s crashed %d times, on %s",
			v.RunVersion(), crashes, list(crashed, " and "))}
}

// leaderHasFailed reports whether the run has recorded that the new binary failed as the leader.
func (v *View) leaderHasFailed() bool { return v.failedLeader() != "" }

// failedLeader returns the member on which the new binary failed as the leader, or "" if the run has recorded none.
func (v *View) failedLeader() string {
	i := slices.IndexFunc(v.Run.Turns, func(t tracking.Turn) bool { return t.Reason == reasons.LeaderFailed })
	if i < 0 {
		return ""
	}
	return v.Run.Turns[i].Member
}

// undoFailedLeader queues a rollback of all members in r, and stores the evidence, if r is about to fail because the
// new binary failed as the leader. It returns a clause for the final message, or "" if that is not the cause.
func (v *View) undoFailedLeader(r *tracking.Run) string {
	leader := v.failedLeader()
	if leader == "" || r.Wish == tracking.Cancel {
		return ""
	}
	if a := v.analysisOf(leader); a != nil && a.Verdict == tracking.VerdictFailed {
		r.Analysis = r.Analyzed()
		r.Analysis.Evidence = withoutSeries(a)
	}
	to := v.versionBeforeRun()
	if barred := v.rollbackBlocker(); barred != "" || to == "" {
		return "; it is not rolled back: " + cmp.Or(barred, "no earlier version ran on all members")
	}
	rules := r.Rules
	rules.PauseAfter, rules.BakeTime = 0, 0
	r.Back = tracking.Back{
		Of: r.ID, Run: LeaderRollback(r.ID), To: to, Plan: r.Plan, Rules: rules, Forgotten: r.Forgotten,
		Overrides: r.Overrides, By: fmt.Sprintf("%s (%s failed as the leader on %s)", ByAnalysis, v.RunVersion(), leader),
	}
	return "; all members roll back to " + to
}

// LeaderRollback returns the ID of the rollback that follows if a leader fails in the run with that ID. The ID is a
// hash rather than random, so that every member can compute it and recognize that rollback.
func LeaderRollback(run string) string {
	sum := sha256.Sum256([]byte(run))
	return RunID([8]byte(sum[:]))
}

// RunID converts random bytes to a run ID that is easy to read aloud: eight digits and letters, without look-alikes.
func RunID(random [8]byte) string {
	const letters = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
	for i, b := range random {
		random[i] = letters[int(b)%len(letters)]
	}
	return string(random[:])
}

// A LeaderPlan holds the facts, other than the membership, that determine whether an upgrade has a leader's trial.
type LeaderPlan struct {
	To         string // the new version
	Fixed      bool   // leadership cannot be transferred
	Skipped    bool   // canary analysis is skipped
	Earlier    bool   // the new binary lacks FeatureWatch
	NoRollback bool   // StartLimit turns automatic rollback off
}

// Describe returns the sentence for an upgrade plan that states whether the new version is tested as the leader before
// the last voter is upgraded, and if not, why.
func (p LeaderPlan) Describe(v *View) string {
	leader, why := v.leader(), ""
	switch {
	case p.Skipped:
		why = "canary analysis is skipped"
	case p.Fixed:
		why = "leadership cannot be transferred"
	case p.NoRollback:
		why = "the server's start limit turns automatic rollback off"
	case p.Earlier:
		why = "it has an earlier version of the library"
	case leader == "":
		return "no leader is known, so it is not known whether " + p.To + " has a trial as the leader"
	case leader != v.Self && !v.Supports(leader, FeatureWatch):
		why = "the leader " + leader + " has an earlier version of the library"
	default:
		return "the last voter is upgraded only after " + p.To + " has passed a trial as the leader"
	}
	return noLeaderTrial(p.To, why)
}
