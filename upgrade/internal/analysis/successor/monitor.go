package successor

import (
	"context"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const (
	resendInterval = 10 * time.Second // time between new baselines, which receivers write to disk
	refreshAlarm   = time.Minute      // time between updates of a degraded result's figures
)

// A Config has the parts that a Monitor uses.
type Config struct {
	Self    string
	Started *guard.Started
	Cluster cluster.Membership
	Peers   *peer.Others
	Canary  *canary.Analyzer
	Meter   *traffic.Meter // may be nil

	// The entries that this member has rejected; may return nil.
	Rejections    func() *replica.Rejections
	WhyNoRollback func(context.Context) (why string, known bool) // turn.Checker.WhyNoRollback
	Unready       func(context.Context) bool                     // health.Monitor.Failing

	// These are methods of integrity.Monitor.
	Damaged         func() string
	DamagedAsLeader func() bool

	LastRun func() runstate.Run // the run that the control loop last saw

	InFleet    bool
	MinHealthy time.Duration // as configured on this member
	Wake       func()        // wakes the control loop
	Log        record.Logger
}

// A Monitor implements the leader's trial in one process, as either the old or the new leader. It is safe for
// concurrent use.
type Monitor struct {
	c      Config
	wakeup chan struct{}
	damage chan struct{} // wakes Run

	poller poller // only Check and its findings use it

	mu          sync.Mutex
	upcoming    upcomingTrial
	upgraded    bool   // this member has finished its turn, and the run is still in progress
	coordinator string // the leader according to the run
	trial       *trial // nil unless this member is an upgraded voter

	// Data from the old leader, which may arrive before the trial begins.
	received     journal.LeaderBaseline
	transferFrom string // the leader that has announced a transfer
	transferAt   time.Time

	// unfinished is the baseline of the last leadership transfer, until a run finishes. If that run is cancelled or fails,
	// the next one may begin under an upgraded leader, whose own traffic proves nothing.
	unfinished journal.LeaderBaseline

	// State of this member as the old leader.
	sent   journal.LeaderBaseline
	sentAt time.Time
	final  bool // sent is from just before the transfer
}

// New returns a Monitor, which tests a new binary as the cluster's leader. It resumes any such trial from the local
// journal, since the shared record may be unreadable.
func New(c Config) *Monitor {
	m := &Monitor{
		c:      c,
		wakeup: make(chan struct{}, 1),
		damage: make(chan struct{}, 1),
	}

	bake := c.Started.Journal.Now().Bake
	if bake.Leader.Run != "" && c.Started.Observed() {
		m.begin(bake.Leader.Run, bake.Run)
	}

	// A member may be elected before its upgrade is accepted.
	m.poller.inOwnTrial = !c.InFleet && c.Started.OnTrial() && !c.Started.Journal.Now().IsRollback()
	return m
}

// begin starts or resumes this member's trial as the leader in run. chain identifies the run across retries. The caller
// holds m.mu.
func (m *Monitor) begin(run, chain string) {
	stored := m.c.Started.Journal.Now()
	m.trial = &trial{run: run, chain: chain, limit: limits.MaxTrial}
	if stored.OldLeader.Run == run {
		m.trial.setBaseline(stored.OldLeader, m.c.Meter)
	}

	resumed := stored.Bake.Leader.Run == run
	if resumed {
		m.trial.failure = stored.Bake.Leader.Failure
	} else {
		m.editJournal(func(j *journal.Journal) { j.Bake.Leader = journal.Leadership{Run: run} })
	}

	// The old leader's baseline may have arrived before the trial.
	m.applyReceived()
	wait.Signal(m.wakeup)
}

// end discards the trial of this binary as the leader, and stops counting traffic for it. The caller holds m.mu.
func (m *Monitor) end() {
	m.trial = nil
	m.c.Meter.Watch(traffic.PreviousLeader, nil)
}

// editJournal applies edit to the journal, unless this member has begun another upgrade or rollback. It only logs
// errors.
func (m *Monitor) editJournal(edit func(*journal.Journal)) {
	store := m.c.Started.Journal
	if !store.Now().Idle() {
		return
	}
	if err := store.Note(edit); err != nil {
		m.c.Log.Warn("cannot record the leader's trial in the journal", "error", err)
	}
}

// blame marks the running binary as failed in the journal, so that later upgrades to it are refused (the failed-before
// check). The caller holds m.mu.
func (m *Monitor) blame() {
	if m.trial.blamed {
		return
	}
	m.trial.blamed = true

	m.editJournal(func(j *journal.Journal) {
		if j.Bake.Program == "" {
			return
		}
		j.Blame(journal.FailedBinary{
			Program: j.Bake.Program,
			Version: j.Bake.Version,
			Why:     "failed as the leader, or in a snapshot",
			Cause:   journal.CauseLeader,
		})
	})
}

// Observe starts, updates or ends the leader's trial, which tests this member's new binary as the leader, according to
// the control loop's view. It stores the trial's result in v.Local.LeaderTrial, and also in v.Local.Analysis if it is
// more significant than the result there.
func (m *Monitor) Observe(v *decide.View) {
	v.Local.UnknownExits = m.c.Started.Journal.Now().Bake.RunOfUnknownExits()
	if v.Local.Standing.Damaged != "" {
		// Wake the goroutine that transfers leadership away from a damaged member.
		wait.Signal(m.damage)
	}

	m.storeBaselineIfLeadingRollback(v)

	m.mu.Lock()
	defer m.mu.Unlock()

	m.saveFactsOfRun(v)

	if m.trialDue(v) {
		m.begin(v.Run.ID, v.Run.Chain())
	}
	m.updateWatch(v) // a watch is a trial that only checks for total failure
	m.storeRollbackBar(&v.Run)
	if m.trial == nil {
		return
	}

	m.followRun(v)
	if m.trial.obsolete(&v.Run) {
		m.end()
		return
	}
	m.reportResult(v)
}

// storeBaselineIfLeadingRollback stores this member's traffic baseline if it leads a rollback, since it may lose an
// election before it sends one. The caller must not hold m.mu.
func (m *Monitor) storeBaselineIfLeadingRollback(v *decide.View) {
	if v.Run.Kind == tracking.KindRollback && v.Leads() && electsLeaders(v) {
		const transfer = false
		m.Question(*v, transfer) // building the question stores the baseline
	}
}

// saveFactsOfRun copies from v the facts that are needed outside the control loop. The caller holds m.mu.
func (m *Monitor) saveFactsOfRun(v *decide.View) {
	m.upgraded = decide.AnalyzesCanaries(&v.Run) && electsLeaders(v) && hasFinishedTurn(v)
	m.coordinator = v.Run.Leader
	if v.Run.Status == tracking.Finished {
		m.unfinished = journal.LeaderBaseline{} // this baseline is kept only until a run finishes
	}
	if v.Local.OnTrial { // the binary is still in its ordinary trial, which precedes the leader's trial
		m.updateUpcoming(v)
	}
}

// electsLeaders reports whether the members of v elect a leader among themselves, unlike a fleet or a standalone
// server.
func electsLeaders(v *decide.View) bool { return !v.Fleet && !v.Standalone() }

// hasFinishedTurn reports whether the local member has finished its turn in the run of v, and still runs that binary.
func hasFinishedTurn(v *decide.View) bool {
	// After a local rollback, the report is at first still that of the new binary.
	reportIsCurrent := v.Reports[v.Self].Program == v.Local.Digest
	return v.Finished(v.Self) && reportIsCurrent && !v.Local.OnTrial
}

// trialDue reports whether this member is an upgraded voter whose trial in the run of v has yet to begin. The caller
// holds m.mu.
func (m *Monitor) trialDue(v *decide.View) bool {
	self, _ := v.MemberOf(v.Self)
	if !m.upgraded || !self.Voter || !m.c.Started.Observed() {
		return false
	}

	// The trial replaces a watch, and the trial of an earlier run.
	return m.trial == nil || m.trial.watch || m.trial.run != v.Run.ID
}

// storeRollbackBar copies to the journal why no member may roll back run, if run has installed this binary.
func (m *Monitor) storeRollbackBar(run *runstate.Run) {
	why := decide.RollbackBar(run)
	if why == "" {
		return
	}

	bake := m.c.Started.Journal.Now().Bake
	if bake.Run == run.Chain() && bake.Barred == "" {
		m.editJournal(func(j *journal.Journal) { j.Bake.Barred = why })
	}
}

// followRun adapts the leader's trial to the current run, which may no longer be the run that began the trial. The
// caller holds m.mu.
func (m *Monitor) followRun(v *decide.View) {
	trial := m.trial
	current := &v.Run

	switch {
	case trial.watch:
		// A watch is a trial that only checks for total failure. The operator turns it off along with the leader's
		// trial, but only for the upgrade (the chain of runs) that the watch belongs to.
		trial.skipped = current.Chain() == trial.chain && !decide.HasLeaderTrial(current)

	case current.ID == trial.run && current.Status == tracking.Working:
		// The run that began the trial is still in progress.
		trial.skipped = !decide.HasLeaderTrial(current)
		trial.applyRules(&current.Rules)

	case decide.Continues(*current, trial.chain):
		// A retry or a rollback has followed the trial's run. The trial goes on, since this member may still be elected
		// before it rolls back.
		failedAsLeader := current.ID == decide.LeaderRollback(trial.run)
		if failedAsLeader && !v.HadUnknownExits(trial.run) {
			// No exit of unknown cause, which might have been intended, explains the failure. The binary is at fault.
			m.blame()
		}

	case trial.inRun():
		// The upgrade is over, but the trial has yet to record that.
		m.noteEndOfRun()
	}

	if !trial.inRun() && current.Status == tracking.Finished {
		trial.finished = true // all members are upgraded
	}
}

// noteEndOfRun continues the trial after its run, where a failure only raises the alarm. The caller holds m.mu.
func (m *Monitor) noteEndOfRun() {
	trial := m.trial
	if trial.failure != "" { // the run has ended without a rollback, so only the alarm can report the failure
		trial.finding = rule.Finding{Verdict: rule.Failed, Text: trial.failure}
		m.blame()
	}

	trial.ended = time.Now()
	trial.failure = ""
	m.editJournal(func(j *journal.Journal) { j.Bake.Leader = journal.Leadership{} })
}

// Sample adds one second of this member's traffic to the leader's trial, if there is one. resources may be nil.
func (m *Monitor) Sample(s traffic.Sample, resources *rule.Resources) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.trial != nil {
		m.trial.add(s, resources)
	}
}
