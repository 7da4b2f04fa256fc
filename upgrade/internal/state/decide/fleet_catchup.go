package decide

import (
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// A fleet member that is behind the target version catches up between runs. It first takes a slot in
// Run.Fleet.CatchingUp, so that all permissions stay in one value. If a run begins meanwhile, the member releases its
// slot unless it has restarted. The slots form a queue: each holder applies the limits of the run that set the target,
// and counts the holders before it as down.
//
// An outdated member needs no slot, because it is out of service anyway. It also catches up during an upgrade, and
// withholds its checks meanwhile, so that it gets no turn.

// MaxCatchingUp is how many serving members of a fleet catch up at a time.
const MaxCatchingUp = 3

// slotPoll is how often a member that waits to catch up checks the health of the others.
const slotPoll = 2 * time.Second

// CatchUpKind returns the kind of run that brings the local member to its fleet's target version: an upgrade if it runs
// an older version, or a rollback if it runs a release that was rolled back. Otherwise it returns "".
func (v *View) CatchUpKind() (kind string) {
	f := v.Run.Fleet
	own := v.Local.Version
	switch to := f.Target.Version; {
	case to == "" || to == own || v.isRejected(to) || v.tooOld(to):
		return ""
	case own == f.Undone:
		return tracking.KindRollback
	case v.precedes(own, to):
		return tracking.KindUpgrade
	case v.unfinished(own) && v.Local.Previous != "" && v.retraction(own) == nil: // an operator has installed it again
	case v.rejectedOnRecord(own):
		return tracking.KindRollback
	}
	return ""
}

// targetTerms returns the rules of the run that set the fleet's target. They are zero if an older library version
// finished that run. Members that install the target version later, outside any run, obey the same rules.
func (v *View) targetTerms() tracking.Terms {
	if f := v.Run.Fleet; f.Terms.Of == f.SetBy {
		return f.Terms
	}
	return tracking.Terms{}
}

// SharedBake returns the ID of the run that set the fleet's target version, the length of its bake time (the monitoring
// period after an upgrade), and how much of that remains. A member that installed the version late is monitored for the
// remainder. All are zero if there is no bake time, or the local member does not run the target.
func (v *View) SharedBake() (run string, length, left time.Duration) {
	t := v.targetTerms()
	if t.BakeEnds.IsZero() || v.Local.Version != v.Run.Fleet.Target.Version {
		return "", 0, 0
	}
	return t.Chain, t.Rules.BakeTime, min(t.BakeEnds.Sub(v.Now), t.Rules.BakeTime) // the clocks may differ
}

// TargetWaivesReadiness reports whether the run that set the fleet's target skipped the readiness check. Members that
// install that version later then need not be ready either.
func (v *View) TargetWaivesReadiness() bool { return slices.Contains(v.Run.Fleet.Skip, checkReady) }

// outOfService reports whether the local fleet member serves no clients, because it is outdated or not ready. Its
// restart then costs nothing, so it may install the fleet's target version without waiting for other members.
func (v *View) outOfService() bool { return v.Outdated() != "" || v.Local.Presence.Unready }

// catchesUpInRun reports whether the local member installs the fleet's target even though an upgrade is in progress. An
// outdated member does, because it cannot serve, and a run may take hours or be paused. It gets no turn meanwhile,
// since it has not passed its checks.
func (v *View) catchesUpInRun() bool {
	c := v.checkResult(v.Self)
	return v.Outdated() != "" && v.CatchUpKind() == tracking.KindUpgrade && v.Run.Kind != tracking.KindRollback &&
		v.Run.Turn(v.Self) == nil && v.TurnResult(v.Self) == nil && (c == nil || c.Text != "")
}

// MayCatchUp reports whether the local member is behind the fleet's target, and the record allows it to install the
// target on its own. During a run, a serving member gets a turn instead.
func (v *View) MayCatchUp() bool {
	r := v.Run
	return v.CatchUpKind() != "" && !v.Local.OnTrial && !v.Rewound && !r.GoesBack() && r.Fleet.Halted == "" &&
		(r.Status != tracking.Working || v.catchesUpInRun())
}

// CatchUpDelayReason returns why the local member must wait before it catches up, or "" if it need not. This is an
// estimate from heartbeats, because followers do not read the other reports. PermitCatchUp makes the exact check.
func (v *View) CatchUpDelayReason() string {
	slots := v.slots()
	others := memberIDsWhere(v.Members, func(id string) bool {
		return id != v.Self && id != v.Holder() && v.Healthy(id) && !slices.Contains(slots, id)
	})
	rollsBack := v.CatchUpKind() == tracking.KindRollback || v.Local.BelowFloor

	// A reservation may last for hours, so only its holder waits for it.
	waitsForRestart := v.Run.Restart.InProgress() && (v.Holder() == "" || v.Holder() == v.Self)

	switch {
	case v.Holder() == v.Self && v.Run.Restart.Turn.OldBoot == v.Boot: // a new process would pass for its return
		return "it is drained"
	case v.Local.Committing:
		return "it waits until its Committed hook returns"
	case v.Outdated() != "", v.Local.Presence.Unready && (rollsBack || v.TargetWaivesReadiness()):
	case v.Local.Presence.Unready:
		return "it waits until it is ready"
	case waitsForRestart:
		return "it waits for the rolling restart"
	case len(slots) >= MaxCatchingUp && !slices.Contains(slots, v.Self):
		return "it waits for the members that are catching up"
	case len(others) < v.MinAvailable:
		return "too few servers would be up during its restart"
	}
	return ""
}

// PermitCatchUp returns an error if the local member may not restart now to install its fleet's target version outside
// a run. A serving member must be in the queue Fleet.CatchingUp, and enough others must stay available, with those
// ahead of it counted as down. It needs the reports of all members.
func (v View) PermitCatchUp() error {
	place := slices.Index(v.Run.Fleet.CatchingUp, v.Self)
	switch _, member := v.MemberOf(v.Self); {
	case !member || !v.MayCatchUp() || place < 0 && !v.outOfService():
		return errors.New("the fleet has changed meanwhile")
	case v.outOfService():
		return nil
	}
	// Members with later slots wait for this one. The plan is dropped, because AllowOutage applied only to the run.
	v.Run.Fleet.CatchingUp = v.Run.Fleet.CatchingUp[:place]
	v.Run.Rules = v.targetTerms().Rules
	v.Run.By = ""
	v.Plan = tracking.Plan{}
	if w := v.checkLimits("", v.Self); w != nil {
		return errors.New(w.Message)
	}
	return nil
}

// catchUp returns the local member's next step toward the fleet's target version. A serving member first takes one of
// the limited slots, and frees it after its trial. The leader also frees expired slots.
func (v *View) catchUp() Step {
	slots := v.slots()
	holds := slices.Contains(slots, v.Self)
	may := v.Local.CanCatchUp && v.MayCatchUp() && v.CatchUpDelayReason() == ""
	may = may && v.Local.Busy.Reason == ""
	switch {
	case holds && !v.Local.OnTrial && (!may || v.outOfService()):
		r := v.withoutSlot(v.Self)
		if v.Local.Version == v.Run.Fleet.Target.Version {
			r.Add(v.Now, v.Self, "member.caught-up", "runs the target version, "+v.Local.Version)
		}
		return writeRun(r)
	case v.expiredSlot() != "":
		r := v.withoutSlot(v.expiredSlot())
		r.Add(v.Now, v.expiredSlot(), "member.note", "stopped sending heartbeats while it caught up; its slot is freed")
		return writeRun(r)
	case may && (holds || v.outOfService()):
		return Step{Do: ActCatchUp}
	case may:
		r := v.Draft()
		r.Fleet.CatchingUp = append(slots, v.Self)
		return writeRun(r)
	case v.Local.CanCatchUp, v.Leads() && len(slots) > 0:
		return Step{Wait: slotPoll}
	}
	return Step{}
}

// expiredSlot returns a member whose slot, its permission to restart into the fleet's target version outside a run, the
// leader should revoke, or "" if there is none. Such a member has missed its heartbeats for its whole ConfirmTimeout,
// so it is dead or has rolled back. Older library versions report no such timeout, and keep their slots until they are
// evicted.
func (v *View) expiredSlot() string {
	for _, id := range v.slots() {
		if limit := v.Reports[id].Presence.Confirm; v.Leads() && limit > 0 && v.Local.AbsentFor[id] >= limit {
			return id
		}
	}
	return ""
}

// slots returns the current fleet members that hold a slot: one of the few permissions to restart outside a run, in
// order to catch up with the fleet's target version.
func (v *View) slots() []string {
	return slices.DeleteFunc(slices.Clone(v.Run.Fleet.CatchingUp), func(id string) bool {
		_, member := v.MemberOf(id)
		return !member
	})
}

// withoutSlot returns a copy of the run in which member no longer holds a slot, one of the few permissions to restart
// into the fleet's target version outside a run, so that another late member can take it.
func (v *View) withoutSlot(member string) tracking.Run {
	r := v.Draft()
	r.Waiting = v.Run.Waiting
	r.Fleet.CatchingUp = slices.DeleteFunc(slices.Clone(r.Fleet.CatchingUp), func(id string) bool { return id == member })
	return r
}

// nextInFleet returns the next step of a fleet member. It first handles lost database commits, announces its own
// irreversible migration, forbids or allows a local rollback depending on whether the previous binary can read the
// shared data, and updates its report. It then calls next for its step in the run. If there is none, it works toward
// the fleet's target version.
func (v View) nextInFleet(next func() Step) Step {
	if s := v.repairRecord(); s.Do != ActNothing {
		return s
	}
	if _, member := v.MemberOf(v.Self); !member {
		return Step{Wait: slotPoll} // the member rejoins automatically
	}
	if v.Local.IrreversibleUnshared {
		if s := v.ShareIrreversible(); s.Do != ActNothing {
			return s
		}
	}
	switch l := &v.Local; {
	case v.tooOld(l.Fallback) && !v.tooOld(l.Version): // not on an outdated member: the limit may be retracted
		return Step{Do: ActForbidRollback}
	case l.BarredVersion != "" && !v.tooOld(l.BarredVersion) && len(v.Run.Fleet.Retracted) > 0 && l.Version != v.Run.Fleet.Oldest:
		return Step{Do: ActAllowRollback}
	}
	if own := v.Reports[v.Self]; own.Boot != v.Boot || own.Presence != v.Local.Presence {
		return Step{Do: ActReport}
	}
	s := next()
	if s.Do == ActNothing {
		wait := s.Wait
		s = v.catchUp()
		s.Wait = Soonest(s.Wait, wait)
	}
	return s
}
