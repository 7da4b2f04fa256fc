package successor

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/replica"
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
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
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

	LastRun func() tracking.Run // the run that the control loop last saw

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
	damage chan struct{} // wakes yieldWhileDamaged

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
	m := &Monitor{c: c, wakeup: make(chan struct{}, 1), damage: make(chan struct{}, 1)}
	if b := c.Started.Journal.Now().Bake; b.Leader.Run != "" && c.Started.Observed() {
		m.begin(b.Leader.Run, b.Run)
	}
	return m
}

// begin starts or resumes this member's trial as the leader in run. chain identifies the run across retries. The caller
// holds m.mu.
func (m *Monitor) begin(run, chain string) {
	j := m.c.Started.Journal.Now()
	m.trial = &trial{run: run, chain: chain, limit: limits.MaxTrial}
	if j.OldLeader.Run == run {
		m.trial.setBaseline(j.OldLeader, m.c.Meter)
	}
	if j.Bake.Leader.Run == run {
		m.trial.failure = j.Bake.Leader.Failure
	} else {
		m.editJournal(func(j *journal.Journal) { j.Bake.Leader = journal.Leadership{Run: run} })
	}
	m.applyReceived()
	wait.Signal(m.wakeup)
}

// end discards the trial of this binary as the leader, and stops counting traffic for it. The caller holds m.mu.
func (m *Monitor) end() {
	m.trial = nil
	m.c.Meter.Watch(traffic.PreviousLeader, traffic.Routes{})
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
		if b := j.Bake; b.Program != "" {
			j.Blame(journal.FailedBinary{
				Program: b.Program, Version: b.Version, Why: "failed as the leader, or in a snapshot", Cause: journal.CauseLeader,
			})
		}
	})
}

