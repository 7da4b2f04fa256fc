package decide

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// The search must detect each of these broken variants. The real code is unchanged; the faults are injected around it.
func TestModelVariants(t *testing.T) {
	tiertest.Need(t, tiertest.CI)

	for _, c := range []struct {
		variant string
		config  modelConfig
		breaks  string // the invariant that is broken, by number; or L2
	}{
		// A coordinator that sends its grants as orders, and members that obey.
		{variant: "by rpc", config: modelConfig{members: 3, budget: budgets{move: 1}}, breaks: "3"},
		// A member restarts based on its own view, and records that afterwards.
		{variant: "own view", config: modelConfig{members: 3, budget: budgets{crash: 1}}, breaks: "2"},
		// A coordinator notifies the member before it writes the record.
		{variant: "signal first", config: modelConfig{members: 3, budget: budgets{move: 1}}, breaks: "1"},
		// A retry does not wait for new checks from all members.
		{
			variant: "no quiescence",
			config:  modelConfig{members: 3, frozen: true, budget: budgets{move: 1, retry: 1}},
			breaks:  "1",
		},
		// A member counts as done once it is permitted to restart.
		{variant: "acknowledged", config: modelConfig{members: 3}, breaks: "1"},
		// The initial leader goes last, even if leadership has moved.
		{variant: "static leader", config: modelConfig{members: 3, budget: budgets{move: 1}}, breaks: "3"},
		// A member does not recheck leadership right before it stops.
		{variant: "no last look", config: modelConfig{members: 3, budget: budgets{move: 1}}, breaks: "3"},
		// The health of the others is checked only at the grant.
		{variant: "gate at grant", config: modelConfig{members: 3, budget: budgets{crash: 1}}, breaks: "2"},
		// A member restarts without requesting permission.
		{variant: "no permission", config: modelConfig{members: 3, budget: budgets{crash: 1}}, breaks: "2"},
		// A member is accepted before it reports its health.
		{variant: "blind", config: modelConfig{members: 3}, breaks: "7"},
		// The leader goes first.
		{variant: "leader first", config: modelConfig{members: 3}, breaks: "6"},
		// The run finishes as soon as no turn is active.
		{variant: "early", config: modelConfig{members: 3}, breaks: "8"},
		// The file at the path is written in place.
		{variant: "not atomic", config: modelConfig{members: 3, budget: budgets{crash: 1}}, breaks: "5"},
		// Only the first coordinator may coordinate.
		{variant: "first coordinator", config: modelConfig{members: 3}, breaks: "L2"},
		// A member's steps in its turn, and the coordinator's answer, are stored under a separate key.
		{variant: "two keys", config: modelConfig{members: 3, budget: budgets{cancel: 1}}, breaks: "14"},
		{variant: "two keys", config: modelConfig{members: 3}, breaks: "9"},
		// The same, and the answer is in the run.
		{variant: "two keys, answer in run", config: modelConfig{members: 3, budget: budgets{cancel: 1}}, breaks: "14"},
		// There is no shared version history, only each member's own.
		{variant: "no history", config: modelConfig{members: 3, stray: true, budget: budgets{back: 1}}, breaks: "16"},
		// The end of a run confirms whatever is on trial.
		{variant: "end confirms", config: modelConfig{members: 1, budget: budgets{fail: 1, cancel: 1}}, breaks: "17"},
		// A member checks itself for the next run while it is on trial.
		{variant: "checks on trial", config: modelConfig{members: 3, budget: budgets{fail: 1, retry: 1}}, breaks: "18"},
		// The same, and it rolls back while another member restarts.
		{variant: "checks on trial", config: modelConfig{members: 3, budget: budgets{fail: 1, retry: 1}}, breaks: "1"},
		// The final message does not mention trials.
		{variant: "silent end", config: modelConfig{members: 1, budget: budgets{fail: 1, cancel: 1}}, breaks: "19"},
		// Two voters without an allowed outage. This is the real code, in a configuration that Start refuses.
		{variant: "two voters", config: modelConfig{members: 2}, breaks: "L2"},
	} {
		c.config.expectViolation(t, c.variant, c.breaks)
	}
}

// expectViolation expects the search to find that the variant breaks the invariant or the liveness property want.
func (c modelConfig) expectViolation(t *testing.T, variant, want string) {
	c.variant = variant
	c.expect(t, variant, want)
}

// expect expects the search, with the fault that name describes, to find want. That is the name of an invariant or a
// liveness property, or the beginning of a message.
func (c modelConfig) expect(t *testing.T, name, want string) {
	c.only = want

	t.Run(name+" breaks "+want, func(t *testing.T) {
		t.Parallel()
		const maxStates, checksLiveness = 2_000_000, true

		v := explore(newModel(c), maxStates, checksLiveness)

		t.Logf("model: %v: %v", c, v)
		_, brokeLiveness := v.ways[want]
		if v.broken == "" && !brokeLiveness { // the search counts nothing but want
			t.Errorf("nothing is broken, want %q", want)
		}
	})
}

