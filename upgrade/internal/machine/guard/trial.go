package guard

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// A trial tracks the health of a new binary from its start until it is confirmed.
type trial struct {
	Over     chan struct{}        // closed by End
	once     sync.Once            // guards the closing of Over
	rejected chan journal.Failure // receives the reason passed to Reject
	hangs    atomic.Bool          // set by RequestsHang

	mu           sync.Mutex
	app          *Server         // nil before upgrade.New
	ran          bool            // Run has been called, so startup did not hang
	lastRead     time.Time       // last successful read of the record
	healthySince time.Time       // zero while the binary is unhealthy
	problem      journal.Failure // why the binary was last unhealthy

	outages outages
	// The outage totals at the times healthySince, lastProgress, tallied and prolonged.
	outagesAtHealthy, outagesAtProgress, outagesAtTallied, outagesAtProlonged time.Duration

	prolonged time.Time // when canary analysis last kept a healthy binary on trial; zero if never

	lastProgress time.Time // last call of StillStarting; zero if none
	booted       time.Time // the time of Boot; zero for a simulated process, which shares package replica with others
	shutOutSince time.Time // since when the member cannot join a reachable cluster; otherwise zero
	shutOutWhy   string    // the reason, as a phrase that follows the version

	uncounted bool      // this start has been removed from the count
	tallied   time.Time // the journal includes the unhealthy time up to this point

	settled bool // the binary was confirmed, or its rollback failed

	failed error  // why the rollback failed; nil once reported
	stuck  string // why a failed binary is left in place, as a phrase that follows the version
}

func newTrial() *trial {
	return &trial{Over: make(chan struct{}), rejected: make(chan journal.Failure, 1)}
}

// End ends the trial, so that this process no longer rolls back the binary.
func (t *trial) End() { t.once.Do(func() { close(t.Over) }) }

// Runs records that the application has called Run, which shows that its startup did not hang, and starts tracking
// outages of the record.
func (t *trial) Runs() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ran = true
	t.outages.noteSuccess(time.Now())
}

// hasRun reports whether the application has called Run.
func (t *trial) hasRun() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ran
}

// Reached notes that the binary on trial has read the shared record, which ends any outage that paused the trial's
// clock.
func (t *trial) Reached(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastRead = now
	t.shutOutSince = time.Time{}
	t.outages.noteSuccess(now)
}

// Judged records the result of a health check of the binary on trial, to track how long it has been continuously
// healthy. The zero Failure means healthy.
func (t *trial) Judged(now time.Time, trouble journal.Failure) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if trouble.Why != "" {
		t.healthySince = time.Time{}
		t.problem = trouble
		return
	}

	if t.healthySince.IsZero() { // the binary has just become healthy
		t.healthySince = now
		t.outagesAtHealthy = t.outages.total(now)
	}
}

// hasStayedHealthy reports whether the binary has been continuously healthy for at least d. An outage of the record
// neither resets nor adds to that time. t.mu must be held.
func (t *trial) hasStayedHealthy(d time.Duration, now time.Time) bool {
	if t.healthySince.IsZero() {
		return false
	}
	paused := t.outages.total(now) - t.outagesAtHealthy
	return now.Sub(t.healthySince)-paused >= d
}

// shutOutLongerThan reports whether the member has been unable to join a reachable cluster for more than d. t.mu must
// be held.
func (t *trial) shutOutLongerThan(d time.Duration, now time.Time) bool {
	return !t.shutOutSince.IsZero() && now.Sub(t.shutOutSince) > d
}

// contactTimeout returns how long the record may go unread before it counts as unreachable.
func contactTimeout(g journal.Guard) time.Duration { return min(limits.MaxContactTimeout, g.Confirm/2) }

// MoreTime is appended to the reason for a rollback after a timeout, where the binary may have been merely slow. It
// names the setting in plain words, since the library does not know the application's flag for it.
const MoreTime = " (if it is only slow, raise the server's confirm timeout)"

// StillStarting restarts the trial's countdown, because a slow startup is making progress. It implements
// upgrade.Started.StillStarting.
func (s *Started) StillStarting() {
	t := s.Trial
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastProgress = time.Now()
	t.outagesAtProgress = t.outages.total(t.lastProgress)
}