// Observe starts, updates or ends the leader's trial, which tests this member's new binary as the leader, according to
// the control loop's view. It stores the trial's result in v.Local.LeaderTrial, and also in v.Local.Analysis if it is
// more significant than the result there.
func (m *Monitor) Observe(v *decide.View) {
	r := v.Run
	self, _ := v.MemberOf(v.Self)
	// After a local rollback, the report is at first still that of the new binary.
	finished := v.Finished(v.Self) && v.Reports[v.Self].Program == v.Local.Digest
	v.Local.UnknownExits = m.c.Started.Journal.Now().Bake.RunOfUnknownExits()
	if v.Local.Standing.Damaged != "" {
		wait.Signal(m.damage)
	}
	if r.Kind == tracking.KindRollback && v.Leads() && !v.Fleet && !v.Standalone() {
		m.Question(*v, false) // takes the baseline now, since an election may come before any question
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.upgraded = decide.AnalyzesCanaries(&r) && !v.Fleet && !v.Standalone() && finished && !v.Local.OnTrial
	m.coordinator = r.Leader
	if r.Status == tracking.Finished {
		m.unfinished = journal.LeaderBaseline{}
	}
	if v.Local.OnTrial {
		m.updateUpcoming(v)
	}
	if m.upgraded && self.Voter && m.c.Started.Observed() && (m.trial == nil || m.trial.watch || m.trial.run != r.ID) {
		m.begin(r.ID, r.Chain())
	}
	m.updateWatch(v)
	if b, why := m.c.Started.Journal.Now().Bake, decide.RollbackBar(&r); why != "" && b.Run == r.Chain() && b.Barred == "" {
		m.editJournal(func(j *journal.Journal) { j.Bake.Barred = why })
	}
	t := m.trial
	switch {
	case t == nil:
		return
	case t.watch:
		t.skipped = r.Chain() == t.chain && !decide.HasLeaderTrial(&r)
	case r.ID == t.run && r.Status == tracking.Working:
		t.skipped = !decide.HasLeaderTrial(&r)
		t.alarmOnly = t.alarmOnly || t.skipped
		t.applyRules(&r.Rules)
	case decide.Continues(r, t.chain): // it may still be elected before its rollback
		if r.ID == decide.LeaderRollback(t.run) && !v.HadUnknownExits(t.run) {
			m.blame()
		}
	case t.ended.IsZero():
		if t.failure != "" { // the run has ended without a rollback, so only the alarm can report the failure
			t.finding = rule.Finding{Verdict: rule.Failed, Text: t.failure}
			m.blame()
		}
		t.ended = time.Now()
		t.alarmOnly = true
		t.failure = ""
		m.editJournal(func(j *journal.Journal) { j.Bake.Leader = journal.Leadership{} })
	}
	t.finished = t.finished || !t.ended.IsZero() && r.Status == tracking.Finished
	idle := t.finished && t.judge == nil && t.finding.Verdict != rule.Failed // it has nothing to compare or to report
	if !t.watch && !t.ended.IsZero() && (idle || !r.Committed.IsZero()) {
		m.end()
		return
	}
	t.overruled = decide.Overruled(&r, v.Local.Version)
	t.accepted = decide.AcceptedFindings(&r, v.Local.Version)
	m.publish()
	if !t.watch {
		v.Local.LeaderTrial = t.result
	}
	if t.lostFailing {
		v.Local.LostLeadership = t.run
	}
	// During an alarm it also wins a tie, because only a pass as the leader ends the alarm of a leader.
	asLeader := decide.Significance(&r, t.result)
	asMember := decide.Significance(&r, v.Local.Analysis)
	t.reported = asLeader > asMember || asLeader == asMember && (decide.Alarmed(&r, v.Local.Version) || t.overruled)
	if t.restored {
		t.reported = reportsAsLeader(t.result, v.Local.Analysis, t.reported)
	}
	if t.reported {
		v.Local.Analysis = t.result
	}
}

// publish replaces the reported result of the leader's trial if the verdict has changed or its figures are due for a
// refresh, and reports whether it did. m.mu is held.
func (m *Monitor) publish() bool {
	t := m.trial
	after := t.after.Summary(canary.PointsAfter, t.finding.Hangs)
	verdict, text := t.verdict(after)
	next := &tracking.Analysis{
		Run: t.chain, Member: m.c.Self, Version: m.c.Started.Identity.Version, Verdict: verdict, Text: text,
		At: time.Now().UTC(), Leader: true, Before: t.before, After: after,
	}
	degraded := verdict == tracking.VerdictDegraded
	if degraded {
		next.Findings = t.findingKeys()
	}

	old := t.result
	unchanged := old != nil && old.Verdict == verdict && decide.MainFinding(old) == decide.MainFinding(next)
	if unchanged && (!degraded || time.Since(old.At) < refreshAlarm) {
		return false
	}
	t.result = next
	return true
}

// Sample adds one second of this member's traffic to the leader's trial, if there is one. resources may be nil.
func (m *Monitor) Sample(s traffic.Sample, resources *rule.Resources) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.trial != nil {
		m.trial.add(s, resources)
	}
}

// Route returns the request route that regressed most, or "". It comes from the analysis whose result this member
// reports: that of its time as the leader, or ordinary canary analysis.
func (m *Monitor) Route() string {
	route := m.c.Canary.Route()
	m.mu.Lock()
	defer m.mu.Unlock()
	if t := m.trial; t != nil && t.reported {
		return t.finding.Route
	}
	return route
}

