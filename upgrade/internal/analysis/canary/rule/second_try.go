package rule

import (
	"math"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// Beside a standby, a binary need not fail its clients for as long as a verdict takes. It steps aside at the first
// suspicion, waits for as long as a warm-up may take, and then gets a second try. Judge.now stands still meanwhile.
//
// How the standby does proves nothing, because a warm process is no control for a cold one.

// A try has the requests of a failure streak since the binary last took the clients.
type try struct {
	counts  traffic.Counts
	seconds int           // from the first request on
	waited  time.Duration // the age of that request
}

// add adds one second without a success.
func (t *try) add(c traffic.Counts) {
	switch {
	case t.seconds > 0:
		t.waited += time.Second
	case c.Begun > 0:
		t.waited = c.Age
	default:
		return // the try has had no request yet
	}
	t.seconds++
	t.counts.Add(c)
}

// A suspect is the streak of one route, or of all routes together.
type suspect struct {
	*failureStreak
	old   *Profile
	route *route // nil for all routes
}

// Aside reports whether the standby should have the clients.
func (j *Judge) Aside() bool { return j.asideLeft > 0 }

// suspects returns the streaks for which the binary may step aside.
func (j *Judge) suspects() []suspect {
	all := []suspect{{failureStreak: &j.total, old: &j.base.Total}}
	for _, r := range j.routes {
		if !j.ignores(r) {
			all = append(all, suspect{failureStreak: &r.successes, old: &r.old, route: r})
		}
	}
	return all
}

// judgeTries decides who has the clients in the next second, and fails a binary that has failed its second try.
func (j *Judge) judgeTries(binaryWarmsUp bool) Finding {
	if !j.Standby && !j.Aside() {
		return Finding{}
	}

	suspects := j.suspects()
	if j.Aside() {
		j.waitAside(suspects)
	} else {
		j.endFailedTries(suspects, binaryWarmsUp)
	}

	var worst Finding
	for _, s := range suspects {
		mayOnlyBeSlow := s.hangs() && j.Aside() // its requests get the whole wait to finish
		if j.Standby && s.failedTwice && !mayOnlyBeSlow {
			worst = worst.Worse(j.describeFailedTries(s))
		}
	}
	return worst
}

// waitAside counts one second of the wait. That ends early without a standby, or if late successes have cleared all
// suspicions.
func (j *Judge) waitAside(suspects []suspect) {
	j.asideLeft--

	suspected := false
	for _, s := range suspects {
		suspected = suspected || s.failedOnce
		s.try = try{} // clients that were slow to leave do not count for the next try
	}
	if !suspected || !j.Standby {
		j.asideLeft = 0
	}
}

// endFailedTries begins a wait if one of suspects has failed its try.
func (j *Judge) endFailedTries(suspects []suspect, binaryWarmsUp bool) {
	for _, s := range suspects {
		if !j.maySuspect(s) || !j.failsTry(s) {
			continue
		}

		// During a warm-up that the previous binary had too, the tries repeat.
		warmsUp := binaryWarmsUp || (s.route != nil && j.warmingUp(s.route))
		s.failedTwice = s.failedOnce && !warmsUp
		s.failedOnce = true
		j.asideLeft = limits.AsideSeconds
	}
}

// maySuspect reports whether a few failures of s point at the release.
func (j *Judge) maySuspect(s suspect) bool {
	if !s.failing() {
		return false // rejections may be intended
	}

	reliable := s.old.established() && s.old.Failed <= limits.ReliableErrors*s.old.Ended
	if !reliable || s.old.alreadyFailing() {
		return false
	}

	// A later outage of all routes may hit one that had no requests before.
	inLaterOutage := j.total.failedSeconds > 0 && j.total.lastGood > j.onsetEnd()
	return s.lastGood <= j.onsetEnd() && !inLaterOutage
}

// failsTry reports whether the current try of s has had enough failed or overdue requests.
func (j *Judge) failsTry(s suspect) bool {
	counts := s.try.counts
	if counts.Begun-counts.Rejected < limits.SuspicionRequests {
		return false
	}

	// Other clients must have had time for as many successes, so that one client cannot speed the verdict up.
	missedSuccesses := math.Round(j.base.successRate(*s.old) * float64(s.try.seconds))
	if missedSuccesses < limits.SuspicionRequests {
		return false
	}

	overdue := s.try.waited > max(limits.HangFactor*s.old.Slowest, limits.MinOverdueRequest)
	return counts.Failed >= limits.SuspicionRequests || overdue
}

// describeFailedTries returns the finding about a streak that has lasted through two tries.
func (j *Judge) describeFailedTries(s suspect) Finding {
	found := Finding{Verdict: Failed, Hangs: s.hangs(), Unserved: s.lastGood == 0}
	if s.route == nil {
		found.Text = "has not served any request successfully in two tries"
		return j.Label(found.withRoute(j.mostTried()), finding.Outage)
	}

	found.Text = "has not served a request successfully on one route in two tries"
	return j.labelRoute(found.withRoute(s.route), finding.Outage, s.route)
}
