package successor

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

const (
	// The leader is polled, because the control loop may be blocked on the record. Polling is slower in a large
	// cluster, and after the run.
	pollInterval, pollShare, pollAfterRun = 250 * time.Millisecond, 50 * time.Millisecond, 5 * time.Second

	transferPending = 20 * time.Second // how long an announced transfer is expected; an attempt takes at most 15 s
	askTimeout      = 2 * time.Second
	stepDownTimeout = 5 * time.Second
)

// Run tracks whether this member is the leader, and acts on the verdict of its trial, until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { m.yieldWhileDamaged(ctx) })

	m.guardOwnTrial(ctx)
	var p poller
	for ctx.Err() == nil {
		m.mu.Lock()
		t := m.trial
		m.mu.Unlock()
		if t != nil {
			wait.For(ctx, m.poll(ctx, t, &p))
			continue
		}
		select {
		case <-m.wakeup:
		case <-ctx.Done():
		}
	}
}

// A poller is the state of Run.
type poller struct {
	at      time.Time  // time of the last poll
	syncing chan error // the result of the Sync under way; nil if there is none
	hangs   bool       // the last Sync as the leader has timed out
	logged  string     // the last route that was logged
}

// poll runs one round of t, the trial of this member's new binary as the cluster's leader. It checks whether this
// member leads and applies the log, updates the verdict, and steps down on a failure. It returns the delay until the
// next round.
func (m *Monitor) poll(ctx context.Context, t *trial, p *poller) (next time.Duration) {
	asking, cancel := wait.Within(ctx, askTimeout)
	defer cancel()
	members, err := m.c.Cluster.Members(asking)
	if err != nil {
		return time.Second
	}
	var leader cluster.Member
	if i := slices.IndexFunc(members, func(member cluster.Member) bool { return member.Leader }); i >= 0 {
		leader = members[i]
	}
	// Without a quorum every leader fails.
	leads := string(leader.ID) == m.c.Self && len(peer.Voters(members)) >= cluster.Needed(members)
	if leads {
		m.fetchBaseline(ctx, t, members)
	}
	applies := p.sync(ctx, m.c.Cluster, leads)
	elapsed := min(time.Since(p.at), pollAfterRun) // the process may have been frozen
	p.at = time.Now()

	m.mu.Lock()
	if m.trial != t {
		m.mu.Unlock()
		return 0
	}
	t.setLeads(leads, elapsed)
	t.applies = applies
	m.mu.Unlock()
	if leads {
		m.observeTerm(ctx, t, members, p.hangs)
	}

	m.mu.Lock()
	if m.trial != t {
		m.mu.Unlock()
		return 0
	}
	running := t.ended.IsZero()
	if running {
		pending := string(leader.ID) == m.transferFrom && time.Since(m.transferAt) < transferPending
		m.setMayLead(string(leader.ID) == m.c.Self || !leader.Healthy || string(leader.ID) != m.coordinator || pending)
	}
	why := t.failure
	switch {
	case why != "" || t.alarmOnly || t.warming:
	case p.hangs:
		why = whyHangs
	case t.finding.Verdict == rule.Failed:
		why = t.finding.Text
	}
	changed := m.publish()
	degraded := t.result.Verdict == tracking.VerdictDegraded
	route := t.finding.Route
	alarmed := leads && degraded && !t.overruled
	yields := alarmed && !changed && t.mustYield(p.hangs) // the loop has had time to report the verdict
	if !running && !t.watch && !m.c.Started.Observed() && !alarmed {
		m.end()
		changed = true
	}
	hangs := p.hangs || t.finding.Hangs
	m.mu.Unlock()

	if hangs {
		m.c.Canary.NoteHang()
	}
	if degraded && route != "" && route != p.logged {
		m.c.Log.Warn("worst route as the leader", "route", route)
		p.logged = route
	}
	if changed {
		m.c.Wake()
	}
	switch {
	case why != "" && leads:
		m.fail(ctx, t, why, members, p.hangs)
		return time.Second
	case yields:
		m.yield(ctx, t, members, p.hangs)
		return time.Second
	case running, changed, t.restored && m.c.LastRun().Status == tracking.Working:
		return pollPeriod(members)
	}
	return pollAfterRun
}

// pollPeriod returns the time between two polls during the run.
func pollPeriod(members []cluster.Member) time.Duration {
	return max(pollInterval, time.Duration(len(members))*pollShare)
}

