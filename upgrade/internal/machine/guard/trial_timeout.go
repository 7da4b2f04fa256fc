package guard

import (
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
)

// MoreTime is appended to the reason for a rollback after a timeout, where the binary may have been merely slow. It
// names the setting in plain words, since the library does not know the application's flag for it.
const MoreTime = " (if it is only slow, raise the server's confirm timeout)"

// minRecheck keeps the guard from spinning while an outage puts off a deadline that is near.
const minRecheck = 100 * time.Millisecond

// watch runs the trial's timers until the trial ends. It removes this start from the count of short-lived starts once
// it has survived g.Lasts, and rolls back if the binary is rejected or is unhealthy at its deadline.
func (s *Started) watch(g journal.Guard) {
	survived := time.NewTimer(g.Lasts)
	deadline := time.NewTimer(s.firstCheck(g))
	defer survived.Stop()
	defer deadline.Stop()

	for {
		select {
		case <-s.Trial.Over:
			return

		case <-s.Process.Gone:
			return

		case why := <-s.Trial.rejected:
			s.persistInRollback(why)
			return

		case <-survived.C:
			// A start that has survived normally leaves the count. keepCount prevents that once canary analysis has
			// prolonged the trial, so that late crashes add up too.
			if !s.keepCount() {
				s.markSurvived(journal.Failure{})
			}
			survived.Reset(g.Lasts)

		case <-deadline.C:
			// Progress or an outage may have moved the deadline.
			if left := time.Until(s.deadline(g)); left > 0 {
				s.Watchdog.Say(MsgExtend) // restart the watchdog's countdown
				deadline.Reset(max(left, minRecheck))
				continue
			}

			if over := s.enforceDeadline(g); over {
				return
			}

			// The binary has not failed, or cannot be rolled back. It stays on trial, and is judged again later.
			s.Watchdog.Say(MsgExtend)
			deadline.Reset(max(g.Confirm/10, time.Second))
		}
	}
}

// enforceDeadline judges the binary once its deadline has passed, and rolls it back if it has failed. It returns true
// after an attempt to roll back, and false if the binary has not failed or cannot be rolled back.
func (s *Started) enforceDeadline(g journal.Guard) (over bool) {
	verdict := s.Trial.verdict(g, time.Now())
	state := s.Journal.Now()
	found := s.diagnose(verdict) // adds causes that the trial cannot see, such as an unreachable fleet database
	if found.failure.Why == "" {
		return false
	}

	overdue := consequence.Case{
		Finding:    consequence.StaysUnready,
		Phase:      consequence.Trial,
		Restored:   state.IsRollback(),
		Reversible: state.TrialReversible(),
	}
	if overdue.Action() != consequence.RollBack {
		return false // the status shows that the binary has missed its deadline
	}

	// After a hand-over, the old process may be standing by to take over again. It checks the files itself.
	if !s.hasStandby(state) {
		if err := s.checkRollback(); err != nil {
			s.Trial.setStuck(fmt.Sprintf("%s, and is left in place: %v", found.failure.Why, err))
			return false
		}
	}

	if found.isolated {
		s.excuseIsolation() // mark the binary as suspect, not failed: the database may really be down
	}
	why := found.failure.Reword("%s%s", found.failure.Why, found.advice)
	s.persistInRollback(why)
	return true
}

// persistInRollback rolls back the binary on trial, and repeats that for as long as the files cannot be restored. The
// journal is sealed by then, so the trial can have no other end. It returns after any other failure, or at shutdown.
func (s *Started) persistInRollback(why journal.Failure) {
	for attempt := 0; ; attempt++ {
		err := s.rollBack(why)
		if err == nil {
			return
		}

		sealed := s.Journal.Now().Phase == journal.PhaseReturning
		if !sealed || !errors.Is(err, errNotRestored) {
			s.Trial.fail(err)
			return
		}

		s.Trial.noteFailedAttempt(err)
		select {
		case <-time.After(backoff.Delay(attempt, time.Second, time.Minute)):
		case <-s.Trial.Over:
			return
		case <-s.Process.Gone:
			return
		}
	}
}

// A diagnosis explains why a binary has missed its deadline. It is zero if the binary has not failed.
type diagnosis struct {
	failure  journal.Failure
	advice   string // appended to the reason for the rollback
	isolated bool   // the failure is that the binary has never reached its fleet's database
}

// diagnose combines the trial's verdict, which may be zero, with the causes that the trial cannot see.
func (s *Started) diagnose(verdict journal.Failure) diagnosis {
	isolated := s.Isolated() && s.Trial.hasRun()
	if verdict.Why == "" && !isolated {
		return diagnosis{}
	}

	// A lack of descriptors would explain any other symptom.
	if s.OutOfDescriptors() {
		return diagnosis{failure: journal.CauseOther.Failure(whyExhausted)}
	}
	if isolated {
		return diagnosis{failure: journal.CauseOther.Failure(whyIsolated), isolated: true}
	}
	return diagnosis{failure: verdict, advice: MoreTime}
}

// verdict returns why an unconfirmed binary must be rolled back at its deadline, or the zero Failure if it may stay on
// trial.
func (t *trial) verdict(g journal.Guard, now time.Time) journal.Failure {
	t.mu.Lock()
	defer t.mu.Unlock()

	// The binary is still starting, or canary analysis has restarted its countdown.
	recentlyProlonged := !t.prolonged.IsZero() && now.Sub(t.prolonged) < g.Confirm
	if t.progressing(g, now) || recentlyProlonged {
		return journal.Failure{}
	}

	since := t.describeCountdownStart()
	if !t.ran {
		return t.neverReady(g, since)
	}

	// Losing contact with the cluster is no failure, but being unable to join a reachable cluster is.
	timeout := contactTimeout(g)
	if now.Sub(t.lastRead) > timeout {
		if t.shutOutLongerThan(timeout, now) {
			return journal.CauseOther.Failure("%s, %v after %s", t.shutOutWhy, g.Confirm, since)
		}
		return journal.Failure{}
	}

	if t.hasStayedHealthy(g.MinHealthy, now) {
		return journal.Failure{} // the binary is only waiting for other members
	}
	if t.problem.Why != "" {
		return t.problem.Reword("%s, %v after %s", t.problem.Why, g.Confirm, since)
	}
	return journal.CauseUnready.Failure("did not stay healthy for %v within %v after %s",
		g.MinHealthy, g.Confirm, since)
}

// neverReady returns the failure of a binary that has not called Run by its deadline. since describes the start of the
// countdown, and is mentioned only if the application has reported progress. The caller holds t.mu.
func (t *trial) neverReady(g journal.Guard, since string) journal.Failure {
	if t.lastProgress.IsZero() {
		return journal.CauseUnready.Failure("did not become ready within %v", g.Confirm)
	}
	return journal.CauseUnready.Failure("did not become ready within %v after %s", g.Confirm, since)
}

// describeCountdownStart names the event that last started the countdown, as a phrase that follows "after". t.mu must
// be held.
func (t *trial) describeCountdownStart() string {
	switch {
	case t.prolonged.After(t.lastProgress):
		return "it was last healthy"
	case !t.lastProgress.IsZero():
		return "it last reported that it was still starting"
	default:
		return "its start"
	}
}
