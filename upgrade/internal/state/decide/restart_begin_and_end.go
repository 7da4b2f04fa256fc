package decide

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A rolling restart has one turn at a time, and writes only Run.Restart. This file begins and ends it.
//
//	Granted     by the leader, at the admission gate
//	Prepared    by the member, once it has drained and is not the leader
//	Restarting  by the leader, at the pre-restart gate; a refusal revokes the turn
//	Rejoining   by the new process
//	Accepted    by that process, after MinHealthy; the leader then counts the member if it is healthy
//
// A drain is such a turn in which someone else stops the process. drain_steps.go has its differences.

// nextInRestart returns the local member's next step in the rolling restart: first for its own turn, then as the
// coordinator.
func (v *View) nextInRestart() Step {
	restart := v.Run.Restart
	if _, isMember := v.MemberOf(v.Self); !isMember {
		return Step{Wait: slotPoll} // only members take part in a restart
	}

	// A run or a halt of the fleet overtakes the restart, and cancels it. A drain stays if it has a holder: a member
	// that is already permitted to stop.
	if v.restartIsOvertaken() && restart.Wish != tracking.Cancel && v.Holder() == "" {
		return v.CancelRestart("a run, or a halt of the fleet")
	}

	// A member takes its own turn only once its application has started.
	var ownStep Step
	if turn := restartTurnOf(&v.Run, v.Self); turn != nil && !v.Local.Restart.BeforeStart {
		ownStep = v.ownRestart(*turn)
	}
	if ownStep.Do != ActNothing {
		return ownStep
	}

	// The member has nothing to do for a turn of its own, so it coordinates.
	step := v.coordinateRestart()
	step.Wait = Soonest(ownStep.Wait, v.healthPollInterval())
	if v.Rules().changesArriveLate() && v.Leads() && v.Holder() == "" {
		step.Wait = min(step.Wait, 200*time.Millisecond) // a drained member may be waiting
	}
	return step
}

// restartIsOvertaken reports whether something else now takes precedence over the rolling restart: a run, a halt of
// the fleet, or a write that its database has lost.
func (v *View) restartIsOvertaken() bool {
	return v.Run.Status == tracking.Working || v.Run.Fleet.Halted != "" || v.Rewound
}

// Restarting returns a refusal while a rolling restart or a drain is in progress, and nil otherwise.
func (v *View) Restarting() error {
	restart := v.Run.Restart
	if !restart.InProgress() {
		return nil
	}

	refusal := &api.Refusal{Kind: api.Conflict, Reason: reasons.RestartInProgress}
	switch {
	case situation.HeldMember(restart) != "":
		refusal.Member = restart.Turn.Member
		refusal.Message = restart.Turn.Waiting.Message
		refusal.Remedy = restart.Turn.Waiting.Do
	case restart.Drain:
		refusal.Member = situation.DrainedMember(restart)
		refusal.Message = fmt.Sprintf("a drain of %s%s is in progress", refusal.Member, By(restart.By))
		refusal.Remedy = "wait until that member has restarted, or end the drain with cancel"
	default:
		refusal.Message = fmt.Sprintf("a rolling restart%s is in progress (%d of %d done)",
			By(restart.By), restart.Done, restart.Total)
		refusal.Remedy = "wait until it has ended, or cancel it"
	}
	return refusal
}

