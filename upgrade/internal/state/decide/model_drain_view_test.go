package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file derives a member's View from a state of the search of drains. Reports, checks and the plan are always
// current, since the searches of runs cover their delays.

// longAfter exceeds every time limit.
const longAfter = 24 * time.Hour

// rules returns the limits of every run, drain and rolling restart.
func (s *drainSearch) rules() tracking.Rules {
	return tracking.Rules{
		MaxUnavailable: 1, MemberTimeout: time.Hour, RestartLease: time.Minute, AllowOutage: s.allowOutage,
	}
}

// view returns what member i observes.
func (s *drainSearch) view(c *drainCluster, i int) View {
	run := &c.record.run
	v := View{
		Now: modelNow, Self: memberName(i), Boot: runningBoots[i], Run: *run,
		Fleet: s.fleet(), MinAvailable: s.minAvailable, Reports: make(map[string]runstate.Report, s.members),
	}
	if c.running() {
		v.Plan = runstate.Plan{Run: run.ID, Rules: run.Rules, Forgotten: run.Forgotten}
	}

	for k, m := range c.members[:s.members] {
		if m.evicted {
			continue
		}

		name := memberName(k)
		v.Reports[name] = c.report(k)
		v.Members = append(v.Members, cluster.Member{
			ID: cluster.MemberID(name), Voter: true, Healthy: !m.down, Leader: int(c.leader) == k,
		})
	}

	s.observeLocal(c, i, &v)
	return v
}

// observeLocal fills in v.Local for member i.
func (s *drainSearch) observeLocal(c *drainCluster, i int, v *View) {
	m := c.members[i]
	l := &v.Local

	l.Version = m.version.String()
	l.Digest = m.version.String()
	l.VerifiedSums = v.Run.Archive.Sums
	l.TransferUnsupported = s.fixedLeader
	l.CanCatchUp = s.fleet() && v.CatchUpKind() != ""
	l.Rejoin = v.Reports[v.Self].Rejoin
	l.Restart = LocalRestart{DrainedFor: m.drainedFor.id(), Confirmed: m.confirmed}
	l.Replies = v.Reports

	if m.askedInRestart {
		l.Restart.Nonce = v.Boot
	}
	if m.askedInRun {
		l.Nonce = v.Boot
		l.Drained = true
		l.NeedsCleanup = true
	}
}

// report returns the report of member i.
func (c *drainCluster) report(i int) runstate.Report {
	run := &c.record.run
	boot := runningBoots[i]
	version := c.members[i].version.String()

	r := runstate.Report{
		Boot: boot, FeaturesOf: boot, Features: []string{features.Label}, Version: version, Program: version,
		Holds: run.Archive.Sums, HoldsFor: run.ID,
	}
	if !c.running() {
		return r
	}

	r.Checked = &runstate.Checked{Run: run.ID, Version: run.Archive.Version, Target: run.Archive.Version}
	switch t := c.runTurn(i); {
	case t == nil:
	case t.State == tracking.Rejoining && t.NewBoot == boot:
		r.Rejoin = &runstate.Rejoin{Run: run.ID, Attempt: t.Attempt, Boot: boot, Program: version}
	case t.State == tracking.Accepted:
		r.Last = &runstate.LastWord{Run: run.ID, Attempt: t.Attempt, Program: version, Version: version}
	}
	return r
}

// expireRestartLimits makes every limit of the drain or rolling restart in v expire.
func expireRestartLimits(v *View) {
	v.Now = v.Now.Add(longAfter)
	v.Local.Restart.Elapsed = longAfter
}

// expireRunLimits makes every limit of the upgrade or rollback in v expire.
func expireRunLimits(v *View) {
	expired := map[string]time.Duration{"": longAfter}
	for _, name := range modelNames {
		expired[name] = longAfter
	}

	v.Local.LocalTimers = LocalTimers{
		Spent: expired, InStateFor: expired, RequestedFor: expired, AbsentFor: expired, WaitedFor: expired,
		CoordinatedFor: longAfter,
	}
}
