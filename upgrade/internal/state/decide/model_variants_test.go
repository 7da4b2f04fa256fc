package decide

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// The search must detect each of these broken variants. The real code is unchanged; the faults are injected around it.
func TestModelVariants(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, c := range []struct {
		name string
		modelConfig
		want string // the invariant that is broken, by number; or L2
	}{
		// A coordinator that sends its grants as orders, and members that obey.
		{"by rpc", modelConfig{members: 3, budget: budgets{move: 1}}, "3"},
		// A member restarts based on its own view, and records that afterwards.
		{"own view", modelConfig{members: 3, budget: budgets{crash: 1}}, "2"},
		// A coordinator notifies the member before it writes the record.
		{"signal first", modelConfig{members: 3, budget: budgets{move: 1}}, "1"},
		// A retry does not wait for new checks from all members.
		{"no quiescence", modelConfig{members: 3, frozen: true, budget: budgets{move: 1, retry: 1}}, "1"},
		// A member counts as done once it is permitted to restart.
		{"acknowledged", modelConfig{members: 3}, "1"},
		// The initial leader goes last, even if leadership has moved.
		{"static leader", modelConfig{members: 3, budget: budgets{move: 1}}, "3"},
		// A member does not recheck leadership right before it stops.
		{"no last look", modelConfig{members: 3, budget: budgets{move: 1}}, "3"},
		// The health of the others is checked only at the grant.
		{"gate at grant", modelConfig{members: 3, budget: budgets{crash: 1}}, "2"},
		// A member restarts without requesting permission.
		{"no permission", modelConfig{members: 3, budget: budgets{crash: 1}}, "2"},
		// A member is accepted before it reports its health.
		{"blind", modelConfig{members: 3}, "7"},
		// The leader goes first.
		{"leader first", modelConfig{members: 3}, "6"},
		// The run finishes as soon as no turn is active.
		{"early", modelConfig{members: 3}, "8"},
		// The file at the path is written in place.
		{"not atomic", modelConfig{members: 3, budget: budgets{crash: 1}}, "5"},
		// Only the first coordinator may coordinate.
		{"first coordinator", modelConfig{members: 3}, "L2"},
		// A member's steps in its turn, and the coordinator's answer, are stored under a separate key.
		{"two keys", modelConfig{members: 3, budget: budgets{cancel: 1}}, "14"},
		{"two keys", modelConfig{members: 3}, "9"},
		// The same, and the answer is in the run.
		{"two keys, answer in run", modelConfig{members: 3, budget: budgets{cancel: 1}}, "14"},
		// There is no shared version history, only each member's own.
		{"no history", modelConfig{members: 3, stray: true, budget: budgets{back: 1}}, "16"},
		// The end of a run confirms whatever is on trial.
		{"end confirms", modelConfig{members: 1, budget: budgets{fail: 1, cancel: 1}}, "17"},
		// A member checks itself for the next run while it is on trial.
		{"checks on trial", modelConfig{members: 3, budget: budgets{fail: 1, retry: 1}}, "18"},
		// The same, and it rolls back while another member restarts.
		{"checks on trial", modelConfig{members: 3, budget: budgets{fail: 1, retry: 1}}, "1"},
		// The final message does not mention trials.
		{"silent end", modelConfig{members: 1, budget: budgets{fail: 1, cancel: 1}}, "19"},
		// Two voters without an allowed outage. This is the real code, in a configuration that Start refuses.
		{"two voters", modelConfig{members: 2}, "L2"},
	} {
		c.breaks(t, c.name, c.want)
	}
}

// breaks expects the search to find that the variant breaks the invariant or the liveness property want.
func (c modelConfig) breaks(t *testing.T, variant, want string) {
	t.Run(variant+" breaks "+want, func(t *testing.T) {
		t.Parallel()
		c.variant = variant
		c.only = want
		v := explore(newModel(c), 2_000_000, true)
		t.Logf("model: %v: %v", c, v)
		got, _, _ := strings.Cut(v.broken, ":")
		if _, found := v.ways[want]; found {
			got = want
		}
		if got != want {
			t.Errorf("broken: %q, want %q", got, want)
		}
	})
}

// broken is Next with the fault that m.variant names.
func (m *model) broken(v View) Step {
	own := v.Run.Turn(v.Self)
	coordinates := v.Leads() && v.Run.Boot == v.Boot && v.Run.Status == tracking.Working
	switch m.variant {
	case "own view":
		if own != nil && own.State == tracking.Granted && v.Local.Digest == "old" && v.Run.Wish == tracking.Go {
			if !v.Local.NeedsCleanup {
				return Step{Do: ActPrepare}
			}
			return Step{Do: ActInstallAndRestart}
		}
	case "no quiescence":
		v.Reports = maps.Clone(v.Reports)
		for id, r := range v.Reports {
			r.Checked = &tracking.Checked{Run: v.Run.ID, Target: "new"}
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
			if t.State == tracking.Prepared && t.Asked != "" && !v.isLeader(t.Member) {
				return v.TurnStep(t.Member, tracking.Restarting, "", func(n *tracking.Turn) { n.Answer = n.Asked })
			}
		}
	case "no permission":
		if own != nil && own.State == tracking.Prepared && own.OldBoot == v.Boot && v.Run.Wish == tracking.Go && !v.Leads() {
			return Step{Do: ActInstallAndRestart}
		}
	case "blind":
		if coordinates && len(v.Run.Turns) > 0 && v.Run.Turns[0].State == tracking.Restarting {
			return v.TurnStep(v.Run.Turns[0].Member, tracking.Accepted, "", nil)
		}
	case "leader first":
		if s := Next(v); coordinates && len(s.Run.Turns) > len(v.Run.Turns) && v.Local.Digest == "old" {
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
	v.Reports = maps.Clone(v.Reports)
	for _, id := range strings.Fields(v.Run.Kind)[1:] {
		r := v.Reports[id]
		r.Last = &tracking.LastWord{Run: v.Run.ID, Attempt: 1, State: tracking.Done, Program: r.Program}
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
	for _, t := range v.Run.Turns {
		if v.Leads() && v.Run.Boot == v.Boot && t.State == tracking.Prepared && t.Asked != "" && t.Asked != t.Answer {
			return s.preRestartGate(t)
		}
	}
	d := v.Coordinate()
	if len(d.Run.Turns) > len(v.Run.Turns) {
		return s.grant()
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
	stages := []tracking.State{tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting, tracking.Rejoining, tracking.Accepted}
	for _, t := range now.Turns {
		n := next.Turn(t.Member)
		if t.State != tracking.Granted && slices.Index(stages, t.State) < 4 && (n == nil || slices.Index(stages, n.State) < slices.Index(stages, t.State)) {
			next.Turns = now.Turns
		}
	}
	return m.runs.id(canonRun(next))
}

func (m *model) twoKeys() bool { return strings.HasPrefix(m.variant, "two keys") }

// ordered reports whether member i has an order to restart.
func (m *model) ordered(w *world, i int) bool {
	return w.orders>>i&1 > 0 && w.healthy(i) && w.m[i].bin == oldBinary &&
		(m.variant != "signal first" || int(w.leader) != i)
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