// progressing reports whether a restore or replay advances, or the application has called StillStarting within
// g.Confirm, not counting outages of the record. Such a binary is slow rather than hung, and is not rolled back yet.
// t.mu must be held.
func (t *trial) progressing(g journal.Guard, now time.Time) bool {
	if now.Before(t.replayDeadline(g)) {
		return true
	}
	if t.lastProgress.IsZero() {
		return false
	}
	paused := t.outages.total(now) - t.outagesAtProgress
	return now.Sub(t.lastProgress)-paused < g.Confirm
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
		if t.lastProgress.IsZero() {
			return journal.CauseUnready.Failure("did not become ready within %v", g.Confirm)
		}
		return journal.CauseUnready.Failure("did not become ready within %v after %s", g.Confirm, since)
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
			if err := s.rollBack(why); err != nil {
				s.Trial.fail(err)
			}
			return

		case <-survived.C:
			// Once canary analysis has prolonged the trial, the start stays counted, so that late crashes add up too.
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
			s.Watchdog.Say(MsgExtend)
			deadline.Reset(max(g.Confirm/10, time.Second))
		}
	}
}

// enforceDeadline judges the binary once its deadline has passed, and rolls it back if it has failed. It returns true
// after an attempt to roll back, and false if the binary stays on trial.
func (s *Started) enforceDeadline(g journal.Guard) (over bool) {
	verdict := s.Trial.verdict(g, time.Now())
	state := s.Journal.Now()
	found := s.diagnose(verdict)
	if found.failure.Why == "" || !state.TrialReversible() {
		return false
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
	if err := s.rollBack(why); err != nil {
		s.Trial.fail(err)
	}
	return true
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

// fail settles the trial after a failed rollback, and stores err for Failure to return.
func (t *trial) fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failed = err
	t.settled = true
}

// Failure returns and clears the error of a failed rollback, so that it is logged once.
func (t *trial) Failure() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	err := t.failed
	t.failed = nil
	return err
}

// AskedToEnd records that the process is shutting down on request, so that its exit does not count as a crash. It
// implements upgrade.Started.AskedToEnd.
func (s *Started) AskedToEnd() {
	s.ending.Store(true)
	s.Watchdog.Over()
	s.ExpectExit()
	if s.UpgradedFrom == "" {
		return // the binary has not started on trial
	}
	s.Trial.End()

	// A stop is a failure only if the binary should have been healthy long ago. The next start then rolls back.
	why := s.failureAtStop(time.Now())
	s.markSurvived(why)
	if why.Why != "" && s.Journal.Now().Failure == why {
		s.logStop(why.Why)
	}
}

// AskedToEndBy calls AskedToEnd when ctx is done, so that the following exit counts as requested rather than as a
// crash. If ctx is done, stop returns only after that call; otherwise it cancels the call.
func (s *Started) AskedToEndBy(ctx context.Context) (stop func()) {
	s.reportsStops.Store(true)

	recorded := make(chan struct{})
	cancelCallback := context.AfterFunc(ctx, func() {
		defer close(recorded)
		s.AskedToEnd()
	})

	return sync.OnceFunc(func() {
		if cancelled := cancelCallback(); !cancelled {
			<-recorded // the callback has started, so wait for it
			return
		}
		if ctx.Err() != nil { // ctx has just ended, and the callback was cancelled before it ran
			s.AskedToEnd()
		}
	})
}

// ShutOut records a failed read of the record. If the cluster is reachable but this binary cannot join it, why is the
// reason, and the time counts against the binary. Otherwise why is "".
func (t *trial) ShutOut(now time.Time, why string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	atFault := why != ""
	t.outages.noteFailure(now, atFault)
	t.shutOutWhy = why

	switch {
	case !atFault:
		t.shutOutSince = time.Time{}
	case t.shutOutSince.IsZero():
		t.shutOutSince = now
	}
}

// CheckRestorable returns an error if the previous binary must not be restored now. It inspects the files again,
// because since Boot another binary may have been installed manually, or the previous one damaged. In both cases the
// installed file stays.
func (s *Started) CheckRestorable(ctx context.Context) error {
	binaries := s.Journal.Now().Binaries()

	installed, err := binfile.At(s.Program.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		// There is nothing to overwrite.
	case err != nil:
		return err
	default:
		defer installed.Close()
		origin, err := originOf(ctx, installed, binaries)
		if err != nil {
			return err
		}
		if origin == swap.Foreign {
			return fmt.Errorf("%s was replaced externally, and is left in place: %w", s.Program.Path, swap.ErrChanged)
		}
	}

	previous, err := swap.OriginOfPrevious(&swap.Executable{Program: s.Program}, ctx, binaries)
	if err != nil {
		return err
	}
	if previous != swap.OldBinary {
		found := journal.Found{Previous: previous}
		return errors.New(found.WhyNoRollback())
	}
	return nil
}

// setStuck records why a failed binary is left in place, as a phrase that follows its version in a message.
func (t *trial) setStuck(why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stuck = why
}

// StuckReason returns why the binary is left in place although it has failed its trial, or "" if that is not the case.
func (t *trial) StuckReason() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.stuck
}
