package decide

import (
	"cmp"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// PhaseOf returns the phase that refines the status of r, such as "paused" or "cancelling".
func PhaseOf(r *tracking.Run) string {
	switch {
	case r.Wish == tracking.Cancel && (r.Status == tracking.Working || r.Status == tracking.Failed), r.GoesBack():
		return "cancelling"
	case r.Wish == tracking.Pause && r.Status == tracking.Working:
		return "paused"
	case slices.ContainsFunc(r.Turns, func(t tracking.Turn) bool { return t.To != "" }):
		return "handing-off"
	case r.Status == tracking.Staging && r.Phase == "":
		return "replicating"
	}
	return r.Phase
}

// Paused returns who paused r and when, or nil if r is not paused.
func Paused(r *tracking.Run) *api.StatusPaused {
	if r.Wish != tracking.Pause || r.Status != tracking.Working {
		return nil
	}
	return &api.StatusPaused{By: r.PausedBy, Since: r.PausedAt}
}

// StatusRun returns the section of the status that describes the run.
func (v *View) StatusRun() *api.StatusRun {
	r := v.Run
	s := &api.StatusRun{
		ID: r.ID, Kind: r.Kind, Plan: r.Plan, From: r.From, To: v.RunVersion(),
		Archive: r.Archive.Digest, ArchiveSize: r.Archive.Size, SignedBy: append([]string{}, r.Archive.SignedBy...),
		Unsigned: r.Archive.Unsigned, Expires: someTime(r.Archive.Expires), Overrides: append([]string{}, r.Overrides...), StartedBy: r.By,
		AllowOutage: r.Rules.AllowOutage, Forgotten: append([]string{}, r.Forgotten...), RetryOf: NilIfEmpty(r.RetryOf),
		RollbackOf: NilIfEmpty(r.RollbackOf), Note: r.Note(), RestoreData: r.Rules.RestoreData, Cut: r.CutWork(),
		StartedAt: someTime(r.Started), FinishedAt: someTime(r.Ended),
		Reason: NilIfEmpty(r.Reason), FailedMember: NilIfEmpty(r.FailedMember), BackTo: NilIfEmpty(v.PossibleRollback().To),
		NoRollback: RollbackBar(&r),
	}
	if v.Committed() {
		s.CommittedAt = someTime(r.Committed)
		s.CommittedBy = r.CommittedBy
	}
	if r.GoesBack() {
		s.GoesBack = &api.StatusBack{Run: r.Back.Run, To: r.Back.To, By: r.Back.By}
	}
	switch {
	case r.Reason == reasons.Cancelled:
		s.Result = NilIfEmpty("cancelled")
	case finished(&r):
		s.Result = NilIfEmpty("finished")
	case r.Status == tracking.Failed, r.Reason != "":
		s.Result, s.FailedCheck, s.Message = NilIfEmpty("failed"), NilIfEmpty(v.failedCheck(r.FailedMember)), r.LastState
		s.FailedNextUpgrade = slices.Contains(v.Reports[r.FailedMember].FailedNextUpgrade, r.Archive.Version)
	}
	return s
}

// StatusMember returns the status of m: its version, health and progress in the run.
func (v *View) StatusMember(m cluster.Member) api.StatusMember {
	id := string(m.ID)
	r := v.Run
	rep := v.Reports[id]
	s := api.StatusMember{
		ID: id, URL: m.Addr, Role: roleOf(m, len(v.Members)), Healthy: m.Healthy,
		Version: rep.Version, Program: rep.Program, Boot: rep.Boot, State: string(tracking.Pending),
		Previous: NilIfEmpty(rep.Previous), Revoked: rep.Revoked, Holds: v.Holds(rep), Expected: v.Drift(id),
		OnTrial: v.OnTrial(id) && r.Turn(id) == nil, Behind: rep.Presence.Behind, Zone: rep.Zone, ProgramPath: rep.ProgramPath,
	}
	s.Turn, s.NotServing, s.NoWayBack = v.statusTurn(id), v.notServing(m), v.irreversible(id)
	if v.Fleet && s.Behind == "" && s.Expected != "" && v.lacksTarget(id) { // it has not tried to catch up yet
		s.Behind = rep.Checked.Text
	}
	if UnderWay(&r) { // at other times reports are not written
		s.Damaged = v.standing(id).Damaged
		if n := crashesIn(v.Reports[id]); n > 0 {
			s.Observation = &api.StatusBake{Version: v.runningVersion(id), Crashes: n}
		}
	}
	if v.Fleet && s.Role == "voter" {
		s.Role = "member"
	}
	if id == v.Self {
		s.Version = v.Local.Version
		s.Program = v.Local.Digest
		s.Boot = v.Boot
		s.Zone = v.Local.Zone
	}
	w := cmp.Or(v.waitOf(id), r.Waiting)
	if w != nil && !m.Healthy && slices.Contains(w.Because, id) {
		s.Ill = someTime(w.Since)
	}
	switch t, last := r.Turn(id), v.TurnResult(id); {
	case t != nil:
		s.State, s.Since, s.Attempt = string(t.State), someTime(t.Since), t.Attempt
		s.Reason, s.Message = NilIfEmpty(t.Reason), NilIfEmpty(t.Text)
		s.NewBoot = t.OldBoot != "" && s.Boot != t.OldBoot
		s.Until, s.PutBackAt = someTime(v.turnDeadline(*t)), someTime(v.autoRollbackAt(*t))
		if t.State == tracking.Accepted {
			s.State = string(tracking.Rejoining)
		}
	case r.Status == tracking.Failed && r.FailedMember == id:
		s.State, s.Reason, s.Message = string(tracking.TurnFailed), NilIfEmpty(r.Reason), NilIfEmpty(r.LastState)
	case v.failure(id) != nil:
		f := v.failure(id)
		s.State, s.Reason, s.Message = string(tracking.TurnFailed), NilIfEmpty(f.Reason), NilIfEmpty(f.Text)
	case last != nil:
		s.State, s.Attempt, s.Reason, s.Message = string(last.State), last.Attempt, NilIfEmpty(last.Reason), NilIfEmpty(last.Text)
		s.Took, s.Away, s.NewBoot = last.Took.Seconds(), last.Away.Seconds(), true
		return s
	case slices.Contains(r.Forgotten, id):
		s.State, s.Reason, s.Message = string(tracking.Skipped), NilIfEmpty(reasons.Forgotten),
			NilIfEmpty("declared permanently removed by an operator")
		if m.Healthy {
			s.Message = NilIfEmpty("excluded by an operator")
		}
	case v.atTarget(id, s.Program):
		s.State = string(tracking.Skipped)
	case v.Fleet && r.Status == tracking.Finished: // the member was skipped, or joined later
		s.State = string(tracking.Skipped)
	case rep.Lacks != nil && rep.Lacks.Run == r.ID:
		s.Reason, s.Message = NilIfEmpty(rep.Lacks.Reason), NilIfEmpty(rep.Lacks.Text)
	case v.FetchesByWave() && !s.Holds && (r.Status == tracking.Staging || r.Status == tracking.Staged):
		s.Reason, s.Message = NilIfEmpty(v.pendingReason(m)), NilIfEmpty("fetches it during the upgrade")
	case r.Status == tracking.Staged || r.Status == tracking.Working:
		s.Reason = NilIfEmpty(v.pendingReason(m))
	}
	if busy := v.busyWait(id); busy != nil {
		s.Reason, s.Message, s.Until = NilIfEmpty(busy.Reason), NilIfEmpty(rep.Busy.Reason), someTime(busy.Until)
	}
	if w != nil && w.Member == id && s.Reason == nil {
		s.Reason, s.Message = NilIfEmpty(w.Reason), NilIfEmpty(w.Message)
	}
	return s
}

// atTarget reports whether member id, whose binary has the given digest, needed no turn because it already ran the
// target.
func (v *View) atTarget(id, digest string) bool {
	if v.Run.Phase == PhaseUntouched {
		return true // such a rollback runs no checks
	}
	c := v.checkResult(id)
	if c == nil || c.Target == "" || c.Target != digest {
		return false
	}
	return v.Run.Status == tracking.Working || v.Run.Status == tracking.Finished || v.Run.Status == tracking.Failed
}

// Waiting returns what the run is waiting for, with the earliest deadline that applies, or nil if it is not waiting.
func (v *View) Waiting() *tracking.Waiting {
	w := cmp.Or(v.halted(), v.Run.WaitsFor())
	if w == nil {
		return nil
	}
	t := v.Run.Turn(w.Member)
	if t == nil {
		return w
	}
	shown := *w
	if left, ok := v.lostMemberTimeLeft(*t); ok {
		shown.Until = v.Now.Add(left)
		shown.Owner = "when the rollback stops waiting for " + t.Member
		return &shown
	}
	back := v.autoRollbackAt(*t)
	if back.IsZero() || !w.Until.IsZero() && !back.Before(w.Until) {
		return w
	}
	shown.Until = back
	shown.Owner = rollbackDeadlineText(t.From)
	return &shown
}

// rollbackDeadlineText describes what happens at the deadline of a trial. from is the previous version, or "" if that
// is unknown.
func rollbackDeadlineText(from string) string {
	return "when " + cmp.Or(from, "the previous version") + " is restored, unless the new version is healthy"
}

// autoRollbackAt returns when the member of t rolls back automatically unless its new binary is healthy. It returns the
// zero time if the deadline is unknown or has passed, or no rollback is possible.
func (v *View) autoRollbackAt(t tracking.Turn) time.Time {
	leaves := t.State == tracking.Prepared && t.Asked != "" && v.Standalone() // no other member can report the restart
	if !leaves && !isRestarting(t) || v.stopping(t) {
		return time.Time{}
	}
	rollbackForbidden := v.tooOld(t.From) || v.irreversible(t.Member) && v.runningVersion(t.Member) != t.From
	if rollbackForbidden {
		return time.Time{}
	}
	if at := v.trialDeadline(t); at.After(v.Now) {
		return at
	}
	return time.Time{}
}

// turnDeadline returns the next deadline of t for the status: its timeout, or the automatic rollback if that comes
// first.
func (v *View) turnDeadline(t tracking.Turn) time.Time {
	if left, ok := v.lostMemberTimeLeft(t); ok {
		return v.Now.Add(left)
	}
	end := v.turnEnds(t)
	if back := v.autoRollbackAt(t); !back.IsZero() && back.Before(end) {
		return back
	}
	return end
}

// turnEnds returns when the turn t times out. Only the coordinator, which runs the timer, knows exactly. Other members
// compute it from the start of the turn, bounded by the recorded budget. That is off by about a minute at most if the
// record was unreachable for a while.
func (v *View) turnEnds(t tracking.Turn) time.Time {
	late := v.Now.Add(t.Budget)
	if v.Leads() || t.Began.IsZero() {
		return late.Add(-v.Local.Spent[t.Member])
	}
	due := t.Began.Add(v.Plan.Rules.MemberTimeout)
	if due.After(late) {
		return late
	}
	if early := late.Add(-budgetRewrite - time.Second); due.Before(early) {
		return early
	}
	return due
}

// pendingReason returns the reason code for why m has no turn yet, or "" if there is no particular reason.
func (v *View) pendingReason(m cluster.Member) (reason string) {
	switch r := v.Run; {
	case r.Wish == tracking.Cancel:
		return reasons.CancelPending
	case m.Leader && !v.Standalone():
		return reasons.LeaderGoesLast
	case r.Status == tracking.Working && r.Wish == tracking.Pause:
		return reasons.Paused
	case r.Status == tracking.Working && len(r.Turns) > 0:
		return reasons.OtherInFlight
	}
	return ""
}

// describeState returns the state of a turn as a phrase for messages, as in "m1 is preparing".
func describeState(state tracking.State) string {
	switch state {
	case tracking.Granted:
		return "about to begin its turn"
	case tracking.Claimed:
		return "preparing"
	}
	return string(state)
}

// roleOf returns the role of m for the status. of is the number of members in the cluster.
func roleOf(m cluster.Member, of int) string {
	switch {
	case of == 1:
		return "single"
	case m.Leader:
		return "leader"
	case m.Voter:
		return "voter"
	}
	return "non-voter"
}

// Actions returns the commands that an operator can use in the state of r. kept means that a commit would delete a
// binary, and moves that a new rollback would change a member.
func Actions(r *tracking.Run, kept, moves bool) []string {
	if r.Wish == tracking.Cancel && r.Status != tracking.None || r.GoesBack() {
		return []string{}
	}
	back := r.Kind == tracking.KindRollback
	all := []string{}
	add := func(ok bool, verbs ...string) {
		if ok {
			all = append(all, verbs...)
		}
	}
	add(r.Fleet.Halted != "" && r.Wish != tracking.Pause, "resume")
	switch r.Status {
	case tracking.None:
		add(true, "stage")
		add(moves, "rollback")
		add(kept, "commit")
		return all
	case tracking.Staged:
		add(true, "start")
		add(moves, "rollback")
	case tracking.Working:
		add(r.Wish == tracking.Pause, "resume")
		add(r.Wish != tracking.Pause, "pause")
	case tracking.Failed:
		add(r.Reason != reasons.RecordRestored, "retry")
		add(moves, "rollback")
	case tracking.Finished:
		asBefore := back && !r.Ended.IsZero() && noTurnGranted(r) // the rollback had nothing left to undo
		add(moves, "rollback")
		add(kept && !asBefore, "commit")
	}
	add(true, "unstage")
	return all
}

// NilIfEmpty returns a pointer to s, or nil if s is empty.
func NilIfEmpty(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// someTime returns a pointer to t, or nil if t is zero.
func someTime(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// RestartedWithWrongBinary reports whether the report r shows that the member of t has restarted with the wrong binary,
// in a process that the turn does not know. The coordinator then waits briefly for the member to report the cause, such
// as a local rollback.
func (v *View) RestartedWithWrongBinary(t tracking.Turn, r tracking.Report) bool {
	left := t.State == tracking.Restarting || t.State == tracking.Rejoining || t.State == tracking.TurnFailed
	return left && r.Boot != "" && r.Boot != t.OldBoot && r.Boot != t.NewBoot && r.Program != t.Digest
}
