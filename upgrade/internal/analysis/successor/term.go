package successor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// A leader may need time before it serves, and its followers may fail although it does not. This file detects both, and
// returns leadership to an old voter after a total failure that does not fail the run.

const askInterval = time.Second // between two questions to the followers

// A term is the state of one unbroken period of leadership.
type term struct {
	began      time.Time
	warming    bool
	wasUnready bool // the Ready hook has failed in this term

	asked        time.Time
	followers    rule.Verdict // the outage of a quarter of the followers
	failingSince time.Time    // when followers became Degraded; zero while it is not
}

// observeTerm updates t, whose member leads, with its warm-up and the state of its followers. hangs reports that the
// member does not apply the log.
func (m *Monitor) observeTerm(ctx context.Context, t *trial, members []cluster.Member, hangs bool) {
	m.mu.Lock()
	next := t.term
	limit := t.limit / limits.LeaderWarmUpDivisor
	finished := t.finished
	judged := t.finding.Verdict >= rule.Degraded || t.failure != ""
	m.mu.Unlock()
	wasWarming := next.warming
	next.warming = !judged && m.warmsUp(ctx, &next, limit)
	switch due := time.Since(next.asked) >= askInterval; {
	case next.warming && due: // for longer than it takes until the next poll
		next.asked = time.Now()
		next.followers = rule.Fine
		m.excuseAll(ctx, members, pollPeriod(members)+pollAfterRun+askTimeout)
	case wasWarming && !next.warming:
		m.excuseAll(ctx, members, time.Nanosecond)
	case due && !finished:
		next.asked, next.followers = time.Now(), m.askFollowers(ctx, members)
	}
	next.failingSince = cmp.Or(next.failingSince, time.Now())
	if next.followers < rule.Degraded {
		next.failingSince = time.Time{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if t.warming && !next.warming { // the trial begins now
		t.led = 0
		t.seconds = 0
		t.finding = rule.Finding{}
		if t.judge != nil {
			t.judge = rule.New(t.base)
		}
	}
	t.term = next
	awaitsOwn := t.ownOutage() == rule.Doubt && time.Since(t.failingSince) < limits.LeaderVerdictWait
	switch {
	case t.warming:
	case hangs && t.alarmOnly && !t.finished:
		t.outage = whyHangs
		t.led = 0
	case t.ownOutage() == rule.Degraded && t.finding.Verdict == rule.Degraded && !t.finished:
		t.outage, t.led = t.finding.Text, 0 // the first success under the next leader may still reach the finding
	case t.followers == rule.Degraded && !awaitsOwn:
		t.outage = "leaves its followers without a successful request"
		t.led = 0
	case t.followers == rule.Fine && t.led >= limits.LeaderRecoveryTime:
		t.outage = ""
	}
}

// warmsUp reports whether the leader declares that it is not serving yet. A failing Ready hook does so for a minute
// after the election. Calls of StillStarting do so for ConfirmTimeout, or until a failing hook has passed. Neither
// counts for longer than limit.
func (m *Monitor) warmsUp(ctx context.Context, t *term, limit time.Duration) bool {
	j := m.c.Started.Journal.Now()
	age := time.Since(t.began)
	if age >= min(max(j.ConfirmTimeout(), limits.MaxTrafficWait), limit) {
		return false
	}
	starting := m.c.Started.Trial.StartingSince(t.began.Add(-pollAfterRun)) // the election precedes its poll
	if j.Bake.WasReady && m.c.Unready(ctx) {
		t.wasUnready = true
		return starting || age < limits.MaxTrafficWait
	}
	return starting && !t.wasUnready
}

// excuseAll suspends canary analysis on all members until d from now.
func (m *Monitor) excuseAll(ctx context.Context, members []cluster.Member, d time.Duration) {
	ctx, cancel := wait.Within(ctx, askTimeout)
	defer cancel()
	m.c.Canary.Excuse(d)
	m.c.Peers.Question(ctx, members, peer.Question{WarmUp: d})
}

// askFollowers returns the worst outage that a quarter of the other healthy voters have with this release.
func (m *Monitor) askFollowers(ctx context.Context, members []cluster.Member) rule.Verdict {
	ctx, cancel := wait.Within(ctx, askTimeout)
	defer cancel()
	var outages []rule.Verdict
	for _, r := range m.c.Peers.Question(ctx, peer.Voters(members), peer.Question{}) {
		if r.Version != m.c.Started.Identity.Version { // its own release may be the one that fails
			r.Outage = int(rule.Fine)
		}
		outages = append(outages, rule.Verdict(r.Outage))
	}
	if len(outages) == 0 {
		return rule.Fine
	}
	slices.Sort(outages)
	return outages[len(outages)*(limits.FailingFollowersOneIn-1)/limits.FailingFollowersOneIn]
}

// mustYield reports whether the member, which leads and has raised the alarm, fails so totally that an old voter should
// lead instead. It stops trying if leadership keeps coming back.
func (t *trial) mustYield(hangs bool) bool {
	total := hangs || t.finding.Verdict == rule.Failed || t.ownOutage() == rule.Degraded || t.followers == rule.Degraded
	return total && !t.finished && !t.skipped && t.stepDowns < limits.MaxLeadershipReturns
}

// yield transfers leadership to a voter with the old binary that is caught up, unless a rollback is ruled out.
func (m *Monitor) yield(ctx context.Context, t *trial, members []cluster.Member, hangs bool) {
	old, diverged := m.oldVoters(ctx, members, peer.Question{Progress: !hangs}) // nobody catches up with a hanging leader
	if len(old) == 0 || diverged || m.rollbackBarred(ctx) {
		return
	}
	err := m.stepDown(ctx, members, old)
	m.c.Log.Warn("returning leadership to the previous version, since requests keep failing", "error", err)
	if err == nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		t.stepDowns++
	}
}
