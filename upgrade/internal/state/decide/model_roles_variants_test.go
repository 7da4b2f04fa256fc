package decide

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/runstate"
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
		variant string
		config  modelConfig
		breaks  string
	}{
		// A member does not report why it runs the old binary again.
		{variant: "silent rollback", config: fromLastTurn("", budgets{localRollback: 1}), breaks: "20"},
		{variant: "silent rollback", config: fromLastTurn(crashesAsFollower, budgets{}), breaks: "20"},
		// The old leader restarts as soon as another member leads.
		{variant: "no leader's trial", config: fromLastTurn(failsAsLeader, budgets{}), breaks: "21"},
		// The loop trusts the reports, and queries no member.
		{variant: "no witnesses", config: fromLastTurn(stallsAsFollower, budgets{stall: 1}), breaks: "22"},
		{variant: "no witnesses", config: fromLastTurn(stallsAsFollower, budgets{stall: 1}), breaks: "23"},
		// The first crash of a leader fails the run.
		{variant: "one crash", config: fromLastTurn("", budgets{crash: 1}), breaks: "24"},
		// The new leader never has a verdict.
		{variant: "endless trial", config: fromLastTurn("", budgets{}), breaks: "L2"},
		// A rollback waits for a stalled member as an upgrade does.
		{variant: "rollback waits", config: fromLastTurn(stallsAsFollower, budgets{stall: 1, now: 1}), breaks: "L2"},
		// A failing leader reports that, and waits for the run.
		{variant: "keeps leadership", config: fromLastTurn(failsAsLeader, budgets{}), breaks: "L3"},
		// A member judges itself as the leader only until the rollback begins.
		{variant: "stays in a rollback", config: fromLastTurn(hangsAsLeader, budgets{move: 1}), breaks: "L3"},
		// The run fails, and leaves the rollback to an operator.
		{variant: "no automatic rollback", config: fromLastTurn(failsAsLeader, budgets{}), breaks: "L4"},
		{variant: "no automatic rollback", config: snapshotTrial(crashesInSnapshot, budgets{}), breaks: "L4"},
		// The last voter restarts right after the leader's trial.
		{variant: "no snapshot trial", config: snapshotTrial(crashesInSnapshot, budgets{}), breaks: "26"},
		// An error of Persist is only reported.
		{variant: "ignores Persist", config: snapshotTrial(cannotPersist, budgets{}), breaks: "26"},
		// The coordinator never learns the outcome.
		{variant: "endless snapshot", config: snapshotTrial("", budgets{}), breaks: "L2"},
		// The coordinator chooses the follower without regard to the health of the others.
		{variant: "any follower", config: snapshotTrial("", budgets{crash: 1}), breaks: "27"},
		// A new coordinator chooses another follower.
		{variant: "chooses again", config: snapshotTrial("", budgets{move: 1}), breaks: "27"},
		// The last voter transfers leadership however often it has returned.
		{variant: "endless elections", config: fromLastTurn("", budgets{move: 2}), breaks: "28"},
		// The last voter waits forever for the report of the deposed leader.
		{variant: "endless loss report", config: fromLastTurn("", budgets{move: 2}), breaks: "L2"},
		// The coordinator ignores Run.NoRollback.
		{
			variant: "no bar",
			config:  modelConfig{members: 3, late: true, patient: true, release: failsAsLeader, fatalEntry: true},
			breaks:  "29",
		},
		// The last voter transfers leadership before it handles an alarm.
		{variant: "transfers in an alarm", config: fromLastTurn(failsFollowers, budgets{}), breaks: "30"},
		// The rollback takes the members in their usual order.
		{variant: "usual order", config: snapshotTrial(crashesInSnapshot, budgets{move: 1}), breaks: "31"},
	} {
		c.config.expectViolation(t, c.variant, c.breaks)
	}
}

// brokenInRoles implements the variants of TestModelRolesVariants that alter Next.
func (m *model) brokenInRoles(v View) Step {
	switch m.variant {
	case "no leader's trial":
		v.Run.Turns = slices.Clone(v.Run.Turns)
		for i := range v.Run.Turns {
			v.Run.Turns[i].LeaderTrial = 0
		}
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
		if v.Run.Kind == tracking.KindRollback && slices.ContainsFunc(v.participantIDs(), v.Stalled) {
			return v.memberStep()
		}
	case "no automatic rollback":
		s := Next(v)
		s.Run.Back = runstate.Back{}
		return s
	}
	return m.brokenInWait(v)
}

// brokenInWait implements the variants for the steps of model_wait_test.go.
func (m *model) brokenInWait(v View) Step {
	v.Run.Turns = slices.Clone(v.Run.Turns)
	v.Reports = maps.Clone(v.Reports)
	v.Members = slices.Clone(v.Members)

	others := func(edit func(*runstate.Report)) {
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
		others(func(r *runstate.Report) {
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
		if own == nil || own.Returns < limits.MaxLeadershipReturns {
			break
		}
		if own.To != "" {
			own.Returns = 0
		} else if v.Run.Boot == v.Boot {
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
			others(func(r *runstate.Report) { r.Analysis = nil })
		}

	case "usual order":
		if v.Run.Kind == tracking.KindRollback {
			others(func(r *runstate.Report) { r.Standing.Run = "" })
		}
	}

	return Next(v)
}