// BeginRestart returns the run with restart in progress, or a refusal if the record or the membership rule it out.
func (v View) BeginRestart(restart tracking.Restart) (*runstate.Run, error) {
	if situation.RestartsMember(restart.Named, situation.HeldMember(v.Run.Restart)) {
		v = v.WithoutHeldRestart()
	}

	if err := v.checkRestartOptions(&restart); err != nil {
		return nil, err
	}
	if err := v.checkRestartConflicts(); err != nil {
		return nil, err
	}
	if len(restart.Named) > MaxListed {
		return nil, &api.Refusal{
			Kind:    api.Invalid,
			Reason:  reasons.BadRequest,
			Message: fmt.Sprintf("%d members are named, and the limit is %d", len(restart.Named), MaxListed),
			Remedy:  "name fewer, or none to restart all",
		}
	}
	if err := v.requireMembers(restart.Named); err != nil {
		return nil, err
	}

	// Restart the named members, or else all.
	restart.Status = tracking.Working
	restart.Started = v.Now
	restart.Pending = restart.Named
	restart.Total = len(restart.Named)
	if len(restart.Named) == 0 {
		v.fillPending(&restart)
	}

	if err := v.checkRestartOutage(&restart); err != nil {
		return nil, err
	}

	restart.Series = situation.NextSeries(v.Run.Restart, restart.ID)
	if restart.Installed {
		v.Run.Superseded = v.Run.ID // from now on, the installed files decide the version, rather than the last run
	}
	v.Run.Restart = &restart
	return &v.Run, nil
}

// checkRestartOutage returns a refusal if restart may cause an outage, and does not meet the conditions under which an
// upgrade could start.
func (v *View) checkRestartOutage(restart *tracking.Restart) error {
	if !v.Rules().restartRisksOutage(restart) {
		return nil
	}
	return v.Startable(Launch{StartOptions: api.StartOptions{AllowOutage: restart.Rules.AllowOutage}})
}

// checkRestartOptions returns a refusal if the options of restart are invalid, or unsupported in this cluster.
func (v *View) checkRestartOptions(restart *tracking.Restart) error {
	if restart.AllowDowngrade && !restart.Installed {
		return &api.Refusal{
			Kind:    api.Invalid,
			Reason:  reasons.BadRequest,
			Message: "a plain restart cannot downgrade",
			Remedy:  "use --allow-downgrade only with --installed",
		}
	}
	if restart.Stagger < 0 {
		return &api.Refusal{
			Kind:    api.Invalid,
			Reason:  reasons.BadRequest,
			Message: "the stagger is negative",
			Remedy:  "give a duration such as 5m, or none",
		}
	}
	if restart.Installed {
		return v.Rules().checkInstalledRestart()
	}
	return nil
}

// checkRestartConflicts returns a refusal if other work, or the state of the cluster, rules out a rolling restart now.
func (v *View) checkRestartConflicts() error {
	run := &v.Run
	if run.Restart.InProgress() {
		return v.Restarting()
	}
	if run.Status == tracking.Working || run.Status == tracking.Staging || run.GoesBack() {
		return &api.Refusal{
			Kind:    api.Conflict,
			Reason:  reasons.RunInProgress,
			Message: "run " + run.ID + " is in progress",
			Remedy:  "wait until it has ended, or cancel it",
		}
	}
	if run.Fleet.Halted != "" || v.Rewound {
		return &api.Refusal{
			Kind:    api.Conflict,
			Reason:  reasons.CommitsLost,
			Message: "the fleet is halted, because its database has lost commits",
			Remedy:  "check the status, and resume",
		}
	}

	if catchingUp := v.Slots(); len(catchingUp) > 0 {
		return &api.Refusal{
			Kind:    api.Conflict,
			Reason:  reasons.OnTrial,
			Member:  catchingUp[0],
			Message: catchingUp[0] + " is installing the fleet's version",
			Remedy:  "wait until its trial has ended",
		}
	}

	// Of two servers with one ID, one would pass for the new process of the other.
	if duplicates := v.Duplicates(); len(duplicates) > 0 {
		return &api.Refusal{
			Kind:    api.NotReady,
			Reason:  reasons.MemberUnhealthy,
			Member:  duplicates[0],
			Message: "several servers have the ID " + duplicates[0],
			Remedy:  situation.SeparateDuplicates,
		}
	}
	return nil
}

