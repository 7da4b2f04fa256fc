package decide

import (
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// MaxCatchingUp is how many serving members of a fleet catch up at a time.
const MaxCatchingUp = 3

// slotPoll is how often a member that waits to catch up looks who is healthy.
const slotPoll = 2 * time.Second

// Late returns the kind of run that brings the local member to the target of its fleet: an upgrade if
// it runs an older program, a rollback if it runs what was rolled back. Otherwise it returns "".
func (v View) Late() (kind string) {
	f, own := v.Run.Fleet, v.Local.Version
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

// targetTerms returns the rules of the run that has set the target; zero if a released binary has finished that run.
func (v View) targetTerms() tracking.Terms {
	if f := v.Run.Fleet; f.Terms.Of == f.SetBy {
		return f.Terms
	}
	return tracking.Terms{}
}

// SharedBake returns the run that has set the target, its bake time, and how much of that is left for the local
// member; none unless it runs the target.
func (v View) SharedBake() (run string, length, left time.Duration) {
	t := v.targetTerms()
	if t.BakeEnds.IsZero() || v.Local.Version != v.Run.Fleet.Target.Version {
		return "", 0, 0
	}
	return t.Chain, t.Rules.BakeTime, min(t.BakeEnds.Sub(v.Now), t.Rules.BakeTime) // the clocks may differ
}

// TargetWaivesReadiness reports whether the run that has set the target went on with members that were not ready.
func (v View) TargetWaivesReadiness() bool { return slices.Contains(v.Run.Fleet.Skip, checkReady) }

// outOfService reports whether the local member serves no clients. It then catches up without a slot or a limit.
func (v View) outOfService() bool { return v.Outdated() != "" || v.Local.Presence.Unready }

// catchesUpInRun reports whether the local member installs the target although an upgrade works: it is outdated, and
// a run may take hours or be paused. No coordinator grants it a turn meanwhile, since it has not passed its check.
func (v View) catchesUpInRun() bool {
	c := v.checkResult(v.Self)
	return v.Outdated() != "" && v.Late() == tracking.KindUpgrade && v.Run.Kind != tracking.KindRollback &&
		v.Run.Turn(v.Self) == nil && v.LastWord(v.Self) == nil && (c == nil || c.Text != "")
}

// MayCatchUp reports whether the local member is late, and nothing on record speaks against its restart.
// While a run works, a member that serves gets a turn instead.
func (v View) MayCatchUp() bool {
	r := v.Run
	return v.Late() != "" && !v.Local.OnTrial && !v.Rewound && !r.GoesBack() && r.Fleet.Halted == "" &&
		(r.Status != tracking.Working || v.catchesUpInRun())
}

// HeldBack says why the local member, which may catch up, has to wait; "" if it need not. A follower has no reports,
// so this goes by heartbeats. Permit is exact.
func (v View) HeldBack() string {
	slots := v.slots()
	others := memberIDsWhere(v.Members, func(id string) bool { return id != v.Self && v.Healthy(id) && !slices.Contains(slots, id) })
	rollsBack := v.Late() == tracking.KindRollback || v.Local.BelowFloor
	switch {
	case v.Outdated() != "", v.Local.Presence.Unready && (rollsBack || v.TargetWaivesReadiness()):
	case v.Local.Presence.Unready:
		return "it waits until it is ready"
	case v.Run.Restart.InProgress():
		return "it waits for the rolling restart"
	case len(slots) >= MaxCatchingUp && !slices.Contains(slots, v.Self):
		return "it waits for the members that are catching up"
	case len(others) < v.MinAvailable:
		return "too few servers would be up during its restart"
	}
	return ""
}

// Permit returns why the local member may not restart now to catch up; nil if it may. It needs the reports.
func (v View) Permit() error {
	place := slices.Index(v.Run.Fleet.CatchingUp, v.Self)
	switch _, member := v.MemberOf(v.Self); {
	case !member || !v.MayCatchUp() || place < 0 && !v.outOfService():
		return errors.New("the fleet has changed meanwhile")
	case v.outOfService():
		return nil
	}
	// Members that took their slots later wait for this one. An outage was allowed for the run alone.
	v.Run.Fleet.CatchingUp = v.Run.Fleet.CatchingUp[:place]
	v.Run.Rules, v.Run.By, v.Plan = v.targetTerms().Rules, "", tracking.Plan{}
	if w := v.checkLimits("", v.Self); w != nil {
		return errors.New(w.Message)
	}
	return nil
}

// catchUp has the local member catch up. If it serves, it takes a slot first, and frees that after its trial.
func (v View) catchUp() Step {
	slots := v.slots()
	holds, may := slices.Contains(slots, v.Self), v.Local.CanCatchUp && v.MayCatchUp() && v.HeldBack() == ""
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

// expiredSlot returns a member whose slot the leader frees; "" if there is none. If that member is still running, it
// has rolled back by now. Released binaries report no ConfirmTimeout, and keep their slots until their eviction.
func (v View) expiredSlot() string {
	for _, id := range v.slots() {
		if limit := v.Reports[id].Presence.Confirm; v.Leads() && limit > 0 && v.Local.Absent[id] >= limit {
			return id
		}
	}
	return ""
}

// slots returns the members that catch up, without those that are gone.
func (v View) slots() []string {
	return slices.DeleteFunc(slices.Clone(v.Run.Fleet.CatchingUp), func(id string) bool {
		_, member := v.MemberOf(id)
		return !member
	})
}

// withoutSlot returns a draft of the run in which member has no slot.
func (v View) withoutSlot(member string) tracking.Run {
	r := v.Draft()
	r.Waiting = v.Run.Waiting
	r.Fleet.CatchingUp = slices.DeleteFunc(slices.Clone(r.Fleet.CatchingUp), func(id string) bool { return id == member })
	return r
}

// nextInFleet is the local member's part in a fleet, around next, its part in the run.
func (v View) nextInFleet(next func() Step) Step {
	if s := v.repairRecord(); s.Do != ActNothing {
		return s
	}
	if _, member := v.MemberOf(v.Self); !member {
		return Step{Wait: slotPoll} // it joins again by itself
	}
	if v.Local.NoWayBack {
		if s := v.ShareNoWayBack(); s.Do != ActNothing {
			return s
		}
	}
	switch l := &v.Local; {
	case v.tooOld(l.Fallback) && !v.tooOld(l.Version): // not on an outdated member: the limit may be retracted
		return Step{Do: ActShut}
	case l.Barred != "" && !v.tooOld(l.Barred) && len(v.Run.Fleet.Retracted) > 0 && l.Version != v.Run.Fleet.Oldest:
		return Step{Do: ActReopen}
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
