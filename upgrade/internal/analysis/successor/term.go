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
	updated := trial.term
	warmUpLimit := trial.limit / limits.LeaderWarmUpDivisor
	finished := trial.finished
	hasVerdict := trial.finding.Verdict >= rule.Degraded || trial.failure != ""
	m.mu.Unlock()

	// A leader that is already found degraded or failed is not excused by a warm-up.
	wasWarming := updated.warming
	updated.warming = !hasVerdict && m.warmsUp(ctx, &updated, warmUpLimit)

	switch {
	case updated.warming:
		m.excuseWarmUp(ctx, &updated, members)
	case wasWarming:
		// The warm-up is over. Shorten the suspension of canary analysis on all members, so that it ends at once.
		m.excuseAll(ctx, members, time.Nanosecond)
	case finished:
		// The run has upgraded all members, so the followers are no longer asked.
	case time.Since(updated.asked) >= askInterval:
		updated.asked = time.Now()
		updated.followers = m.askFollowers(ctx, members)
	}
	updated.updateFailingSince()

	m.mu.Lock()
	defer m.mu.Unlock()
	trial.setTerm(updated)
	trial.updateOutage(hangs)
}

// excuseWarmUp suspends canary analysis on all members until after the next poll, because the leader is warming up in
// term. It contacts them at most once per askInterval.
func (m *Monitor) excuseWarmUp(ctx context.Context, term *term, members []cluster.Member) {
	if time.Since(term.asked) < askInterval {
		return
	}
	term.asked = time.Now()
	term.followers = rule.Fine
	m.excuseAll(ctx, members, pollPeriod(members)+pollAfterRun+askTimeout)
}

// updateFailingSince notes the time at which the followers have begun to fail, and clears it once they have recovered.
func (t *term) updateFailingSince() {
	if t.followers < rule.Degraded {
		t.failingSince = time.Time{}
	} else if t.failingSince.IsZero() {
		t.failingSince = time.Now()
	}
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

// updateOutage sets t.outage to the total failure for which the leader must give leadership back, or clears it after a
// recovery. Each failure restarts t.led, the time as the leader. hangs reports that the leader does not apply the log.
func (t *trial) updateOutage(hangs bool) {
	if t.warming {
		return // failures during a warm-up are excused
	}

	// The leader's own clients count as failing once they have an outage and the trial's finding agrees.
	clientOutage := t.ownOutage()
	ownClientsFail := clientOutage == rule.Degraded && t.finding.Verdict == rule.Degraded

	// While their outage is still developing, the leader waits a while for that finding before it heeds its followers.
	awaitsOwnVerdict := clientOutage == rule.Doubt && time.Since(t.failingSince) < limits.LeaderVerdictWait

	switch {
	case hangs && t.alarmOnly() && !t.finished: // only an unfinished run can have an old voter to lead instead
		// The hang only raises the alarm and does not fail the trial, so it has to count as an outage.
		t.outage = whyHangs
		t.led = 0
	case ownClientsFail && !t.finished:
		// Copy the text now, since the first success under the next leader may still change the finding.
		t.outage = t.finding.Text
		t.led = 0
	case t.followers == rule.Degraded && !awaitsOwnVerdict:
		t.outage = "leaves its followers without a successful request"
		t.led = 0
	case t.followers == rule.Fine && t.led >= limits.LeaderRecoveryTime:
		// The leader has led long enough since its last failure, so it has recovered.
		t.outage = ""
	}
}

// warmsUp reports whether the leader declares that it is not serving yet, through its Ready hook or by calling
// StillStarting. It sets term.wasUnready if the hook fails.
func (m *Monitor) warmsUp(ctx context.Context, term *term, limit time.Duration) bool {
	state := m.c.Started.Journal.Now()
	termAge := time.Since(term.began)
	allowedForStart := max(state.ConfirmTimeout(), limits.MaxTrafficWait)
	if termAge >= allowedForStart || termAge >= limit { // no warm-up may last longer
		return false
	}

	stillStarting := m.calledStillStartingIn(term)

	// The Ready hook counts only if the previous binary was ready.
	if state.Bake.WasReady && m.c.Unready(ctx) {
		term.wasUnready = true
		return stillStarting || termAge < limits.MaxTrafficWait // the hook alone is excused only for that long
	}

	// If the Ready hook has failed in this term and passes now, the warm-up is over, in spite of StillStarting.
	return stillStarting && !term.wasUnready
}

// calledStillStartingIn reports whether the application has called StillStarting since the election that began term.
// That election may have happened up to one poll before it was noticed.
func (m *Monitor) calledStillStartingIn(term *term) bool {
	earliestElection := term.began.Add(-pollAfterRun)
	return m.c.Started.Trial.StartingSince(earliestElection)
}

// excuseAll suspends canary analysis on all members until d from now.
func (m *Monitor) excuseAll(ctx context.Context, members []cluster.Member, d time.Duration) {
	ctx, cancel := wait.Within(ctx, askTimeout)
	defer cancel()
	m.c.Canary.Excuse(d)
	m.c.Peers.Question(ctx, members, peer.Question{WarmUp: d})
}

// askFollowers asks the other voters about their outages, and returns the worst verdict that at least a quarter of them
// have reached.
func (m *Monitor) askFollowers(ctx context.Context, members []cluster.Member) rule.Verdict {
	ctx, cancel := wait.Within(ctx, askTimeout)
	defer cancel()

	var outages []rule.Verdict
	for _, reply := range m.c.Peers.Question(ctx, peer.Voters(members), peer.Question{}) {
		outage := rule.Verdict(reply.Outage)
		if reply.Version != m.c.Started.Identity.Version { // that member's own release may be the cause
			outage = rule.Fine
		}
		outages = append(outages, outage)
	}
	return worstCommonVerdict(outages)
}

// worstCommonVerdict returns the worst verdict that at least a quarter of outages have reached. It sorts outages.
func worstCommonVerdict(outages []rule.Verdict) rule.Verdict {
	if len(outages) == 0 {
		return rule.Fine
	}

	// Sort from best to worst. All verdicts in the last quarter are then at least as bad as the first of them.
	slices.Sort(outages)
	startOfLastQuarter := len(outages) * (limits.FailingFollowersOneIn - 1) / limits.FailingFollowersOneIn
	return outages[startOfLastQuarter]
}