// requireMembers returns a refusal if one of ids is not a member.
func (v *View) requireMembers(ids []string) error {
	for _, id := range ids {
		if _, found := v.MemberOf(id); !found {
			return &api.Refusal{
				Kind:    api.Invalid,
				Reason:  reasons.NoSuchMember,
				Message: fmt.Sprintf("there is no member %.300q", id),
				Remedy:  "the members are: " + NameMembers(memberIDs(v.Members)),
			}
		}
	}
	return nil
}

// fillPending refills restart.Pending, the members that have yet to restart, with those whose IDs sort after the cursor
// restart.After. The list is bounded, to keep the record small.
func (v *View) fillPending(restart *tracking.Restart) {
	unlisted := MemberIDsWhere(v.Members, func(id string) bool { return id > restart.After })
	restart.Total = max(restart.Total, restart.Done+len(restart.Pending)+len(unlisted))

	added := unlisted[:min(len(unlisted), MaxListed-len(restart.Pending))]
	restart.Pending = append(restart.Pending, added...)

	// Advance the cursor. An empty one means that no more members follow.
	if len(added) == len(unlisted) {
		restart.After = ""
	} else if len(added) > 0 {
		restart.After = added[len(added)-1]
	}
}

// editRestart applies edit to a copy of the restart, and returns the step that writes that copy.
func (v View) editRestart(edit func(*tracking.Restart)) Step {
	restart := *v.Run.Restart
	restart.Pending = slices.Clone(restart.Pending)
	if restart.Turn != nil {
		turn := *restart.Turn
		restart.Turn = &turn
	}

	edit(&restart)
	v.Run.Restart = &restart
	return Step{Do: ActRestartSwap, Run: v.Run}
}

// CancelRestart returns the step that cancels the rolling restart or drain. If a member already has permission to
// restart itself, the step only prevents further turns.
func (v View) CancelRestart(by string) Step {
	marked := v.editRestart(func(r *tracking.Restart) {
		r.Wish = tracking.Cancel
		r.CancelledBy = by
	})
	v.Run = marked.Run // the steps below build on that change

	if v.Run.Restart.Drain {
		return v.cancelDrain()
	}
	if Permitted(v.Run.Restart.Turn) {
		return marked
	}
	v.Run.Restart.Turn = nil
	return v.endRestart(reasons.Cancelled, "", "")
}

// ResumeRestart returns the run with a rolling restart or drain that no longer waits for busy members, or that accepts
// its held member. It returns nil if the restart waits for neither.
func (v *View) ResumeRestart() *runstate.Run {
	if situation.HeldMember(v.Run.Restart) != "" {
		run := v.Run
		run.Leaving.Routes = nil // the member then passes the health gate
		return &run
	}
	if !v.restartWaitsForBusy() {
		return nil
	}

	step := v.editRestart(func(r *tracking.Restart) {
		r.Overrides = Union(r.Overrides, []string{api.CheckBusy})
	})
	return &step.Run
}

// Permitted reports whether the leader has permitted the member of t to restart in a rolling restart, so that the turn
// can no longer simply be revoked. t may be nil.
func Permitted(t *tracking.Turn) bool {
	if t == nil {
		return false
	}
	return IsRestarting(*t) || t.State == tracking.Accepted
}

// endRestart returns the step that ends the rolling restart and records its result. An empty reason means success.
func (v *View) endRestart(reason, cause, remedy string) Step {
	step := v.closeRestart(reason, cause, remedy)
	restart := step.Run.Restart
	if restart.Drain {
		return step
	}

	total := humanize.Count(restart.Total, "member", "members")
	restart.Result = fmt.Sprintf("restarted %d of %s", restart.Done-restart.Skipped, total)
	if restart.Skipped > 0 {
		restart.Result += fmt.Sprintf("; %d already ran the installed file", restart.Skipped)
	}

	if reason != notFailed {
		v.explainFailedRestart(restart, cause)
	} else if restart.Done < restart.Total {
		restart.Result += "; the rest have left or were evicted, so restart any that return"
	}
	return step
}

