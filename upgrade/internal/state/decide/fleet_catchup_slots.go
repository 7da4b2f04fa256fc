package decide

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
)

// MaxCatchingUp is how many serving members of a fleet catch up at a time.
const MaxCatchingUp = 3

// slotPoll is how often a member that waits to catch up checks the health of the others.
const slotPoll = 2 * time.Second

// beginCatchUp returns the step in which the local member catches up, or first joins slots, the members that have
// permission for that. A member that is out of service needs no slot.
func (v *View) beginCatchUp(slots []string) Step {
	if slices.Contains(slots, v.Self) || v.outOfService() {
		return Step{Do: ActCatchUp}
	}

	run := v.Draft()
	run.Fleet.CatchingUp = append(slots, v.Self)
	return writeRun(run)
}

// freeOwnSlot returns the step that frees the local member's slot, and notes if the member has caught up.
func (v *View) freeOwnSlot() Step {
	run := v.withoutSlot(v.Self)
	if v.Local.Version == v.Run.Fleet.Target.Version {
		run.Add(v.Now, v.Self, "member.caught-up", "runs the target version, "+v.Local.Version)
	}
	return writeRun(run)
}

// expiredSlot returns a member whose slot, its permission to restart into the fleet's target version outside a run, the
// leader should revoke, or "" if there is none.
func (v *View) expiredSlot() string {
	if !v.Leads() {
		return ""
	}

	for _, id := range v.Slots() {
		// Old machine images report no ConfirmTimeout, and keep their slots until they are evicted.
		confirmTimeout := v.Reports[id].Presence.Confirm
		if confirmTimeout <= 0 {
			continue
		}

		// A member that has missed its heartbeats for that long is dead or has rolled back.
		if v.Local.AbsentFor[id] >= confirmTimeout {
			return id
		}
	}
	return ""
}

// Slots returns the current fleet members that hold a slot: one of the few permissions to restart outside a run, in
// order to catch up with the fleet's target version.
func (v *View) Slots() []string {
	return slices.DeleteFunc(slices.Clone(v.Run.Fleet.CatchingUp), func(id string) bool {
		_, listed := v.MemberOf(id)
		return !listed
	})
}

// withoutSlot returns a copy of the run in which member no longer holds a slot, one of the few permissions to restart
// into the fleet's target version outside a run, so that another late member can take it.
func (v *View) withoutSlot(member string) runstate.Run {
	run := v.Draft()
	run.Waiting = v.Run.Waiting

	holders := slices.Clone(run.Fleet.CatchingUp)
	run.Fleet.CatchingUp = slices.DeleteFunc(holders, func(id string) bool { return id == member })
	return run
}
