package rule

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// judgeSubscribers detects a streaming route whose clients failed to reconnect and do not try again, as EventSource
// does after any error response. Their requests span too few seconds for a conclusive failure streak.
func (j *Judge) judgeSubscribers() Finding {
	var worst Finding
	for _, r := range j.routes {
		if r.mayHaveLockedOutSubscribers() {
			found := r.judgeLockout(j.now)
			worst = worst.Worse(j.labelRoute(found.withRoute(r), finding.Outage, r))
		}
	}
	return worst
}

// mayHaveLockedOutSubscribers reports whether r is a busy route that has not worked since the restart, and has turned
// its subscribers away.
func (r *route) mayHaveLockedOutSubscribers() bool {
	hasWorked := r.successes.lastGood > 0
	if hasWorked || r.share < limits.BusyShare || r.name == traffic.Other {
		return false
	}
	return r.lockedOut || r.turnedSubscribersAway()
}

// judgeLockout judges a route that has turned its subscribers away. There is only doubt while they keep trying. Once
// they have stopped, the route is marked as locked out for good. now counts seconds, like Judge.now.
func (r *route) judgeLockout(now int) Finding {
	lastAttempt := r.successes.last
	if now-lastAttempt >= limits.LockoutSeconds {
		r.lockedOut = true
	}

	if !r.lockedOut {
		return Finding{Verdict: Doubt}
	}
	return Finding{Verdict: Degraded, Text: fmt.Sprintf("has let none of %d streams reconnect", r.old.Streams)}
}

// turnedSubscribersAway reports whether the route had working streams before the restart, and its failure streak has
// answered at least half as many requests.
func (r *route) turnedSubscribersAway() bool {
	if r.old.Streams < limits.MinSubscribers || r.old.alreadyFailing() {
		return false
	}
	return 2*r.successes.counts.Ended() >= r.old.Streams
}
