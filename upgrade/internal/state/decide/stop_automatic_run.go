package decide

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// An automatic upgrade may wait for an hour, and the conditions that permitted it can change meanwhile. Package
// autoupdate then raises an objection. The run is cancelled or paused in the ordinary way.

// Automatic reports whether an upgrade that the update policy started is in progress, and not cancelled.
func (v *View) Automatic() bool {
	run := &v.Run
	inProgress := run.Status == tracking.Working && run.Wish != tracking.Cancel
	return inProgress && run.Kind != tracking.KindRollback && run.By == ByPolicy
}

// Permits reports whether the step s grants a member its turn, or permits its restart. An automatic upgrade confirms
// that it is still wanted before it takes such a step.
func (v *View) Permits(s Step) bool {
	for _, turn := range s.Run.Turns {
		before := v.Run.Turn(turn.Member)
		if before == nil {
			return true // the step grants this turn
		}
		if turn.State == tracking.Restarting && before.State != tracking.Restarting {
			return true
		}
	}
	return false
}

// Overruled reports whether this automatic upgrade was already paused once for reason, such as a withdrawn release. It
// is not paused for that reason again, so that an operator can overrule the pause by resuming.
func (v *View) Overruled(reason string) bool {
	return slices.Contains(v.Run.Objections, v.Run.ID+" "+reason)
}

// WithoutObjection returns a copy of Run.Objections, the reasons for which automatic updates have paused the run,
// without the given reason. The run can then be paused for that reason again.
func (v *View) WithoutObjection(reason string) []string {
	objection := v.Run.ID + " " + reason
	return slices.DeleteFunc(slices.Clone(v.Run.Objections), func(other string) bool { return other == objection })
}

// Object stops an automatic upgrade that is no longer wanted for the reason why, such as a withdrawn release. It
// returns the changed run, or nil if the run continues. It needs the reports of all members.
//
// A run that has changed no member is cancelled. Any other is paused, and the turns that have no permission to restart
// are revoked. A run continues if no restart is left, or if NoWayBack has made the release necessary.
func (v *View) Object(why tracking.Waiting) *runstate.Run {
	if !v.Automatic() || v.Overruled(why.Reason) {
		return nil
	}
	if v.migrated() {
		return nil // the remaining members need the release too
	}
	if !slices.ContainsFunc(v.Participants(), v.awaitsRestart) {
		return nil // nothing is left to prevent
	}

	run := v.Draft()
	permittedToRestart := slices.DeleteFunc(slices.Clone(run.Turns), beforeRestart)

	// A run that has changed no member is cancelled. A failed member counts as changed, and so does a deferred one,
	// which canary analysis has rolled back.
	anyFailed := len(v.CurrentWave().Failed) > 0 || len(run.Analyzed().Deferred) > 0
	untouched := len(permittedToRestart) == 0 && !anyFailed && v.CountUpgraded(v.Members) == 0
	if untouched {
		v.cancelForObjection(&run, why)
		return &run
	}

	// Revoke the turns that have no permission to restart.
	for _, turn := range run.Turns {
		if beforeRestart(turn) {
			run.Add(v.Now, turn.Member, "member.revoked", "turn revoked: the run is paused")
		}
	}
	run.Turns = permittedToRestart

	v.pauseForObjection(&run, why)
	return &run
}

// cancelForObjection cancels run, an automatic upgrade that has changed no member, in the name of the update policy.
func (v *View) cancelForObjection(run *runstate.Run, why tracking.Waiting) {
	run.Wish = tracking.Cancel
	run.CancelledBy = ByPolicy
	run.SetNote(runstate.RunNote{Of: run.ID, By: ByPolicy, Cancel: true, Note: tracking.Note{Reason: why.Message}})
	run.Add(v.Now, "", "run.cancelling", "cancelling"+By(ByPolicy)+", before any member is changed: "+why.Message)
}

// pauseForObjection pauses the draft run on behalf of the update policy, and records why as an objection.
func (v *View) pauseForObjection(run *runstate.Run, why tracking.Waiting) {
	pausedForAlarm := v.PausedForAlarm()
	if pausedForAlarm {
		run.Analysis.Held = false // a later resume must not count as overruling the alarm
	}

	// The policy becomes the author of a new pause. It also takes over an alarm's pause, which must outlast the alarm.
	if run.Wish != tracking.Pause || pausedForAlarm {
		run.Wish = tracking.Pause
		run.PausedBy = ByPolicy
		run.PausedAt = v.Now
	}

	run.Objections = append(slices.Clone(run.Objections), run.ID+" "+why.Reason)
	run.Add(v.Now, "", "run.paused", "paused"+By(ByPolicy)+": "+why.Message)
}

// beforeRestart reports whether the member of t has no permission to restart yet.
func beforeRestart(t tracking.Turn) bool {
	return t.State == tracking.Granted || t.State == tracking.Claimed || t.State == tracking.Prepared
}

// awaitsRestart reports whether the run has yet to permit the restart of m.
func (v *View) awaitsRestart(m cluster.Member) bool {
	id := string(m.ID)
	if turn := v.Run.Turn(id); turn != nil {
		return beforeRestart(*turn)
	}
	if v.Rules().SkipsMembers() && !m.Healthy {
		return false // a fleet skips it
	}
	return !v.Finished(id) && v.ToleratedFailure(id) == nil
}

// migrated reports whether the release of the run has declared an irreversible data migration (NoWayBack). Outside a
// fleet it needs the reports.
func (v *View) migrated() bool {
	if v.TooOldForData(v.Run.From) {
		return true
	}

	release := v.RunVersion()
	return v.anyMember(func(id string) bool {
		return v.Irreversible(id) && v.RunningVersion(id) == release
	})
}

// resumeMigrated resumes a run that the update policy has paused, if the release has since made an irreversible
// migration, because the remaining members then need it too. Otherwise it returns the zero Step.
func (v *View) resumeMigrated() Step {
	pausedByPolicy := v.Run.Wish == tracking.Pause && v.Run.PausedBy == ByPolicy
	if !pausedByPolicy || !v.migrated() {
		return Step{}
	}

	run := v.Draft()
	run.Wish = tracking.Go
	run.PausedBy = ""
	run.PausedAt = time.Time{}
	run.Add(v.Now, "", "run.resumed", "resumed"+By(ByPolicy)+": "+v.RunVersion()+" has called NoWayBack")
	return writeRun(run)
}
