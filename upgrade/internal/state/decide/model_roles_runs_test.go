package decide

import "testing"

// The searches with releases that fail in one role, stalled members and local rollbacks: see model_roles_test.go.
func TestModelRoles(t *testing.T) {
	for _, c := range []modelConfig{
		// Releases that cannot lead. With timeouts, only the invariants are judged.
		{size: small, members: 3, late: true, patient: true, release: failsAsLeader},
		{size: small, members: 3, late: true, patient: true, release: hangsAsLeader},
		{size: middle, members: 3, late: true, release: failsAsLeader},
		{size: slow, members: 3, late: true, patient: true, release: crashesAsLeader},
		{size: slow, members: 3, late: true, patient: true, release: failsAsLeader, budget: budgets{move: 1}},
		{size: middle, members: 3, checked: true, patient: true, release: failsAsLeader},
		{size: slow, members: 3, late: true, release: hangsAsLeader},
		{size: slow, members: 3, late: true, release: crashesAsLeader},
		{size: slow, members: 3, checked: true, patient: true, release: crashesAsLeader},
		{size: slow, members: 3, checked: true, patient: true, release: failsAsLeader, budget: budgets{move: 1}},
		{size: slow, members: 3, late: true, patient: true, release: hangsAsLeader, budget: budgets{move: 1}},
		{size: slow, members: 3, checked: true, patient: true, release: hangsAsLeader, budget: budgets{crash: 1}},
		{size: large, members: 3, late: true, patient: true, release: crashesAsLeader, budget: budgets{move: 1}},

		// These may end the run for another reason, or take the last old voter away.
		{size: slow, members: 3, late: true, release: failsAsLeader, budget: budgets{localRollback: 1}},
		{size: slow, members: 3, late: true, release: failsAsLeader, budget: budgets{stall: 1}},

		// Local rollbacks.
		{size: middle, members: 3, late: true, release: crashesAsFollower},
		{size: middle, members: 3, checked: true, budget: budgets{localRollback: 1}},
		{size: slow, members: 3, checked: true, release: crashesAsFollower},
		{size: slow, members: 3, checked: true, budget: budgets{localRollback: 1, move: 1}},
		{size: slow, members: 3, checked: true, budget: budgets{localRollback: 1, back: 1}},

		// Stalled members.
		{size: small, members: 3, late: true, release: stallsAsFollower, budget: budgets{stall: 1}},
		{size: middle, members: 3, checked: true, budget: budgets{stall: 1}},
		{size: slow, members: 3, late: true, release: stallsAsFollower, budget: budgets{stall: 1, now: 1}},
		{size: slow, members: 3, late: true, release: stallsAsFollower, budget: budgets{stall: 1, back: 1}},
		{size: slow, members: 3, checked: true, budget: budgets{stall: 1, move: 1}},
		{size: slow, members: 3, checked: true, budget: budgets{stall: 1, now: 1}},

		// A good release, with faults in the leader's trial.
		{size: middle, members: 3, late: true, budget: budgets{crash: 1}},
		{size: middle, members: 3, late: true, budget: budgets{move: 2}},
		{size: slow, members: 3, late: true, budget: budgets{crash: 1, move: 1}},
		{size: slow, members: 3, late: true, budget: budgets{crash: 2}},
	} {
		c.run(t)
	}
}

// The searches of the last voter's wait, which begin at its turn: see model_wait_test.go.
func TestModelWait(t *testing.T) {
	for _, c := range []modelConfig{
		// The snapshot trial.
		{size: small, snapshots: true},
		{size: small, snapshots: true, noLeaderTrial: true},
		{size: small, snapshots: true, patient: true, release: crashesInSnapshot},
		{size: middle, snapshots: true, patient: true, release: crashesInSnapshot, noLeaderTrial: true},
		{size: middle, snapshots: true, release: crashesInSnapshot},
		{size: small, snapshots: true, release: cannotPersist},
		{size: middle, snapshots: true, release: cannotPersist, noLeaderTrial: true},
		{size: middle, snapshots: true, patient: true, budget: budgets{crash: 1}},
		{size: middle, snapshots: true, patient: true, budget: budgets{move: 1}},
		{size: slow, snapshots: true, patient: true, release: crashesInSnapshot, budget: budgets{crash: 1}},
		{size: middle, snapshots: true, patient: true, release: crashesInSnapshot, budget: budgets{move: 1}},
		{size: slow, snapshots: true, patient: true, release: cannotPersist, budget: budgets{crash: 1}},
		{size: middle, snapshots: true, patient: true, release: cannotPersist, budget: budgets{move: 1}},
		{
			size:          slow,
			snapshots:     true,
			patient:       true,
			release:       cannotPersist,
			noLeaderTrial: true,
			budget:        budgets{crash: 1, move: 1},
		},

		// Leadership returns to the last voter.
		{size: middle, snapshots: true, patient: true, release: cannotPersist, budget: budgets{move: 2}},
		{size: slow, patient: true, budget: budgets{crash: 1, move: 1}},
		{size: middle, patient: true, release: failsFollowers},

		// The old binary crashes on an entry of the new leader.
		{size: middle, fatalEntry: true},
		{size: middle, fatalEntry: true, patient: true, snapshots: true},
		{size: middle, fatalEntry: true, patient: true, budget: budgets{cancel: 1}},
		{size: middle, fatalEntry: true, patient: true, budget: budgets{move: 1}},
		{size: slow, fatalEntry: true, release: failsAsLeader},
	} {
		c.members = 3
		c.late = true
		c.run(t)
	}
}