// notFailed is the reason for closeRestart if the restart or drain has not failed.
const notFailed = ""

// closeRestart returns the step that ends the rolling restart or drain with the given result. reason is why it has
// failed, or notFailed.
func (v *View) closeRestart(reason, result, remedy string) Step {
	status := tracking.Failed
	if reason == notFailed {
		status = tracking.Finished
	}

	return v.editRestart(func(restart *tracking.Restart) {
		restart.Status = status
		restart.Ended = v.Now
		restart.Waiting = nil
		restart.Reason = reason
		restart.Result = result
		restart.Do = remedy
	})
}

// explainFailedRestart completes the result of a restart that has ended early for restart.Reason. cause describes the
// failure, and may be "".
func (v *View) explainFailedRestart(restart *tracking.Restart, cause string) {
	if v.mayBlamePackage(restart) {
		turn := restart.Turn
		irreversible := restart.NoWayBack == turn.Digest
		isLocal := turn.Member == v.Self
		restart.Do = situation.PackageAdvice(turn.Member, turn.From, irreversible, isLocal)
	}

	if untouched := v.membersWithoutRestartTurn(restart); len(untouched) > 0 {
		restart.Result += "; not restarted: " + NameMembers(untouched)
	}
	if cause != "" {
		restart.Result = cause + "; " + restart.Result
	}
	if restart.Wish == tracking.Cancel {
		restart.Reason = reasons.Cancelled
		restart.Result = "cancelled" + By(restart.CancelledBy) + "; " + restart.Result
	}
}

// mayBlamePackage reports whether the installed package may be the cause of the early end of restart.
func (v *View) mayBlamePackage(restart *tracking.Restart) bool {
	if !restart.Installed || !Permitted(restart.Turn) {
		return false // no member was about to start the package
	}

	// The member's old process is still running, so it suspects the package only if it has failed to start it.
	if isOldProcess := restart.Turn.OldBoot == v.Boot; isOldProcess {
		return restart.Reason == reasons.RestartFailed
	}
	return true
}

// membersWithoutRestartTurn returns the members that have had no turn in restart.
func (v *View) membersWithoutRestartTurn(restart *tracking.Restart) []string {
	members := slices.DeleteFunc(slices.Clone(restart.Pending), func(id string) bool {
		return restart.Turn != nil && restart.Turn.Member == id
	})

	// Pending is bounded, and omits the members whose IDs sort after restart.After.
	if restart.After != "" {
		unlisted := MemberIDsWhere(v.Members, func(id string) bool { return id > restart.After })
		members = append(members, unlisted...)
	}
	return members
}

// sameWait reports whether a and b, which may be nil, describe the same wait. It ignores messages, because a hook may
// return a different one on every call.
func sameWait(a, b *tracking.Waiting) bool {
	a = cmp.Or(a, &tracking.Waiting{})
	b = cmp.Or(b, &tracking.Waiting{})
	return a.Reason == b.Reason && a.Member == b.Member && slices.Equal(a.Because, b.Because)
}

// A Cut describes work that a restart has aborted.
type Cut struct {
	Text string
	Jobs bool // see tracking.CutWork
}

// NoteRestartCut returns the run with a note about work that the rolling restart id has aborted, or nil if the record
// no longer has that restart.
func (v *View) NoteRestartCut(id string, cut Cut) *runstate.Run {
	if v.Run.Restart == nil || v.Run.Restart.ID != id {
		return nil
	}

	step := v.editRestart(func(r *tracking.Restart) {
		// Run.Add maintains the list of aborted work, so a scratch run does that for the restart.
		scratch := runstate.Run{ID: id, Cut: r.Cut}
		scratch.Add(v.Now, v.Self, LineCut, cut.Text)
		if cut.Jobs {
			scratch.MarkCutJobs()
		}
		r.Cut = scratch.Cut
	})
	return &step.Run
}
