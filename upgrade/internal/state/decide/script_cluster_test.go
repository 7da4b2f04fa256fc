package decide

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// The versions in the scripts, which also serve as the digests of their binaries.
const scriptOld, scriptNew = "1.0.0", "2.0.0"

var scriptRules = tracking.Rules{
	MaxUnavailable: 1, MemberTimeout: time.Hour, RestartLease: 30 * time.Second, MinHealthy: 10 * time.Second,
}

// A scriptCluster stands in for the engine in TestScripts. It builds views and performs steps, which always succeed
// and take no time. Next and Timers make all decisions.
type scriptCluster struct {
	t        *testing.T
	position string // file and line in the script

	shared    View // the clock, the record and the membership
	processes map[string]*scriptProcess
	elected   time.Time // when leadership last moved
	lastID    int       // for unique process IDs and nonces
}

// A scriptProcess is the current process of a member.
type scriptProcess struct {
	Local
	timers    Timers
	boot      string
	trouble   string // why it is unhealthy; "" if it is healthy
	started   time.Time
	requested time.Time // when it last requested its restart
}

func newScriptCluster(t *testing.T) *scriptCluster {
	shared := View{Now: modelNow, MinAvailable: 1, Reports: map[string]runstate.Report{}}
	return &scriptCluster{t: t, shared: shared, processes: map[string]*scriptProcess{}}
}

func (c *scriptCluster) newID() string {
	c.lastID++
	return fmt.Sprint(c.lastID)
}

func (c *scriptCluster) member(id string) *cluster.Member {
	i := slices.Index(memberIDs(c.shared.Members), id)
	if i < 0 {
		c.fatalf("unknown member %q", id)
	}
	return &c.shared.Members[i]
}

func (c *scriptCluster) process(id string) *scriptProcess {
	return c.processes[string(c.member(id).ID)]
}

func (c *scriptCluster) join(id string) {
	c.shared.Members = append(c.shared.Members, cluster.Member{ID: cluster.MemberID(id), Voter: true, Healthy: true})
	if !slices.IsSorted(memberIDs(c.shared.Members)) {
		c.fatalf("members must join in the order of their IDs")
	}
	c.start(id, scriptOld)
}

func (c *scriptCluster) elect(id string) {
	for i := range c.shared.Members {
		c.shared.Members[i].Leader = false
	}
	c.member(id).Leader = true
	c.elected = c.shared.Now
}

// start replaces the process of a member with a new one that runs version.
func (c *scriptCluster) start(id, version string) *scriptProcess {
	p := &scriptProcess{boot: c.newID(), started: c.shared.Now}
	p.Version = version
	p.Digest = version
	if version == scriptNew {
		p.Previous = scriptOld
	}
	c.processes[id] = p
	return p
}

// sleep advances the clock, after every member has started its timers for the current state.
func (c *scriptCluster) sleep(d time.Duration) {
	for id := range c.processes {
		c.view(id)
	}
	c.shared.Now = c.shared.Now.Add(d)
}

// view returns what a member observes. As in the engine, only the leader reads the plan and the other reports.
func (c *scriptCluster) view(id string) View {
	process := c.process(id)
	v := c.shared
	v.Self = id
	v.Boot = process.boot
	v.Local = process.Local

	if !v.Leads() {
		v.Reports = map[string]runstate.Report{id: v.Reports[id]}
	}
	if !v.Leads() || v.Plan.Run != v.Run.ID {
		v.Plan = runstate.Plan{}
	}

	v.Local.LeaseExpired = process.Nonce != "" && v.Now.Sub(process.requested) >= scriptRules.RestartLease
	v.Local.CanCatchUp = v.CatchUpKind() != ""
	c.observeHealth(&v, process)

	process.timers.Observe(v.Now, &v)
	return v
}

// observeHealth adds the results of health checks and trials to v, which is the view of process.
func (c *scriptCluster) observeHealth(v *View, process *scriptProcess) {
	stayedHealthy := process.trouble == "" && v.Now.Sub(process.started) >= scriptRules.MinHealthy
	v.Local.Restart.Confirmed = stayedHealthy

	if turn := v.Run.Turn(v.Self); turn != nil && turn.State == tracking.Rejoining {
		rejoin := &runstate.Rejoin{Run: v.Run.ID, Attempt: turn.Attempt, Boot: process.boot, Program: process.Digest}
		if process.trouble != "" {
			rejoin.Trouble = process.trouble
			rejoin.Reason = reasons.ServerNotReady
		}
		v.Local.Rejoin = rejoin
	}

	if process.OnTrial && v.LostTurn() {
		v.Local.Trial = &Trial{Passed: stayedHealthy}
	}
	if v.Leads() && v.Now.Sub(c.elected) >= scriptRules.MinHealthy {
		v.Local.LeaderTrial = &tracking.Analysis{Verdict: tracking.VerdictPassed}
	}
}

