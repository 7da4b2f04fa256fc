package decide

import (
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// unreachableAfter is how long a member may be unreachable in its turn before the record mentions it.
const unreachableAfter = 3 * time.Second

// timeOutTurn returns the coordinator's step for a turn that has no time left.
func (v *View) timeOutTurn(turn tracking.Turn) Step {
	// No member may restart after the run has been declared failed.
	if v.mayStillRestart(turn) {
		return Step{Wait: v.Plan.Rules.RestartLease}
	}

	// The member may be about to report a more useful reason.
	if left := v.reasonGraceLeft(turn); left > 0 {
		return Step{Wait: left}
	}

	state := describeState(turn.State)
	if turn.Budget == 0 { // set by EndTurns
		text := fmt.Sprintf("%s was %s when it was excluded", turn.Member, state)
		return v.handleFailedTurn(turn, reasons.MemberTimeout, text)
	}

	text := fmt.Sprintf("%s was %s when its timeout of %v expired", turn.Member, state, v.Plan.Rules.MemberTimeout)
	return v.handleFailedTurn(turn, reasons.MemberTimeout, text+waitSuffix(v.WaitOf(turn.Member)))
}

// unreachableWait returns the wait reason for a member that has become unreachable in its turn. It returns nil if the
// member is reachable or only briefly down, as in a restart.
func (v *View) unreachableWait(turn tracking.Turn) *tracking.Waiting {
	if turn.State == tracking.Granted {
		return nil // such a turn is revoked instead
	}
	if v.HasRejoinReport(turn) {
		return nil // the health gate records this wait
	}
	if v.recentlyRequested(turn) || v.Stopping(turn) || !v.unreachableInTurn(turn) {
		return nil
	}

	return &tracking.Waiting{
		Reason:  reasons.NotBackYet,
		Member:  turn.Member,
		Message: fmt.Sprintf("%s is %s, and does not answer", turn.Member, describeState(turn.State)),
		Do:      "look at the log of " + turn.Member,
	}
}

// unreachableInTurn reports whether the member of turn is unhealthy, and the turn has not advanced for
// unreachableAfter.
func (v *View) unreachableInTurn(turn tracking.Turn) bool {
	if v.Healthy(turn.Member) || v.Local.InStateFor[turn.Member] <= unreachableAfter {
		return false
	}

	// A member that has stopped applying the log is exempt until it restarts: it may fail health probes and still take
	// its turn.
	exempt := v.Stalled(turn.Member) && !IsRestarting(turn)
	return !exempt
}

// nextTurnDeadline returns the time until the coordinator has to reexamine an active turn, or 0 if there is none.
func (v *View) nextTurnDeadline() time.Duration {
	var next time.Duration
	for _, turn := range v.Run.Turns {
		// The turn times out, or its remaining time is due to be saved.
		budgetLeft := min(turn.Budget, budgetRewrite) - v.Local.Spent[turn.Member]
		next = Soonest(next, max(budgetLeft, overdueWait))

		if turn.State == tracking.Rejoining {
			next = Soonest(next, v.minHealthyDeadline(turn.Member))
		}
	}
	return next
}

// overdueWait is the time until a deadline that has passed, since 0 means that there is no deadline.
const overdueWait = time.Millisecond

// TurnEnds returns when turn times out. Only the coordinator, which runs the timer, knows exactly.
func (v *View) TurnEnds(turn tracking.Turn) time.Time {
	latest := v.Now.Add(turn.Budget)
	if v.Leads() || turn.Began.IsZero() {
		return latest.Add(-v.Local.Spent[turn.Member])
	}

	// Other members compute it from the start of the turn, bounded by the recorded budget. That is off by about a
	// minute at most if the record was unreachable for a while.
	estimate := turn.Began.Add(v.Plan.Rules.MemberTimeout)
	earliest := latest.Add(-budgetRewrite - time.Second)
	if estimate.After(latest) {
		return latest
	}
	if estimate.Before(earliest) {
		return earliest
	}
	return estimate
}
