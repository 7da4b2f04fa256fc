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
		// Only a busy route that has not worked since the restart is judged.
		failures := &r.successes // the requests since the last success
		if failures.lastGood > 0 || r.share < limits.BusyShare || r.name == traffic.Other {
			continue
		}

		// Skip a route that has not turned its subscribers away, unless an earlier call has found them locked out.
		if !r.lockedOut && !r.turnedSubscribersAway() {
			continue
		}

		// The subscribers count as locked out once they have stopped trying. Until then there is only doubt.
		stoppedTrying := j.now-failures.last >= limits.LockoutSeconds
		if stoppedTrying {
			r.lockedOut = true
		}

		found := Finding{Verdict: Doubt}
		if r.lockedOut {
			found = Finding{Verdict: Degraded, Text: fmt.Sprintf("has let none of %d streams reconnect", r.old.Streams)}
		}
		worst = worst.Worse(j.labelRoute(found.withRoute(r), finding.Outage, r))
	}
	return worst
}

// turnedSubscribersAway reports whether the route had working streams before the restart, and its failure streak has
// answered at least half as many requests.
func (r *route) turnedSubscribersAway() bool {
	if r.old.Streams < limits.MinSubscribers || r.old.alreadyFailing() {
		return false
	}
	return 2*r.successes.counts.Ended() >= r.old.Streams
}
