package decide

import (
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// MaxCatchingUp is how many members of a fleet catch up at a time.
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
	case v.isRejected(own):
		return tracking.KindRollback
	}
	return ""
}

// MayCatchUp reports whether the local member is late, and nothing on record speaks against its restart.
// While a run works, it gets a turn instead.
func (v View) MayCatchUp() bool {
	r := v.Run
	if _, member := v.MemberOf(v.Self); !member || v.Late() == "" || v.Local.OnTrial || v.Rewound ||
		r.Status == tracking.Working || r.GoesBack() || r.Fleet.Halted != "" {
		return false
	}
	if v.tooOld(v.Local.Version) {
		return true // it does not serve
	}
	// A follower has no reports, so this goes by heartbeats. Spared is exact.
	others := those(v.Members, func(id string) bool { return id != v.Self && v.Healthy(id) && !slices.Contains(r.Fleet.CatchingUp, id) })
	return len(others) >= v.MinAvailable
}

// Spared returns why the fleet cannot do without the local member now; nil if it can. It needs the reports.
func (v View) Spared() error {
	v.Plan = tracking.Plan{} // what a run was allowed does not hold for this
	if w := v.quorumWithout("", v.Self); w != nil {
		return errors.New(w.Message)
	}
	return nil
}

// catchUp takes a slot for the local member, has it catch up, and frees the slot after its trial.
func (v View) catchUp() Step {
	slots := v.slots()
	holds, may := slices.Contains(slots, v.Self), v.Local.CanCatchUp && v.MayCatchUp()
	switch {
	case holds && may:
		return Step{Do: ActCatchUp}
	case holds && !v.Local.OnTrial:
		s := v.freeSlot()
		if v.Local.Version == v.Run.Fleet.Target.Version {
			s.Run.Add(v.Now, v.Self, "member.caught-up", "runs the target version, "+v.Local.Version)
		}
		return s
	case may && len(slots) < MaxCatchingUp:
		r := v.Draft()
		r.Fleet.CatchingUp = append(slots, v.Self)
		return commit(r)
	case v.Local.CanCatchUp:
		return Step{Wait: slotPoll}
	}
	return Step{}
}

// slots returns the members that catch up, without those that are gone.
func (v View) slots() []string {
	return slices.DeleteFunc(slices.Clone(v.Run.Fleet.CatchingUp), func(id string) bool {
		_, member := v.MemberOf(id)
		return !member
	})
}

func (v View) freeSlot() Step {
	r := v.Draft()
	r.Waiting = v.Run.Waiting
	r.Fleet.CatchingUp = slices.DeleteFunc(slices.Clone(r.Fleet.CatchingUp), func(id string) bool { return id == v.Self })
	return commit(r)
}

// inFleet is the local member's part in a fleet, around next, its part in the run.
func (v View) inFleet(next func() Step) Step {
	if v.Rewound {
		r := v.Draft()
		v.Halt(&r)
		return commit(r)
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