// step performs the next step of a member, after updating its report if Next asks for that. It returns the step in
// the words of the scripts.
func (c *scriptCluster) step(id string) string {
	if v := c.view(id); Next(v).Do == ActReport {
		c.report(v)
	}

	v := c.view(id)
	return c.perform(v, Next(v))
}

// perform carries out the step s of the member that has observed v. It returns the step in the words of the scripts.
func (c *scriptCluster) perform(v View, s Step) string {
	id := v.Self
	p := c.process(id)
	run := &c.shared.Run

	switch s.Do {
	case ActNothing:
		return "idle"

	case ActSwap, ActRestartSwap:
		*run = s.Run
		return describeWrite(v.Run, s.Run)

	case ActWritePlan:
		c.shared.Plan = runstate.Plan{Run: run.ID, Rules: run.Rules, Members: v.PlanMembers()}
		return "write plan"

	case ActFetchRelease:
		p.VerifiedSums = run.Archive.Sums
		return "fetch release"

	case ActCheck:
		checked := &runstate.Checked{
			Run:     run.ID,
			Target:  run.Archive.Version,
			Version: run.Archive.Version,
		}
		c.shared.report(id, func(r *runstate.Report) { r.Checked = checked })
		return "run checks"

	case ActPrepare:
		*run = v.TurnStep(id, tracking.Prepared, "prepared", nil).Run
		p.NeedsCleanup = true
		return describeWrite(v.Run, *run)

	case ActTransferLeadership:
		c.elect(s.To)
		return "transfer leadership to " + s.To

	case ActRequestRestart:
		p.Drained = true
		p.Nonce = c.newID()
		p.requested = v.Now

		*run = v.Draft()
		turn := run.Turn(id)
		turn.Asked = p.Nonce
		turn.Answer = ""
		turn.Waiting = nil
		return "drain and ask to restart"

	case ActUndrain:
		p.LocalRequest = LocalRequest{}
		return "serve again"

	case ActInstallAndRestart:
		next := c.start(id, run.Archive.Version)
		next.OnTrial = true
		next.Previous = p.Version
		return "restart into " + run.Archive.Version

	case ActCleanUp:
		p.LocalRequest = LocalRequest{}
		p.NeedsCleanup = false
		return "clean up"

	case ActAccept:
		p.OnTrial = false
		return "accept own binary"

	case ActCatchUp:
		c.start(id, run.Fleet.Target.Version).OnTrial = true
		return "catch up to " + run.Fleet.Target.Version

	case ActRestartAsk:
		p.Restart.Nonce = c.newID()
		*run = *v.AskRestart(run.Restart.ID, p.Restart.Nonce, time.Minute, nil)
		return "drain and ask to restart"

	case ActRestart:
		c.start(id, p.Version)
		return "restart"

	default:
		c.fatalf("unexpected action %q of %s", s.Do, id)
		return ""
	}
}

// report writes the report of the member that has observed v.
func (c *scriptCluster) report(v View) {
	p := c.process(v.Self)
	c.shared.report(v.Self, func(r *runstate.Report) {
		if t := v.AcceptedTurn(); t != nil {
			p.OnTrial = false
			v.Local.OnTrial = false
			r.Last = &runstate.LastWord{
				Run: v.Run.ID, Attempt: t.Attempt, State: tracking.Done, Version: p.Version, Program: p.Digest,
			}
		}
		if lost := v.LostBinary(); lost != nil {
			r.Last = lost
		}

		r.Boot = p.boot
		r.Version = p.Version
		r.Program = p.Digest
		r.Previous = p.Previous
		r.Keeps = []string{LastGood(&v.Run)}
		r.Features = []string{features.Label}
		r.FeaturesOf = p.boot

		r.Holds = p.VerifiedSums
		r.HoldsFor = v.Run.ID
		r.Rejoin = v.Local.Rejoin
		r.OnTrial = v.TrialBoot()
		r.Observed = v.ObservedBoot()
		r.Standing = p.Standing
		v.ReportAnalysis(r)
	})
}
