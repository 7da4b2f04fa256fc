package decide

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// Each property of TestModelRoles is violated by a variant that lacks the rule behind it.
func TestModelRolesVariants(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	fromLastTurn := func(r release, b budgets) modelConfig {
		return modelConfig{members: 3, late: true, patient: true, release: r, budget: b}
	}
	snapshotTrial := func(r release, b budgets) modelConfig {
		return modelConfig{members: 3, late: true, patient: true, snapshots: true, release: r, budget: b}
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
		{"no automatic rollback", snapshotTrial(crashesInSnapshot, budgets{}), "L4"},
		// The last voter restarts right after the leader's trial.
		{"no snapshot trial", snapshotTrial(crashesInSnapshot, budgets{}), "26"},
		// An error of Persist is only reported.
		{"ignores Persist", snapshotTrial(cannotPersist, budgets{}), "26"},
		// The coordinator never learns the outcome.
		{"endless snapshot", snapshotTrial("", budgets{}), "L2"},
		// The coordinator chooses the follower without regard to the health of the others.
		{"any follower", snapshotTrial("", budgets{crash: 1}), "27"},
		// A new coordinator chooses another follower.
		{"chooses again", snapshotTrial("", budgets{move: 1}), "27"},
		// The last voter transfers leadership however often it has returned.
		{"endless elections", fromLastTurn("", budgets{move: 2}), "28"},
		// The last voter waits forever for the report of the deposed leader.
		{"endless loss report", fromLastTurn("", budgets{move: 2}), "L2"},
		// The coordinator ignores Run.NoRollback.
		{"no bar", modelConfig{members: 3, late: true, patient: true, release: failsAsLeader, fatalEntry: true}, "29"},
		// The last voter transfers leadership before it handles an alarm.
		{"transfers in an alarm", fromLastTurn(failsFollowers, budgets{}), "30"},
		// The rollback takes the members in their usual order.
		{"usual order", snapshotTrial(crashesInSnapshot, budgets{move: 1}), "31"},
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
				r.Standing.LeaderCrashes *= limits.MaxLeaderCrashesInRun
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
	return m.brokenInWait(v)
}

// brokenInWait implements the variants for the steps of model_wait_test.go.
func (m *model) brokenInWait(v View) Step {
	v.Run.Turns = slices.Clone(v.Run.Turns)
	v.Reports = maps.Clone(v.Reports)
	v.Members = slices.Clone(v.Members)
	others := func(edit func(*tracking.Report)) {
		for id, r := range v.Reports {
			if id != v.Self {
				edit(&r)
				v.Reports[id] = r
			}
		}
	}
	own := v.Run.Turn(v.Self)
	switch m.variant {
	case "no snapshot trial":
		v.Local.Snapshots = false
	case "ignores Persist":
		others(func(r *tracking.Report) {
			r.Snapshot = strings.Replace(r.Snapshot, string(SnapshotFailed), string(SnapshotSlow), 1)
		})
	case "endless snapshot":
		v.Local.Snapshot = ""
	case "any follower":
		for i := range v.Members {
			v.Members[i].Healthy = true
		}
	case "chooses again":
		s := Next(v)
		if s.Run.Takeover > v.Run.Takeover && len(s.Run.Turns) > 0 {
			s.Run.Turns[0].Snapshot = ""
		}
		return s
	case "endless elections":
		if own != nil && own.Returns >= limits.MaxLeadershipReturns && own.To != "" {
			own.Returns = 0
		} else if own != nil && own.Returns >= limits.MaxLeadershipReturns && v.Run.Boot == v.Boot {
			return v.TurnStep(v.Self, own.State, "", func(t *tracking.Turn) { t.To = memberName(1) })
		}
	case "endless loss report":
		v.Local.CoordinatedFor = 0
	case "no bar":
		if v.Leads() && !v.Local.Escaped {
			v.Run.NoRollbackOf = ""
		}
	case "transfers in an alarm":
		if own != nil {
			others(func(r *tracking.Report) { r.Analysis = nil })
		}
	case "usual order":
		if v.Run.Kind == tracking.KindRollback {
			others(func(r *tracking.Report) { r.Standing.Run = "" })
		}
	}
	return Next(v)
}
