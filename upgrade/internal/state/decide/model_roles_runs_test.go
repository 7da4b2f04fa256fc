package decide

import "testing"

// The searches with releases that fail in one role, stalled members and local rollbacks: see model_roles_test.go.
func TestModelRoles(t *testing.T) {
	for _, c := range []struct {
		modelConfig
		size int
	}{
		// Releases that cannot lead. With timeouts, only the invariants are judged.
		{modelConfig{members: 3, late: true, patient: true, release: failsAsLeader}, small},
		{modelConfig{members: 3, late: true, patient: true, release: hangsAsLeader}, small},
		{modelConfig{members: 3, late: true, release: failsAsLeader}, middle},
		{modelConfig{members: 3, late: true, patient: true, release: crashesAsLeader}, slow},
		{modelConfig{members: 3, late: true, patient: true, release: failsAsLeader, budget: budgets{move: 1}}, slow},
		{modelConfig{members: 3, checked: true, patient: true, release: failsAsLeader}, middle},
		{modelConfig{members: 3, late: true, release: hangsAsLeader}, slow},
		{modelConfig{members: 3, late: true, release: crashesAsLeader}, slow},
		{modelConfig{members: 3, checked: true, patient: true, release: crashesAsLeader}, slow},
		{modelConfig{members: 3, checked: true, patient: true, release: failsAsLeader, budget: budgets{move: 1}}, slow},
		{modelConfig{members: 3, late: true, patient: true, release: hangsAsLeader, budget: budgets{move: 1}}, slow},
		{modelConfig{members: 3, checked: true, patient: true, release: hangsAsLeader, budget: budgets{crash: 1}}, slow},
		{modelConfig{members: 3, late: true, patient: true, release: crashesAsLeader, budget: budgets{move: 1}}, large},
		// These may end the run for another reason, or take the last old voter away.
		{modelConfig{members: 3, late: true, release: failsAsLeader, budget: budgets{localRollback: 1}}, slow},
		{modelConfig{members: 3, late: true, release: failsAsLeader, budget: budgets{stall: 1}}, slow},
		// Local rollbacks.
		{modelConfig{members: 3, late: true, release: crashesAsFollower}, middle},
		{modelConfig{members: 3, checked: true, budget: budgets{localRollback: 1}}, middle},
		{modelConfig{members: 3, checked: true, release: crashesAsFollower}, slow},
		{modelConfig{members: 3, checked: true, budget: budgets{localRollback: 1, move: 1}}, slow},
		{modelConfig{members: 3, checked: true, budget: budgets{localRollback: 1, back: 1}}, slow},
		// Stalled members.
		{modelConfig{members: 3, late: true, release: stallsAsFollower, budget: budgets{stall: 1}}, small},
		{modelConfig{members: 3, checked: true, budget: budgets{stall: 1}}, middle},
		{modelConfig{members: 3, late: true, release: stallsAsFollower, budget: budgets{stall: 1, now: 1}}, slow},
		{modelConfig{members: 3, late: true, release: stallsAsFollower, budget: budgets{stall: 1, back: 1}}, slow},
		{modelConfig{members: 3, checked: true, budget: budgets{stall: 1, move: 1}}, slow},
		{modelConfig{members: 3, checked: true, budget: budgets{stall: 1, now: 1}}, slow},
		// A good release, with faults in the leader's trial.
		{modelConfig{members: 3, late: true, budget: budgets{crash: 1}}, middle},
		{modelConfig{members: 3, late: true, budget: budgets{move: 2}}, middle},
		{modelConfig{members: 3, late: true, budget: budgets{crash: 1, move: 1}}, slow},
		{modelConfig{members: 3, late: true, budget: budgets{crash: 2}}, slow},
	} {
		c.modelConfig.run(t, c.size)
	}
}

// The searches of the last voter's wait, which begin at its turn: see model_wait_test.go.
func TestModelWait(t *testing.T) {
	for _, c := range []struct {
		modelConfig
		size int
	}{
		// The snapshot trial.
		{modelConfig{snapshots: true}, small},
		{modelConfig{snapshots: true, noLeaderTrial: true}, small},
		{modelConfig{snapshots: true, patient: true, release: crashesInSnapshot}, small},
		{modelConfig{snapshots: true, patient: true, release: crashesInSnapshot, noLeaderTrial: true}, middle},
		{modelConfig{snapshots: true, release: crashesInSnapshot}, middle},
		{modelConfig{snapshots: true, release: cannotPersist}, small},
		{modelConfig{snapshots: true, release: cannotPersist, noLeaderTrial: true}, middle},
		{modelConfig{snapshots: true, patient: true, budget: budgets{crash: 1}}, middle},
		{modelConfig{snapshots: true, patient: true, budget: budgets{move: 1}}, middle},
		{modelConfig{snapshots: true, patient: true, release: crashesInSnapshot, budget: budgets{crash: 1}}, slow},
		{modelConfig{snapshots: true, patient: true, release: crashesInSnapshot, budget: budgets{move: 1}}, middle},
		{modelConfig{snapshots: true, patient: true, release: cannotPersist, budget: budgets{crash: 1}}, slow},
		{modelConfig{snapshots: true, patient: true, release: cannotPersist, budget: budgets{move: 1}}, middle},
		{modelConfig{snapshots: true, patient: true, release: cannotPersist, noLeaderTrial: true, budget: budgets{crash: 1, move: 1}}, slow},
		// Leadership returns to the last voter.
		{modelConfig{snapshots: true, patient: true, release: cannotPersist, budget: budgets{move: 2}}, middle},
		{modelConfig{patient: true, budget: budgets{crash: 1, move: 1}}, slow},
		{modelConfig{patient: true, release: failsFollowers}, middle},
		// The old binary crashes on an entry of the new leader.
		{modelConfig{fatalEntry: true}, middle},
		{modelConfig{fatalEntry: true, patient: true, snapshots: true}, middle},
		{modelConfig{fatalEntry: true, patient: true, budget: budgets{cancel: 1}}, middle},
		{modelConfig{fatalEntry: true, patient: true, budget: budgets{move: 1}}, middle},
		{modelConfig{fatalEntry: true, release: failsAsLeader}, slow},
	} {
		c.members = 3
		c.late = true
		c.modelConfig.run(t, c.size)
	}
}
