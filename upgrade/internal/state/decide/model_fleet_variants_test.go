package decide

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// Each variant lacks one rule for fleets, and must violate the corresponding invariant.
func TestFleetModelVariants(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)

	for _, c := range []struct {
		name   string
		breaks string
		next   func(View) Step
		config fleetConfig
	}{
		{
			name:   "a silent member loses its permission",
			breaks: "F1",
			next:   dropsTurn(View.Healthy),
			config: fleetConfig{members: 3, min: 1},
		},
		{
			name:   "nobody has to serve",
			breaks: "F2",
			next:   sees(func(v *View) { v.MinAvailable = 0 }),
			config: fleetConfig{members: 3, min: 2, budget: fleetBudgets{freeze: 1}},
		},
		{
			name:   "nobody has to be there",
			breaks: "F2",
			next:   sees(func(v *View) { v.MinAvailable = 0 }),
			config: fleetConfig{members: 2, min: 2, late: 1},
		},
		{
			name:   "a heartbeat is enough",
			breaks: "F2",
			next:   sees(othersReady),
			config: fleetConfig{members: 3, min: 2, budget: fleetBudgets{unready: 1}},
		},
		{
			name:   "an evicted member is passed over",
			breaks: "F3",
			next:   dropsTurn(isMember),
			config: fleetConfig{members: 3, min: 1, budget: fleetBudgets{crash: 1}},
		},
		{
			name:   "everybody has to be up",
			breaks: "F4",
			next:   waitsForAll,
			config: fleetConfig{members: 3, min: 1, budget: fleetBudgets{freeze: 1}},
		},
		{
			name:   "slots have no limit",
			breaks: "F5",
			next:   takesAnySlot,
			config: fleetConfig{members: 5, min: 1, late: 4},
		},
		{
			name:   "slots are given during a run",
			breaks: "F6",
			next:   catchesUpInRuns,
			config: fleetConfig{members: 3, min: 1, late: 1, budget: fleetBudgets{back: 1}},
		},
		{
			name:   "turns go on when halted",
			breaks: "F7",
			next:   ignoresHalt,
			config: fleetConfig{members: 3, min: 1, budget: fleetBudgets{lose: 1}},
		},
		{
			name:   "slots are given when halted",
			breaks: "F7",
			next:   ignoresHalt,
			config: fleetConfig{members: 3, min: 1, late: 1, budget: fleetBudgets{lose: 1}},
		},
		{
			name:   "no target is set",
			breaks: "F8",
			next:   writes(func(r *runstate.Run) { r.Fleet.Target = runstate.Archive{} }),
			config: fleetConfig{members: 2, min: 1},
		},
		{
			name:   "nobody is named",
			breaks: "F8",
			next:   writes(func(r *runstate.Run) { r.FinalState = "" }),
			config: fleetConfig{members: 3, budget: fleetBudgets{freeze: 1}},
		},
		{
			name:   "nobody catches up",
			breaks: "F9",
			next:   sees(func(v *View) { v.Local.CanCatchUp = false }),
			config: fleetConfig{members: 3, budget: fleetBudgets{freeze: 1}},
		},
		{
			name:   "the limit is ignored",
			breaks: "F10",
			next:   ignoresLimit,
			config: fleetConfig{members: 2, min: 1, budget: fleetBudgets{migrate: 1, back: 1}},
		},
		{
			name:   "a swap forgets a commit",
			breaks: "F11",
			next:   writes(func(r *runstate.Run) { r.Fleet.Oldest = "" }),
			config: fleetConfig{members: 2, min: 1, budget: fleetBudgets{commit: 1, join: 1}},
		},
		{
			name:   "silent members get turns",
			breaks: "FL",
			next:   grantsToTheSilent,
			config: fleetConfig{members: 3, min: 1, checked: true, budget: fleetBudgets{freeze: 1}},
		},
	} {
		t.Run(c.name+" breaks "+c.breaks, func(t *testing.T) {
			t.Parallel()
			config := c.config
			config.next = c.next
			config.only = c.breaks

			v := newFleetModel(config).explore()

			t.Logf("model: %v: %v", config, v)
			if got := invariantOf(v.broken); got != c.breaks {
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
func writes(change func(*runstate.Run)) func(View) Step {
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
	coordinates := v.Leads() && v.Run.Boot == v.Boot && v.Run.Status == tracking.Working
	return coordinates && v.Plan.Run != "" && len(v.Run.Turns) == 0
}

func waitsForAll(v View) Step {
	if grants(v) {
		v.Fleet = false
		return v.Rules().grant()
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