// Report adds to s, this member's status for the coordinator, how its new binary has crashed or failed as the leader,
// and any reason why it could not be rolled back.
func (m *Monitor) Report(s *tracking.Standing) {
	j := m.c.Started.Journal.Now()
	if l := j.Bake.Leader; l.Crashes > 0 || l.Failure != "" { // also after its rollback
		s.Run = l.Run
		s.LeaderCrashes = l.Crashes
		s.LeaderFailure = l.Failure
	}
	if trial := j.Bake.Snapshot; trial.Crashed { // leaders of every library version then roll back
		s.Run = trial.Run
		s.LeaderFailure = "crashed while it took a snapshot"
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch obstacle := j.AcceptedReversal().Reason; {
	case !m.upgraded, j.Phase == journal.PhaseReturning: // it has no new binary to keep
	case obstacle == reversal.NoTarget || !m.c.Started.Observed():
		s.NoRollback = "no previous binary is kept"
	case obstacle == reversal.Migrated:
		s.NoRollback = j.Target().OldVersion + " cannot read the data any more"
	default:
		s.NoRollback = fmt.Sprintf("%.200s", cmp.Or(j.Bake.NoRollback, j.Bake.Barred))
	}
}

// Question returns the coordinator's question to other members. While the coordinator still runs the old binary, the
// question carries its traffic as the baseline for the next leader. transfer announces that it is about to transfer
// leadership.
func (m *Monitor) Question(v decide.View, transfer bool) (q peer.Question) {
	if transfer {
		q.Transfer = v.Self
	}
	if v.Run.Status != tracking.Working || !decide.Judges(&v.Run) || v.Finished(v.Self) {
		return q
	}
	run := v.Run.ID
	rollback := v.Run.Kind == tracking.KindRollback
	if rollback { // its watch outlasts a retry
		run = v.Run.Chain()
	}

	baseline, before := m.c.Canary.LeaderTraffic()
	m.mu.Lock()
	defer m.mu.Unlock()
	if unproven := m.trial != nil && !m.trial.finished; unproven && m.unfinished.Baseline != nil {
		baseline = m.unfinished.Baseline
		before = m.unfinished.Before
	}
	// A leader that lost leadership has discarded its traffic. Keep the baseline of the transfer, and never replace one
	// with nil.
	newer := baseline != nil && !m.final && (transfer || time.Since(m.sentAt) >= resendInterval)
	if newer || m.sent.Run != run {
		m.sent = journal.LeaderBaseline{
			Run: run, Version: v.Local.Version, Length: v.Run.Rules.MinHealthy, Baseline: baseline, Before: before,
		}
		m.sentAt = time.Now()
		m.final = transfer
		base, _ := rule.Decode(baseline)
		if !limits.ShortensTrials(m.c.MinHealthy) {
			m.sent.Length = max(m.sent.Length, base.Patience())
		}
		// This member may lead again with its next binary. Under an alarm, the stored baseline is the last good one.
		alarmed := decide.Alarmed(&v.Run, v.Local.Version) || v.Run.Unhealthy == v.Local.Version
		if baseline != nil && (rollback || !alarmed) {
			m.storeBaseline(m.sent)
		}
	}
	sent := m.sent
	q.Traffic = &sent
	m.keepUnfinished(q)
	return q
}

// Answer stores what the leader has attached to its health query q: its traffic baseline, and the announcement of a
// leadership transfer or a warm-up. If this member becomes the next leader, it is judged against that baseline.
func (m *Monitor) Answer(q peer.Question) {
	if q.WarmUp > 0 {
		m.c.Canary.Excuse(q.WarmUp)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.keepUnfinished(q)
	if q.Traffic != nil {
		m.received = *q.Traffic
	}
	if q.Transfer != "" {
		m.transferFrom = q.Transfer
		m.transferAt = time.Now()
	}
	if t := m.trial; t != nil && t.takesBaseline() {
		m.applyReceived()
	}
}

// applyReceived stores the old leader's traffic baseline in the trial and the journal, unless this member has already
// led. If a leadership transfer was just announced, it also notes that a crash now counts as a leader's. The caller
// holds m.mu.
func (m *Monitor) applyReceived() {
	t, b, stored := m.trial, m.received, m.c.Started.Journal.Now().OldLeader
	isNew := stored.Run != b.Run || b.Baseline != nil && !bytes.Equal(b.Baseline, stored.Baseline)
	if b.Run == t.run && isNew && t.led == 0 {
		t.setBaseline(b, m.c.Meter)
		m.storeBaseline(b)
	}
	if time.Since(m.transferAt) < askTimeout && !t.watch { // the poll decides from then on
		m.setMayLead(true)
	}
}
