package decide

import (
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// Each variant lacks one rule for fleets, and must violate the corresponding invariant.
func TestFleetModelVariants(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	type b = fleetBudgets
	for _, c := range []struct {
		name, breaks string
		next         func(View) Step
		fleetConfig
	}{
		{"a silent member loses its permission", "F1", dropsTurn(View.Healthy), fleetConfig{members: 3, min: 1}},
		{"nobody has to serve", "F2", sees(func(v *View) { v.MinAvailable = 0 }), fleetConfig{members: 3, min: 2, budget: b{freeze: 1}}},
		{"nobody has to be there", "F2", sees(func(v *View) { v.MinAvailable = 0 }), fleetConfig{members: 2, min: 2, late: 1}},
		{"a heartbeat is enough", "F2", sees(othersReady), fleetConfig{members: 3, min: 2, budget: b{unready: 1}}},
		{"an evicted member is passed over", "F3", dropsTurn(isMember), fleetConfig{members: 3, min: 1, budget: b{crash: 1}}},
		{"everybody has to be up", "F4", waitsForAll, fleetConfig{members: 3, min: 1, budget: b{freeze: 1}}},
		{"slots have no limit", "F5", takesAnySlot, fleetConfig{members: 5, min: 1, late: 4}},
		{"slots are given during a run", "F6", catchesUpInRuns, fleetConfig{members: 3, min: 1, late: 1, budget: b{back: 1}}},
		{"turns go on when halted", "F7", ignoresHalt, fleetConfig{members: 3, min: 1, budget: b{lose: 1}}},
		{"slots are given when halted", "F7", ignoresHalt, fleetConfig{members: 3, min: 1, late: 1, budget: b{lose: 1}}},
		{"no target is set", "F8", writes(func(r *tracking.Run) { r.Fleet.Target = tracking.Archive{} }), fleetConfig{members: 2, min: 1}},
		{"nobody is named", "F8", writes(func(r *tracking.Run) { r.FinalState = "" }), fleetConfig{members: 3, budget: b{freeze: 1}}},
		{"nobody catches up", "F9", sees(func(v *View) { v.Local.CanCatchUp = false }), fleetConfig{members: 3, budget: b{freeze: 1}}},
		{"the limit is ignored", "F10", ignoresLimit, fleetConfig{members: 2, min: 1, budget: b{migrate: 1, back: 1}}},
		{"a swap forgets a commit", "F11", writes(func(r *tracking.Run) { r.Fleet.Oldest = "" }),
			fleetConfig{members: 2, min: 1, budget: b{commit: 1, join: 1}}},
		{"silent members get turns", "FL", grantsToTheSilent, fleetConfig{members: 3, min: 1, checked: true, budget: b{freeze: 1}}},
	} {
		t.Run(c.name+" breaks "+c.breaks, func(t *testing.T) {
			t.Parallel()
			c.fleetConfig.next = c.next
			c.only = c.breaks
			v := newFleetModel(c.fleetConfig).explore()
			t.Logf("model: %v: %v", c.fleetConfig, v)
			if got, _, _ := strings.Cut(v.broken, ":"); got != c.breaks {
				t.Errorf("broken: %q, want %q", got, c.breaks)
			}
		})
	}
}

// sees returns a variant of Next whose view is first falsified by change.
func sees(change func(*View)) func(View) Step {
	return func(v View) Step {
		change(&v)
		return Next(v)
	}
}

// writes returns a variant of Next that applies change to each run that it writes.
func writes(change func(*tracking.Run)) func(View) Step {
	return func(v View) Step {
		s := Next(v)
		change(&s.Run)
		return s
	}
}

func othersReady(v *View) {
	for id, r := range v.Reports {
		if id != v.Self {
			r.Presence.Unready = false
			v.Reports[id] = r
		}
	}
}

func isMember(v View, id string) bool {
	_, member := v.MemberOf(id)
	return member
}

// dropsTurn returns a variant of Next that revokes a member's turn in any state, unless keeps reports true.
func dropsTurn(keeps func(View, string) bool) func(View) Step {
	return func(v View) Step {
		for _, t := range v.Run.Turns {
			if v.Leads() && !keeps(v, t.Member) {
				return v.dropTurn(t.Member, "member.revoked", "skipped")
			}
		}
		return Next(v)
	}
}

// grants reports whether it is up to the local member to give the next turn.
func grants(v View) bool {
	return v.Leads() && v.Run.Boot == v.Boot && v.Run.Status == tracking.Working && v.Plan.Run != "" && len(v.Run.Turns) == 0
}

func waitsForAll(v View) Step {
	if grants(v) {
		v.Fleet = false
		return v.grant()
	}
	return Next(v)
}

func grantsToTheSilent(v View) Step {
	if grants(v) {
		for i := range v.Members {
			v.Members[i].Healthy = true
		}
	}
	return Next(v)
}

func takesAnySlot(v View) Step {
	if r := v.Draft(); v.MayCatchUp() && !slices.Contains(r.Fleet.CatchingUp, v.Self) {
		r.Fleet.CatchingUp = append(slices.Clone(r.Fleet.CatchingUp), v.Self)
		return writeRun(r)
	}
	return Next(v)
}

func catchesUpInRuns(v View) Step {
	if s := Next(v); s.Do != ActNothing || v.Run.Status != tracking.Working {
		return s
	}
	v.Run.Status = tracking.Failed
	s := v.catchUp()
	s.Run.Status = tracking.Working
	return s
}

func ignoresHalt(v View) Step {
	halted := v.Run.Fleet.Halted
	v.Run.Fleet.Halted = ""
	s := Next(v)
	s.Run.Fleet.Halted += halted
	return s
}

func ignoresLimit(v View) Step {
	limit := v.Run.Fleet.Oldest
	v.Run.Fleet.Oldest = ""
	s := Next(v)
	s.Run.Fleet.Oldest = limit
	return s
}
