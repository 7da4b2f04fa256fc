package decide

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

// An automatic upgrade may wait for an hour, and the conditions that permitted it can change meanwhile. Package
// autoupdate then raises an objection. The run is cancelled or paused in the ordinary way, so that leaders with older
// library versions obey.

// Automatic reports whether an upgrade that the update policy started is in progress, and not cancelled.
func (v *View) Automatic() bool {
	r := v.Run
	return r.Status == tracking.Working && r.Kind != tracking.KindRollback && r.By == ByPolicy && r.Wish != tracking.Cancel
}

// Permits reports whether the step s grants a member its turn, or permits its restart. An automatic upgrade confirms
// that it is still wanted before it takes such a step.
func (v *View) Permits(s Step) bool {
	return slices.ContainsFunc(s.Run.Turns, func(t tracking.Turn) bool {
		was := v.Run.Turn(t.Member)
		return was == nil || t.State == tracking.Restarting && was.State != t.State
	})
}

// Overruled reports whether this automatic upgrade was already paused once for reason, such as a withdrawn release. It
// is not paused for that reason again, so that an operator can overrule the pause by resuming.
func (v *View) Overruled(reason string) bool {
	return slices.Contains(v.Run.Objections, v.Run.ID+" "+reason)
}

// WithoutObjection returns a copy of Run.Objections, the reasons for which automatic updates have paused the run,
// without the given reason. The run can then be paused for that reason again.
func (v *View) WithoutObjection(reason string) []string {
	return slices.DeleteFunc(slices.Clone(v.Run.Objections), func(o string) bool { return o == v.Run.ID+" "+reason })
}

// Object stops an automatic upgrade that is no longer wanted for the reason why, such as a withdrawn release. It
// returns the changed run, or nil if the run continues. It needs the reports of all members.
//
// A run that has changed no member is cancelled. Any other is paused, and the turns that have no permission to restart
// are revoked. A run continues if no restart is left, or if NoWayBack has made the release necessary.
func (v *View) Object(why tracking.Waiting) *tracking.Run {
	if !v.Automatic() || v.Overruled(why.Reason) || v.migrated() ||
		!slices.ContainsFunc(v.Participants(), v.awaitsRestart) {
		return nil
	}
	r := v.Draft()
	begun := slices.DeleteFunc(slices.Clone(r.Turns), beforeRestart)
	if len(begun) == 0 && v.countUpgraded(v.Members) == 0 && len(v.wave().Failed)+len(r.Analyzed().Deferred) == 0 {
		r.Wish = tracking.Cancel
		r.CancelledBy = ByPolicy
		r.SetNote(tracking.RunNote{Of: r.ID, By: ByPolicy, Cancel: true, Note: tracking.Note{Reason: why.Message}})
		r.Add(v.Now, "", "run.cancelling", "cancelling"+By(ByPolicy)+", before any member is changed: "+why.Message)
		return &r
	}
	for _, t := range r.Turns {
		if beforeRestart(t) {
			r.Add(v.Now, t.Member, "member.revoked", "turn revoked: the run is paused")
		}
	}
	if v.pausedForAlarm() { // this pause outlasts the alarm, and its end overrules nothing
		r.Analysis.Held = false
	}
	if r.Wish != tracking.Pause || v.pausedForAlarm() {
		r.Wish = tracking.Pause
		r.PausedBy = ByPolicy
		r.PausedAt = v.Now
	}
	r.Turns, r.Objections = begun, append(slices.Clone(r.Objections), r.ID+" "+why.Reason)
	r.Add(v.Now, "", "run.paused", "paused"+By(ByPolicy)+": "+why.Message)
	return &r
}

// beforeRestart reports whether the member of t has no permission to restart yet.
func beforeRestart(t tracking.Turn) bool {
	return t.State == tracking.Granted || t.State == tracking.Claimed || t.State == tracking.Prepared
}

// awaitsRestart reports whether the run has yet to permit the restart of m.
func (v *View) awaitsRestart(m cluster.Member) bool {
	if t := v.Run.Turn(string(m.ID)); t != nil {
		return beforeRestart(*t)
	}
	return !v.Finished(string(m.ID)) && v.failure(string(m.ID)) == nil && (m.Healthy || !v.Fleet)
}

// migrated reports whether the release of the run has declared an irreversible data migration (NoWayBack). Outside a
// fleet it needs the reports.
func (v *View) migrated() bool {
	release := v.RunVersion()
	return v.tooOld(v.Run.From) ||
		v.anyMember(func(id string) bool { return v.irreversible(id) && v.runningVersion(id) == release })
}

// resumeMigrated resumes a run that the update policy has paused, if the release has since made an irreversible
// migration, because the remaining members then need it too. Otherwise it returns the zero Step.
func (v *View) resumeMigrated() Step {
	if v.Run.Wish != tracking.Pause || v.Run.PausedBy != ByPolicy || !v.migrated() {
		return Step{}
	}
	r := v.Draft()
	r.Wish = tracking.Go
	r.PausedBy = ""
	r.PausedAt = time.Time{}
	r.Add(v.Now, "", "run.resumed", "resumed"+By(ByPolicy)+": "+v.RunVersion()+" has called NoWayBack")
	return writeRun(r)
}
