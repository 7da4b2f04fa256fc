package successor

import (
	"context"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// A leader may need time before it serves, and its followers may fail although it does not. This file detects both.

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

// observeTerm updates trial, whose member leads, with its warm-up and the state of its followers. hangs reports that
// the member does not apply the log.
func (m *Monitor) observeTerm(ctx context.Context, trial *trial, members []cluster.Member, hangs bool) {
	// Work on a copy, so that m.mu is not held while the application and the other members are asked.
	m.mu.Lock()
	next := trial.term
	warmUpLimit := trial.limit / limits.LeaderWarmUpDivisor
	finished := trial.finished
	hasVerdict := trial.finding.Verdict >= rule.Degraded || trial.failure != ""
	m.mu.Unlock()

	wasWarming := next.warming
	next.warming = !hasVerdict && m.warmsUp(ctx, &next, warmUpLimit)

	due := time.Since(next.asked) >= askInterval
	switch {
	case next.warming && due:
		// No member is judged during the warm-up. The excuse lasts for longer than it takes until the next poll.
		next.asked = time.Now()
		next.followers = rule.Fine
		m.excuseAll(ctx, members, pollPeriod(members)+pollAfterRun+askTimeout)
	case wasWarming && !next.warming:
		// The warm-up is over, so the excuse ends at once.
		m.excuseAll(ctx, members, time.Nanosecond)
	case due && !finished:
		next.asked = time.Now()
		next.followers = m.askFollowers(ctx, members)
	}

	if next.followers < rule.Degraded {
		next.failingSince = time.Time{}
	} else if next.failingSince.IsZero() {
		next.failingSince = time.Now()
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	trial.setTerm(next)
	trial.updateOutage(hangs)
}

// setTerm stores the state of the current term. The trial begins anew when the warm-up ends.
func (t *trial) setTerm(next term) {
	warmUpEnds := t.warming && !next.warming
	if warmUpEnds {
		t.led = 0
		t.seconds = 0
		t.finding = rule.Finding{}
		if t.judge != nil {
			t.judge = rule.New(t.base)
		}
	}
	t.term = next
}

// updateOutage notes a total failure for which the member gives leadership back, or its recovery from one. hangs
// reports that it does not apply the log.
func (t *trial) updateOutage(hangs bool) {
	if t.warming {
		return
	}

	own := t.ownOutage()
	ownClientsFail := own == rule.Degraded && t.finding.Verdict == rule.Degraded
	// If its own clients begin to fail too, their verdict gets some time to come first.
	awaitsOwnVerdict := own == rule.Doubt && time.Since(t.failingSince) < limits.LeaderVerdictWait

	switch {
	case hangs && t.alarmOnly && !t.finished:
		t.outage = whyHangs
		t.led = 0
	case ownClientsFail && !t.finished:
		// Keep the text, since the first success under the next leader may still reach the finding.
		t.outage = t.finding.Text
		t.led = 0
	case t.followers == rule.Degraded && !awaitsOwnVerdict:
		t.outage = "leaves its followers without a successful request"
		t.led = 0
	case t.followers == rule.Fine && t.led >= limits.LeaderRecoveryTime:
		t.outage = ""
	}
}

// warmsUp reports whether the leader declares that it is not serving yet, through its Ready hook or by calling
// StillStarting. Neither counts for longer than limit.
func (m *Monitor) warmsUp(ctx context.Context, term *term, limit time.Duration) bool {
	state := m.c.Started.Journal.Now()
	age := time.Since(term.began)
	longestWarmUp := max(state.ConfirmTimeout(), limits.MaxTrafficWait)
	if age >= longestWarmUp || age >= limit {
		return false
	}

	// The election precedes the poll that has noticed it.
	earliestElection := term.began.Add(-pollAfterRun)
	stillStarting := m.c.Started.Trial.StartingSince(earliestElection)

	// A failing Ready hook alone counts for a minute after the election.
	if state.Bake.WasReady && m.c.Unready(ctx) {
		term.wasUnready = true
		return stillStarting || age < limits.MaxTrafficWait
	}

	// Calls of StillStarting count until a failing hook has passed.
	return stillStarting && !term.wasUnready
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
	for _, reply := range m.c.Peers.Question(ctx, peer.Voters(members), peer.Question{}) {
		outage := rule.Verdict(reply.Outage)
		if reply.Version != m.c.Started.Identity.Version { // its own release may be the one that fails
			outage = rule.Fine
		}
		outages = append(outages, outage)
	}
	if len(outages) == 0 {
		return rule.Fine
	}

	// Worse verdicts sort last, so take the first of the last quarter.
	slices.Sort(outages)
	lastQuarter := len(outages) * (limits.FailingFollowersOneIn - 1) / limits.FailingFollowersOneIn
	return outages[lastQuarter]
}
