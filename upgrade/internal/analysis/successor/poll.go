package successor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/secret"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

const (
	// The leader is polled, because the control loop may be blocked on the record. Polling is slower in a large
	// cluster, and after the run.
	pollInterval = 250 * time.Millisecond
	pollShare    = 50 * time.Millisecond // per member
	pollAfterRun = 5 * time.Second

	transferPending = 20 * time.Second // how long an announced transfer is expected; an attempt takes at most 15 s
	askTimeout      = 2 * time.Second
	stepDownTimeout = 5 * time.Second
)

// Check implements response.Monitor. It tracks whether this member is the leader, and how it does in that role.
func (m *Monitor) Check(ctx context.Context) response.Finding {
	if m.poller.inOwnTrial {
		return m.checkInOwnTrial(ctx)
	}
	wait.For(ctx, m.poller.delay)

	for ctx.Err() == nil {
		m.mu.Lock()
		trial := m.trial
		m.mu.Unlock()

		if trial != nil {
			return m.poll(ctx, trial, &m.poller)
		}

		select {
		case <-m.wakeup:
		case <-ctx.Done():
		}
	}
	return response.Finding{}
}

// A poller is what Check keeps from one poll to the next.
type poller struct {
	at          time.Time     // time of the last poll
	delay       time.Duration // until the next one
	syncing     chan error    // the result of the Sync under way; nil if there is none
	hangs       bool          // the last Sync as the leader has timed out
	loggedRoute string        // the last route that was logged

	inOwnTrial     bool // the binary has yet to be accepted; see early_election.go
	hungInOwnTrial bool // it has hung as the leader meanwhile
}

// A pollResult is what one poll has decided under Monitor.mu, and carries out after releasing it.
type pollResult struct {
	failure       string // why the binary has failed as the leader; "" if it has not
	outage        bool   // it leads under its alarm, and fails so totally that an old voter should lead
	hangs         bool   // it does not apply the log, or requests get no response
	degradedRoute string // the worst route, if the verdict is degraded
	changed       bool   // there is news for the control loop
	inRun         bool   // the run of the trial is not over
}

// poll runs one round of trial, in which this member's new binary is tested as the cluster's leader. It checks whether
// this member leads and applies the log, updates the verdict, and sets the delay until the next round.
func (m *Monitor) poll(ctx context.Context, trial *trial, poller *poller) response.Finding {
	poller.delay = time.Second
	members, err := m.members(ctx)
	if err != nil {
		return response.Finding{}
	}

	// Without a quorum every leader fails, so such a leadership is not judged.
	leads := string(leaderOf(members).ID) == m.c.Self && len(peer.Voters(members)) >= cluster.Needed(members)
	if leads {
		m.fetchBaseline(ctx, trial, members)
	}

	result, stillCurrent := m.observeAndEvaluate(ctx, trial, poller, members, leads)
	if !stillCurrent {
		poller.delay = 0 // the control loop has ended or replaced the trial
		return response.Finding{}
	}
	m.announce(result, poller)

	if result.failure != "" && leads {
		return m.failure(ctx, trial, result.failure, members, poller.hangs)
	}
	if result.outage {
		return m.outage(ctx, trial, members, poller.hangs)
	}

	// Poll at the regular rate only during a run, or if this round has news for the control loop.
	poller.delay = pollAfterRun
	rollingBack := trial.restored && m.c.LastRun().Status == tracking.Working
	if result.inRun || result.changed || rollingBack {
		poller.delay = pollPeriod(members)
	}
	return response.Finding{}
}

