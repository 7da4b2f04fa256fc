package decide

// What an operator may begin in a search of drains.
var (
	anyRequest   = []callKind{callUpgrade, callRestart, callRollback}
	onlyRollback = []callKind{callRollback}
)

// drainSearches lists the searches of drains. With five voters, a single caller and members that need no turn
// keep the number of states down.
var drainSearches = []struct {
	name   string
	size   int
	config drainConfig
}{
	{
		name: "standalone", size: small,
		config: drainConfig{
			members: 1, allowOutage: true, callers: 1, cancels: true, requests: anyRequest, maxLaunches: 1,
			milestones: []milestone{allRebooted, rollbackBlocked, upgradeFinishes},
		},
	},
	{
		name: "three voters", size: small,
		config: drainConfig{members: 3, callers: 3, milestones: []milestone{allRebooted}},
	},
	{
		name: "five voters, rollback", size: small,
		config: drainConfig{
			members: 5, outdated: 3, callers: 1, requests: onlyRollback, maxLaunches: 1,
			milestones: []milestone{rollbackBeside},
		},
	},

	{
		name: "standalone, faults", size: middle,
		config: drainConfig{
			members: 1, allowOutage: true, callers: 1, cancels: true, requests: anyRequest, maxLaunches: 1,
			maxFaults: 1,
		},
	},
	{
		name: "two voters", size: middle,
		config: drainConfig{
			members: 2, allowOutage: true, callers: 2, cancels: true, maxFaults: 1,
			milestones: []milestone{allRebooted, holderResigns},
		},
	},
	{
		name: "three voters, fault", size: middle,
		config: drainConfig{
			members: 3, callers: 2, cancels: true, maxFaults: 1,
			milestones: []milestone{allRebooted, holderResigns},
		},
	},
	{
		name: "three voters, requests", size: middle,
		config: drainConfig{
			members: 3, callers: 2, requests: anyRequest, maxLaunches: 1,
			milestones: []milestone{rollbackBlocked, upgradeFinishes},
		},
	},
	{
		name: "fixed leader", size: middle,
		config: drainConfig{
			members: 3, fixedLeader: true, callers: 2, cancels: true, maxFaults: 1,
			milestones: []milestone{allRebooted},
		},
	},
	{
		name: "five voters, rollback, fault", size: middle,
		config: drainConfig{
			members: 5, outdated: 3, callers: 1, requests: onlyRollback, maxLaunches: 1, maxFaults: 1,
			milestones: []milestone{rollbackBeside, holderResigns},
		},
	},
	{
		name: "fleet", size: middle,
		config: drainConfig{
			members: 3, minAvailable: 2, callers: 2, halts: true, maxFaults: 1,
			milestones: []milestone{allRebooted, holderEvicted},
		},
	},
	{
		name: "fleet, rollback", size: middle,
		config: drainConfig{
			members: 3, minAvailable: 1, callers: 1, requests: onlyRollback, maxLaunches: 1,
			milestones: []milestone{rollbackBeside, catchUpBeside},
		},
	},

	{
		name: "standalone, everything", size: slow,
		config: drainConfig{
			members: 1, allowOutage: true, callers: 1, cancels: true, requests: anyRequest, maxLaunches: 2,
			maxFaults: 2,
		},
	},
	{
		name: "two voters, everything", size: slow,
		config: drainConfig{
			members: 2, allowOutage: true, callers: 1, cancels: true, requests: anyRequest, maxLaunches: 1,
			maxFaults: 1,
		},
	},
	{
		name: "three voters, two faults", size: slow,
		config: drainConfig{members: 3, callers: 3, cancels: true, maxFaults: 2},
	},
	{
		name: "three voters, everything", size: slow,
		config: drainConfig{members: 3, callers: 1, cancels: true, requests: anyRequest, maxLaunches: 1, maxFaults: 1},
	},
	{
		name: "fixed leader, requests", size: slow,
		config: drainConfig{
			members: 3, fixedLeader: true, callers: 2, requests: anyRequest, maxLaunches: 1, maxFaults: 1,
		},
	},
	{
		name: "five voters, everything", size: slow,
		config: drainConfig{
			members: 5, outdated: 2, callers: 1, cancels: true, requests: onlyRollback, maxLaunches: 1, maxFaults: 1,
			milestones: []milestone{rollbackBeside},
		},
	},
	{
		name: "fleet, cancel", size: slow,
		config: drainConfig{members: 3, minAvailable: 2, callers: 2, cancels: true, halts: true, maxFaults: 1},
	},
	{
		name: "fleet, rollback, fault", size: slow,
		config: drainConfig{
			members: 3, minAvailable: 1, callers: 1, requests: onlyRollback, maxLaunches: 1, maxFaults: 1,
		},
	},
	{
		name: "fleet, catch-up", size: slow,
		config: drainConfig{
			members: 3, minAvailable: 1, outdated: 1, callers: 2, maxFaults: 1,
			milestones: []milestone{catchUpBeside},
		},
	},
}
