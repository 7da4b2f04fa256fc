package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// The searches of a rolling restart of all members, after a finished upgrade.
func TestModelRestart(t *testing.T) {
	oneFault := []budgets{{crash: 1}, {move: 1}, {fail: 1}}
	manyFaults := []budgets{{crash: 3}, {move: 3}, {fail: 3}, {crash: 1, move: 1, fail: 1}, {crash: 2, move: 1}}

	for _, c := range []modelConfig{
		{members: 1, milestones: []milestone{restartFinishes}},
		{members: 3, milestones: []milestone{restartFinishes}},
		{members: 3, minAvailable: 2, milestones: []milestone{restartFinishes}},
		{members: 3, fixed: true, milestones: []milestone{restartFinishes}},
		{members: 3, badSetting: true},
	} {
		search := func(size int, prompt bool, faults []budgets) {
			for _, c.budget = range faults {
				c.budget.restart = 1
				c.budget.cancel = 1
				c.begins = finishedUpgrade
				c.size = size
				c.prompt = prompt
				c.run(t)
			}
		}
		search(middle, true, oneFault)
		search(slow, true, manyFaults)
		search(slow, false, oneFault)
	}
}

// promptSearch runs c as a prompt search that must meet milestones. By default, it begins after the upgrade.
func promptSearch(t *testing.T, c modelConfig, milestones ...milestone) {
	if c.begins == startedUpgrade {
		c.begins = finishedUpgrade
	}
	c.prompt = true
	c.milestones = milestones
	c.run(t)
}

// The searches of drains, also beside rollbacks. With five voters, a single caller and members that need no turn keep
// the number of states down.
func TestModelDrain(t *testing.T) {
	tiertest.Slow(t)
	search := func(c modelConfig, milestones ...milestone) { promptSearch(t, c, milestones...) }

	// Drains alone.
	search(modelConfig{size: small, members: 3, callers: 3}, allRebooted)
	search(modelConfig{size: middle, members: 2, outage: true, callers: 2, budget: budgets{cancel: 1, crash: 1}})
	search(modelConfig{size: middle, members: 2, outage: true, callers: 2, budget: budgets{move: 1}}, holderResigns)
	search(modelConfig{size: middle, members: 3, callers: 2, budget: budgets{cancel: 1, crash: 1}}, allRebooted)
	search(modelConfig{size: middle, members: 3, callers: 2, budget: budgets{cancel: 1, move: 1}}, holderResigns)
	search(modelConfig{size: middle, members: 3, callers: 2, budget: budgets{fail: 1}}, allRebooted)
	search(modelConfig{size: middle, members: 3, fixed: true, callers: 2, budget: budgets{cancel: 1, crash: 1}})
	search(modelConfig{size: slow, members: 3, callers: 3, budget: budgets{cancel: 1, crash: 1, move: 1}})
	search(modelConfig{size: slow, members: 3, callers: 2, budget: budgets{cancel: 1, crash: 2}})
	search(modelConfig{size: slow, members: 3, callers: 3, budget: budgets{cancel: 2, move: 2}})

	// Three voters, whose rollback waits for the holder.
	search(modelConfig{size: middle, members: 3, callers: 1, budget: budgets{back: 1}}, rollbackBlocked)
	search(modelConfig{size: middle, members: 3, callers: 2, patient: true, budget: budgets{back: 1}}, rollbackBlocked)
	search(modelConfig{size: slow, members: 3, callers: 2, budget: budgets{back: 1, cancel: 1}})
	search(modelConfig{size: slow, members: 3, fixed: true, callers: 2, budget: budgets{back: 1, crash: 1}})

	// Five voters, whose rollback leaves it out.
	five := func(size int, patient bool, faults budgets) modelConfig {
		faults.back = 1
		return modelConfig{size: size, members: 5, outdated: 3, callers: 1, patient: patient, budget: faults}
	}
	search(five(small, true, budgets{}), rollbackBeside, holderFollows)
	search(five(middle, false, budgets{}), rollbackBeside, holderFollows)
	search(five(middle, true, budgets{cancel: 1}), holderFollows)
	search(five(middle, true, budgets{move: 1}), holderResigns, holderFollows)
	search(five(slow, true, budgets{crash: 1}), holderFollows)
	search(five(slow, false, budgets{cancel: 1, move: 1}))

	twoCallers := five(slow, true, budgets{cancel: 1})
	twoCallers.callers = 2
	search(twoCallers, holderFollows)

	twoTurns := five(slow, true, budgets{})
	twoTurns.outdated = 2
	search(twoTurns, rollbackBeside, holderFollows)

	// Fleets.
	fleet := func(size, minAvailable, callers int, faults budgets) modelConfig {
		return modelConfig{size: size, members: 3, minAvailable: minAvailable, callers: callers, budget: faults}
	}
	search(fleet(middle, 2, 2, budgets{crash: 1}), allRebooted, holderEvicted)
	search(fleet(middle, 2, 2, budgets{halt: 1}))
	search(fleet(middle, 2, 2, budgets{move: 1}), holderResigns)
	search(fleet(slow, 2, 2, budgets{cancel: 1, crash: 1, halt: 1}))
	search(fleet(slow, 1, 1, budgets{back: 1}), catchUpBeside)

	patient := func(c modelConfig) modelConfig {
		c.patient = true
		return c
	}
	search(patient(fleet(middle, 1, 1, budgets{back: 1})), rollbackBeside)
	search(patient(fleet(large, 1, 1, budgets{back: 1, crash: 1})))
	search(patient(fleet(slow, 1, 1, budgets{back: 1, move: 1})))

	behind := func(c modelConfig) modelConfig {
		c.outdated = 1
		return c
	}
	search(behind(fleet(middle, 1, 1, budgets{})), catchUpBeside)
	search(behind(fleet(slow, 1, 2, budgets{crash: 1})), catchUpBeside)
}