// sync reports whether this member, as the leader, has just been seen to apply the log. It keeps one call of c.Sync
// running in the background, and sets p.hangs if that call times out.
func (p *poller) sync(ctx context.Context, c cluster.Membership, leads bool) (applies bool) {
	if !leads {
		p.syncing = nil
		p.hangs = false
		return false
	}
	if p.syncing == nil {
		result := make(chan error, 1)
		p.syncing = result
		go func() {
			limited, cancel := wait.Within(ctx, limits.LeaderHangTimeout)
			defer cancel()
			err := c.Sync(limited)
			if err != nil && limited.Err() != nil && ctx.Err() == nil {
				err = errHangs
			}
			result <- err
		}()
	}
	select {
	case err := <-p.syncing:
		p.syncing, p.hangs = nil, errors.Is(err, errHangs)
		return err == nil
	case <-time.After(pollInterval):
		return false
	}
}

var (
	errHangs = errors.New("the leader does not apply the log")
	whyHangs = "has not applied the log for " + limits.LeaderHangTimeout.String()
)

// setMayLead notes in the journal whether the next crash counts as that of a leader. It is written in advance, because
// a binary may crash at the moment when it wins an election. m.mu is held.
func (m *Monitor) setMayLead(may bool) {
	s := m.c.Started
	may = may && !m.trial.skipped
	if l := s.Journal.Now().Bake.Leader; l.Leads != may && l.Run == m.trial.run && s.Observed() {
		m.editJournal(func(j *journal.Journal) { j.Bake.Leader.Leads = may })
	}
}

// fail records that this binary has failed as the leader, and transfers leadership to a voter with the old binary. If
// it hangs and the transfer fails, it rolls back locally, provided that quorum holds. If the release cannot be rolled
// back, the failure only raises the alarm.
func (m *Monitor) fail(ctx context.Context, t *trial, why string, members []cluster.Member, hangs bool) {
	old, diverged := m.oldVoters(ctx, members, peer.Question{})
	barred := m.rollbackBarred(ctx)
	if ctx.Err() != nil {
		return
	}
	m.mu.Lock()
	first := t.failure == "" && !t.alarmOnly && m.trial == t
	switch {
	case !first:
	case diverged || barred:
		t.alarmOnly, t.finding = true, t.finding.Worse(rule.Finding{Verdict: rule.Failed, Text: why})
	default:
		t.failure = why
		m.editJournal(func(j *journal.Journal) { j.Bake.Leader.Failure = why })
	}
	failed := t.failure != ""
	route := t.finding.Route
	m.mu.Unlock()
	if first {
		m.c.Log.Error("this binary has failed as the leader", "which", why, "route", route, "steps_down", failed)
		defer m.c.Wake()
	}
	if !failed || len(old) == 0 {
		return
	}
	err := m.stepDown(ctx, members, old)
	if err != nil && hangs && cluster.SafeToStop(members, cluster.MemberID(m.c.Self)) == nil {
		m.c.Log.Error("cannot give up leadership, rolling back to the previous binary", "error", err)
		err = m.c.Started.Abandon(ctx, why+" as the leader")
	}
	if err != nil && ctx.Err() == nil {
		m.c.Log.Warn("cannot give up leadership, retrying", "error", err)
	}
}

// rollbackBarred reports whether this binary is known not to be rolled back automatically.
func (m *Monitor) rollbackBarred(ctx context.Context) bool {
	why, known := m.c.WhyNoRollback(ctx)
	return known && why != "" || m.c.Started.Journal.Now().Bake.Barred != ""
}

// oldVoters sends q to the voters, and returns those that run another version and are fit to lead. diverged reports
// that such a voter has rejected a log entry that this member has applied, which rules out a rollback.
func (m *Monitor) oldVoters(ctx context.Context, members []cluster.Member, q peer.Question) (fit []cluster.MemberID, diverged bool) {
	ctx, cancel := wait.Within(ctx, askTimeout)
	defer cancel()
	own := m.c.Rejections()
	for _, r := range m.c.Peers.Question(ctx, peer.Voters(members), q) {
		var index uint64
		if own != nil && r.Rejections != nil {
			index, _ = r.Rejections.Compare(*own)
		}
		switch {
		case r.Err != nil, r.Version == m.c.Started.Identity.Version:
		case index > 0:
			diverged = true
		case r.Standing.Damaged == "" && !r.Standing.Stalled:
			fit = append(fit, r.Member.ID)
		}
	}
	return fit, diverged
}

// stepDown transfers leadership to one of the members in to, and keeps the backend from choosing any other.
func (m *Monitor) stepDown(ctx context.Context, members []cluster.Member, to []cluster.MemberID) error {
	ctx, cancel := wait.Within(ctx, stepDownTimeout)
	defer cancel()
	for _, member := range members {
		if !slices.Contains(to, member.ID) && string(member.ID) != m.c.Self {
			ctx = cluster.Ignore(ctx, member.ID)
		}
	}
	return m.c.Cluster.TransferLeadership(ctx, to[0])
}
