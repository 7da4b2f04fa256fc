package decide

import (
	"maps"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// Each property of TestModelRoles is violated by a variant that lacks the rule behind it.
func TestModelRolesVariants(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	fromLastTurn := func(r release, b budgets) modelConfig {
		return modelConfig{members: 3, late: true, patient: true, release: r, budget: b}
	}
	for _, c := range []struct {
		name string
		modelConfig
		want string
	}{
		// A member does not report why it runs the old binary again.
		{"silent rollback", fromLastTurn("", budgets{localRollback: 1}), "20"},
		{"silent rollback", fromLastTurn(crashesAsFollower, budgets{}), "20"},
		// The old leader restarts as soon as another member leads.
		{"no leader's trial", fromLastTurn(failsAsLeader, budgets{}), "21"},
		// The loop trusts the reports, and queries no member.
		{"no witnesses", fromLastTurn(stallsAsFollower, budgets{stall: 1}), "22"},
		{"no witnesses", fromLastTurn(stallsAsFollower, budgets{stall: 1}), "23"},
		// The first crash of a leader fails the run.
		{"one crash", fromLastTurn("", budgets{crash: 1}), "24"},
		// The new leader never has a verdict.
		{"endless trial", fromLastTurn("", budgets{}), "L2"},
		// A rollback waits for a stalled member as an upgrade does.
		{"rollback waits", fromLastTurn(stallsAsFollower, budgets{stall: 1, now: 1}), "L2"},
		// A failing leader reports that, and waits for the run.
		{"keeps leadership", fromLastTurn(failsAsLeader, budgets{}), "L3"},
		// A member judges itself as the leader only until the rollback begins.
		{"stays in a rollback", fromLastTurn(hangsAsLeader, budgets{move: 1}), "L3"},
		// The run fails, and leaves the rollback to an operator.
		{"no automatic rollback", fromLastTurn(failsAsLeader, budgets{}), "L4"},
	} {
		c.breaks(t, c.name, c.want)
	}
}

// brokenInRoles implements the variants of TestModelRolesVariants that alter Next.
func (m *model) brokenInRoles(v View) Step {
	switch m.variant {
	case "no leader's trial":
		v.Run.Takeover++
	case "no witnesses":
		v.Local.Unconfirmed = nil
	case "one crash":
		v.Reports = maps.Clone(v.Reports)
		for id, r := range v.Reports {
			if id != v.Self {
				r.Standing.LeaderCrashes *= leaderCrashLimit
				v.Reports[id] = r
			}
		}
	case "endless trial":
		v.Local.LeaderTrial = nil
	case "rollback waits":
		if v.Run.Kind == tracking.KindRollback && slices.ContainsFunc(v.participantIDs(), v.stalled) {
			return v.memberStep()
		}
	case "no automatic rollback":
		s := Next(v)
		s.Run.Back = tracking.Back{}
		return s
	}
	return Next(v)
}