// The searches with a member that only fails after its restart, or that is busy.
func TestModelHeldAndBusy(t *testing.T) {
	for _, c := range []modelConfig{
		{size: middle, members: 3, callers: 2},
		{size: middle, members: 3, budget: budgets{restart: 2}},
		{size: middle, members: 3, callers: 1, patient: true, budget: budgets{back: 1}},
		{size: middle, members: 3, callers: 1, patient: true, begins: staged},
		{size: middle, members: 5, outdated: 3, callers: 1, patient: true, budget: budgets{back: 1}},
		{size: slow, members: 3, callers: 1, budget: budgets{restart: 1, cancel: 1, crash: 1}},
		{size: slow, members: 3, minAvailable: 1, callers: 1, patient: true, budget: budgets{back: 1}},
		{size: slow, members: 5, outdated: 3, callers: 1, patient: true, budget: budgets{back: 1, crash: 1}},
	} {
		c.badPatch = true
		promptSearch(t, c, heldOvertaken)
	}

	for _, c := range []modelConfig{
		{size: middle, members: 3, callers: 2},
		{size: middle, members: 3, budget: budgets{restart: 1}},
		{size: slow, members: 3, callers: 3, budget: budgets{restart: 1, move: 1}},
		{size: slow, members: 3, minAvailable: 2, callers: 2, budget: budgets{crash: 1}},
	} {
		c.busy = true
		promptSearch(t, c, busyOvertaken)
	}
}

// The searches in which an upgrade, its rollback, a rolling restart and a drain come in every order, and interleave.
func TestModelAllTurns(t *testing.T) {
	for _, c := range []modelConfig{
		{size: small, members: 1, outage: true, prompt: true, patient: true},
		{size: middle, members: 1, outage: true, prompt: true, budget: budgets{cancel: 1}},
		{size: middle, members: 1, outage: true, prompt: true, patient: true, budget: budgets{crash: 1}},
		{size: middle, members: 3, prompt: true, patient: true},

		{size: slow, members: 1, outage: true, prompt: true, budget: budgets{cancel: 1, crash: 1}},
		{size: slow, members: 2, outage: true, prompt: true, patient: true, budget: budgets{cancel: 1, crash: 1}},
		{size: slow, members: 3, prompt: true},
		{size: slow, members: 3, prompt: true, patient: true, budget: budgets{cancel: 1, move: 1}},
		{size: slow, members: 3, prompt: true, patient: true, budget: budgets{crash: 1}},
		{size: slow, members: 3, prompt: true, patient: true, fixed: true, budget: budgets{crash: 1}},

		// With every delay.
		{size: slow, members: 1, outage: true, budget: budgets{cancel: 1}},
		{size: slow, members: 1, outage: true, budget: budgets{crash: 1}},
		{size: slow, members: 2, outage: true, patient: true},
	} {
		c.begins = staged
		c.callers = 1
		c.restartsLast = true
		c.budget.restart = 1
		c.budget.back = 1
		c.milestones = []milestone{upgradeFinishes, restartFinishes, rollbackBlocked, allFourFinish}
		c.run(t)
	}
}