// observeAndEvaluate updates trial with this member's role and, if it leads, with its progress and its followers, and
// then evaluates it. The control loop may end or replace the trial whenever m.mu is not held. If it has, current is
// false and there is no result.
func (m *Monitor) observeAndEvaluate(ctx context.Context, trial *trial, poller *poller, members []cluster.Member,
	leads bool) (result pollResult, current bool) {
	applies := poller.sync(ctx, m.c.Cluster, leads)
	elapsed := min(time.Since(poller.at), pollAfterRun) // the process may have been frozen
	poller.at = time.Now()

	m.mu.Lock()
	if m.trial != trial {
		m.mu.Unlock()
		return pollResult{}, false
	}
	trial.setLeads(leads, elapsed)
	trial.applies = applies
	m.mu.Unlock()

	if leads {
		m.observeTerm(ctx, trial, members, poller.hangs)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.trial != trial {
		return pollResult{}, false
	}
	return m.evaluate(leaderOf(members), poller.hangs), true
}

// evaluate updates the verdict of the trial after a poll, and decides what follows from it. hangs reports that this
// member leads and does not apply the log. The caller holds m.mu.
func (m *Monitor) evaluate(leader cluster.Member, hangs bool) pollResult {
	trial := m.trial
	if trial.inRun() {
		m.setMayLead(m.mayLeadSoon(leader))
	}

	result := pollResult{
		failure: trial.whyFailed(hangs),
		hangs:   hangs || trial.finding.Hangs,
		inRun:   trial.inRun(),
	}
	result.changed = m.publish()
	degraded := trial.result.Verdict == tracking.VerdictDegraded
	if degraded {
		result.degradedRoute = trial.finding.Route
	}

	leadsUnderAlarm := trial.leads && degraded && !trial.overruled // an operator can overrule the alarm

	// Yield leadership only if the verdict is unchanged since the last poll, so that the control loop has had time to
	// report it.
	result.outage = leadsUnderAlarm && !result.changed && trial.mustYield(hangs)

	// A trial that has outlived its run ends once the binary is no longer observed. Only a member that leads under an
	// alarm keeps its trial.
	if trial.afterRun() && !m.c.Started.Observed() && !leadsUnderAlarm {
		m.end()
		result.changed = true
	}
	return result
}

// announce passes result on to canary analysis, the log and the control loop.
func (m *Monitor) announce(result pollResult, poller *poller) {
	if result.hangs {
		m.c.Canary.NoteHang()
	}

	route := result.degradedRoute
	if route != "" && route != poller.loggedRoute {
		m.c.Log.Warn("worst route as the leader "+secret.LogOnly, "route", route)
		poller.loggedRoute = route
	}

	if result.changed {
		m.c.Wake()
	}
}

// members returns the membership, and waits at most askTimeout for it.
func (m *Monitor) members(ctx context.Context) ([]cluster.Member, error) {
	ctx, cancel := wait.Within(ctx, askTimeout)
	defer cancel()
	return m.c.Cluster.Members(ctx)
}

// leaderOf returns the leader among members, or the zero Member if there is none.
func leaderOf(members []cluster.Member) cluster.Member {
	for _, member := range members {
		if member.Leader {
			return member
		}
	}
	return cluster.Member{}
}

// isLeaderAmong reports whether members lists this member as the leader.
func (m *Monitor) isLeaderAmong(members []cluster.Member) bool {
	return slices.ContainsFunc(members, func(member cluster.Member) bool {
		return member.Leader && string(member.ID) == m.c.Self
	})
}

// pollPeriod returns the time between two polls during the run.
func pollPeriod(members []cluster.Member) time.Duration {
	return max(pollInterval, time.Duration(len(members))*pollShare)
}

// sync reports whether this member, as the leader, has just been seen to apply the log. It keeps one call of Sync
// running in the background, and sets p.hangs if that call times out.
func (p *poller) sync(ctx context.Context, membership cluster.Membership, leads bool) (applies bool) {
	if !leads {
		p.syncing = nil
		p.hangs = false
		return false
	}

	if p.syncing == nil {
		result := make(chan error, 1)
		p.syncing = result
		go func() { result <- syncAsLeader(ctx, membership) }()
	}

	select {
	case err := <-p.syncing:
		p.syncing = nil
		p.hangs = errors.Is(err, errHangs)
		return err == nil
	case <-time.After(pollInterval): // the next poll waits for the same call
		return false
	}
}

// syncAsLeader calls membership.Sync, and returns errHangs if that takes longer than limits.LeaderHangTimeout.
func syncAsLeader(ctx context.Context, membership cluster.Membership) error {
	limited, cancel := wait.Within(ctx, limits.LeaderHangTimeout)
	defer cancel()
	err := membership.Sync(limited)

	timedOut := limited.Err() != nil && ctx.Err() == nil
	if err != nil && timedOut {
		return errHangs
	}
	return err
}

var (
	errHangs = errors.New("the leader does not apply the log")
	whyHangs = "has not applied the log for " + limits.LeaderHangTimeout.String()
)

// mayLeadSoon reports whether this member leads, or may be elected before the next poll. leader is the current leader,
// or the zero Member. The caller holds m.mu.
func (m *Monitor) mayLeadSoon(leader cluster.Member) bool {
	id := string(leader.ID)
	if id == m.c.Self {
		return true
	}

	unsettled := !leader.Healthy || id != m.coordinator
	transferAnnounced := id == m.transferFrom && time.Since(m.transferAt) < transferPending
	return unsettled || transferAnnounced
}

// setMayLead notes in the journal whether the next crash counts as that of a leader. It is written in advance, because
// a binary may crash at the moment when it wins an election. m.mu is held.
func (m *Monitor) setMayLead(mayLead bool) {
	started := m.c.Started
	noted := started.Journal.Now().Bake.Leader
	if noted.Run != m.trial.run || !started.Observed() {
		return
	}

	countsAsLeader := mayLead && !m.trial.skipped
	if noted.Leads != countsAsLeader {
		m.editJournal(func(j *journal.Journal) { j.Bake.Leader.Leads = countsAsLeader })
	}
}