// broken is Next with the fault that m.variant names.
func (m *model) broken(v View) Step {
	own := v.Run.Turn(v.Self)
	coordinates := v.Leads() && v.Run.Boot == v.Boot && v.Run.Status == tracking.Working
	ownTurnIs := func(state tracking.State) bool {
		return own != nil && own.State == state && v.Run.Wish == tracking.Go
	}

	switch m.variant {
	case "own view":
		if ownTurnIs(tracking.Granted) && v.Local.Digest == modelDigest[oldBinary] {
			if !v.Local.NeedsCleanup {
				return Step{Do: ActPrepare}
			}
			return Step{Do: ActInstallAndRestart}
		}

	case "no quiescence":
		v.Reports = maps.Clone(v.Reports)
		for id, r := range v.Reports {
			r.Checked = &runstate.Checked{Run: v.Run.ID, Target: modelDigest[newBinary]}
			v.Reports[id] = r
		}

	case "end confirms":
		if v.Local.Trial != nil {
			return Step{Do: ActEndTrial}
		}

	case "checks on trial":
		if s := Next(v); s.Do == ActAccept {
			return s
		}
		v.Local.Trial = nil

	case "silent end":
		s := Next(v)
		s.Run.FinalState = ""
		return s

	case "acknowledged":
		return m.acknowledged(v, coordinates)

	case "static leader":
		return m.static(v)

	case "gate at grant":
		if s := v.memberStep(); s.Do != ActNothing || !coordinates || v.Run.Wish != tracking.Go {
			break
		}
		for _, t := range v.Run.Turns {
			if t.State == tracking.Prepared && t.Asked != "" && !v.IsLeader(t.Member) {
				return v.TurnStep(t.Member, tracking.Restarting, "", func(n *tracking.Turn) { n.Answer = n.Asked })
			}
		}

	case "no permission":
		if ownTurnIs(tracking.Prepared) && own.OldBoot == v.Boot && !v.Leads() {
			return Step{Do: ActInstallAndRestart}
		}

	case "blind":
		if coordinates && len(v.Run.Turns) > 0 && v.Run.Turns[0].State == tracking.Restarting {
			return v.TurnStep(v.Run.Turns[0].Member, tracking.Accepted, "", nil)
		}

	case "leader first":
		if s := Next(v); coordinates && len(s.Run.Turns) > len(v.Run.Turns) && v.Local.Digest == modelDigest[oldBinary] {
			s.Run.Turns[0].Member = v.Self
			return s
		}

	case "early":
		if coordinates && v.Plan.Run != "" && len(v.Run.Turns) == 0 {
			return v.finish(1)
		}

	case "first coordinator":
		if v.Leads() && v.Run.Boot != v.Boot {
			return v.memberStep()
		}
	}

	return m.brokenInRoles(v)
}

// acknowledged treats a member as done once it is permitted to restart.
func (m *model) acknowledged(v View, coordinates bool) Step {
	// The variant lists those members in Run.Kind, after the kind itself.
	v.Reports = maps.Clone(v.Reports)
	for _, id := range strings.Fields(v.Run.Kind)[1:] {
		r := v.Reports[id]
		r.Last = &runstate.LastWord{Run: v.Run.ID, Attempt: 1, State: tracking.Done, Program: r.Program}
		v.Reports[id] = r
	}

	for _, t := range v.Run.Turns {
		if coordinates && t.State == tracking.Restarting && t.Member != v.Self {
			s := v.dropTurn(t.Member, "member.done", "")
			s.Run.Kind += " " + t.Member
			return s
		}
	}
	return Next(v)
}

// static decides as if the initial leader still led.
func (m *model) static(v View) Step {
	s := v
	s.Members = slices.Clone(v.Members)
	for i := range s.Members {
		s.Members[i].Leader = i == 0
	}

	if d := s.memberStep(); d.Do != ActNothing {
		return d
	}

	coordinates := v.Leads() && v.Run.Boot == v.Boot
	for _, t := range v.Run.Turns {
		awaitsAnswer := t.State == tracking.Prepared && t.Asked != "" && t.Asked != t.Answer
		if coordinates && awaitsAnswer {
			return s.preRestartGate(t)
		}
	}

	d := v.Coordinate()
	if len(d.Run.Turns) > len(v.Run.Turns) {
		return s.Rules().grant()
	}
	return d
}

// merged returns the run after a write in the two-key variant, where one key holds the member's own steps and the other
// holds the rest.
func (m *model) merged(before, id uint32, own bool) uint32 {
	now := m.runs.all[before]
	next := m.runs.all[id]
	if own {
		now.Turns = next.Turns
		return m.runs.id(canonRun(now))
	}

	// A write of the other key cannot take back a step that the member has recorded under its own.
	stages := []tracking.State{
		tracking.Granted, tracking.Claimed, tracking.Prepared,
		tracking.Restarting, tracking.Rejoining, tracking.Accepted,
	}
	stage := func(state tracking.State) int { return slices.Index(stages, state) }
	for _, turn := range now.Turns {
		underOwnKey := turn.State != tracking.Granted && stage(turn.State) < stage(tracking.Rejoining)
		written := next.Turn(turn.Member)
		takenBack := written == nil || stage(written.State) < stage(turn.State)
		if underOwnKey && takenBack {
			next.Turns = now.Turns
		}
	}
	return m.runs.id(canonRun(next))
}

func (m *model) twoKeys() bool { return strings.HasPrefix(m.variant, "two keys") }

// ordered reports whether member i has an order to restart.
func (m *model) ordered(w *world, i int) bool {
	if !hasBit(w.orders, i) || !w.healthy(i) || w.m[i].bin != oldBinary {
		return false
	}
	return m.variant != "signal first" || int(w.leader) != i
}

// newlyGranted returns the members that the swap from before to after grants.
func (m *model) newlyGranted(before, after uint32) (mask uint8) {
	for _, t := range m.runs.all[after].Turns {
		if m.runs.all[before].Turn(t.Member) == nil {
			mask |= 1 << memberIndex(t.Member)
		}
	}
	return mask
}
