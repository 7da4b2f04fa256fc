package guard

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// A trial tracks the health of a new binary from its start until it is confirmed.
type trial struct {
	Over     chan struct{}
	once     sync.Once
	rejected chan journal.Failure // receives the reason passed to Reject
	hangs    atomic.Bool          // set by RequestsHang

	mu           sync.Mutex
	app          *Server         // nil before upgrade.New
	ran          bool            // Run has been called, so startup did not hang
	lastRead     time.Time       // last successful read of the record
	healthySince time.Time       // zero while the binary is unhealthy
	problem      journal.Failure // why the binary was last unhealthy

	outages outages
	// The outage totals at the times healthySince, lastProgress, noted and prolonged.
	outagesAtHealthy, outagesAtProgress, outagesAtNoted, outagesAtProlonged time.Duration

	prolonged time.Time // when canary analysis last kept a healthy binary on trial; zero if never

	lastProgress time.Time // last call of StillStarting; zero if none
	booted       time.Time // the time of Boot; zero for a simulated process, which shares package replica with others
	shutOutSince time.Time // since when the member cannot join a reachable cluster; otherwise zero
	shutOutWhy   string    // the reason, as a phrase that follows the version

	lasted bool      // this start has been removed from the count
	noted  time.Time // the journal includes the unhealthy time up to this point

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
	t.outages.note(time.Now(), false, false)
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
	t.outages.note(now, false, false)
}

// Judged records the result of a health check of the binary on trial, to track how long it has been continuously
// healthy. The zero Failure means healthy.
func (t *trial) Judged(now time.Time, trouble journal.Failure) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case trouble.Why != "":
		t.healthySince = time.Time{}
		t.problem = trouble
	case t.healthySince.IsZero():
		t.healthySince, t.outagesAtHealthy = now, t.outages.total(now)
	}
}

// healthyFor returns how long the binary has been continuously healthy. An outage of the record neither resets nor adds
// to that time. t.mu must be held.
func (t *trial) healthyFor(now time.Time) time.Duration {
	if t.healthySince.IsZero() {
		return 0
	}
	return now.Sub(t.healthySince) - (t.outages.total(now) - t.outagesAtHealthy)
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
	return now.Before(t.replayDeadline(g)) ||
		!t.lastProgress.IsZero() && now.Sub(t.lastProgress)-(t.outages.total(now)-t.outagesAtProgress) < g.Confirm
}

// verdict returns why an unconfirmed binary must be rolled back at its deadline. It returns the zero Failure if the
// binary is healthy and only waiting for other members, is still starting, or has lost contact with the cluster. Being
// unable to join a reachable cluster does count as a failure.
func (t *trial) verdict(g journal.Guard, now time.Time) journal.Failure {
	t.mu.Lock()
	defer t.mu.Unlock()
	patience := contactTimeout(g)
	since := "its start"
	if !t.lastProgress.IsZero() {
		since = "it last reported that it was still starting"
	}
	if t.prolonged.After(t.lastProgress) {
		since = "it was last healthy"
	}
	switch {
	case t.progressing(g, now), !t.prolonged.IsZero() && now.Sub(t.prolonged) < g.Confirm:
		return journal.Failure{}
	case !t.ran && t.lastProgress.IsZero():
		return journal.CauseUnready.Failure("did not become ready within %v", g.Confirm)
	case !t.ran:
		return journal.CauseUnready.Failure("did not become ready within %v after %s", g.Confirm, since)
	case now.Sub(t.lastRead) > patience && !t.shutOutSince.IsZero() && now.Sub(t.shutOutSince) > patience:
		return journal.CauseOther.Failure("%s, %v after %s", t.shutOutWhy, g.Confirm, since)
	case now.Sub(t.lastRead) > patience:
		return journal.Failure{}
	case !t.healthySince.IsZero() && t.healthyFor(now) >= g.MinHealthy:
		return journal.Failure{}
	case t.problem.Why != "":
		return t.problem.Reword("%s, %v after %s", t.problem.Why, g.Confirm, since)
	}
	return journal.CauseUnready.Failure("did not stay healthy for %v within %v after %s", g.MinHealthy, g.Confirm, since)
}

// minRecheck keeps the guard from spinning while an outage puts off a deadline that is near.
const minRecheck = 100 * time.Millisecond

// watch runs the trial's timers until the trial ends. It removes this start from the count of short-lived starts once
// it has survived g.Lasts, and rolls back if the binary is rejected or is unhealthy at its deadline.
func (s *Started) watch(g journal.Guard) {
	lasts := time.NewTimer(g.Lasts)
	confirm := time.NewTimer(s.firstCheck(g))
	defer lasts.Stop()
	defer confirm.Stop()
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
		case <-lasts.C:
			// Once canary analysis has prolonged the trial, the start stays counted, so that late crashes add up too.
			if !s.keepCount() {
				s.markSurvived(journal.Failure{})
			}
			lasts.Reset(g.Lasts)
		case <-confirm.C:
			if left := time.Until(s.deadline(g)); left > 0 {
				s.Watchdog.Say(MsgExtend) // restart the watchdog's countdown
				confirm.Reset(max(left, minRecheck))
				continue
			}
			why := s.Trial.verdict(g, time.Now())
			j := s.Journal.Now()
			// Isolated: the binary has never reached its fleet's database, although the application has called Run.
			advice := MoreTime
			isolated := s.Isolated() && s.Trial.hasRun()
			if isolated {
				why = journal.CauseOther.Failure(whyIsolated)
				advice = ""
			}
			if why.Why != "" && s.OutOfDescriptors() {
				why = journal.CauseOther.Failure(whyExhausted)
				advice = ""
				isolated = false
			}
			rollsBack := why.Why != "" && j.TrialReversible()
			// After a hand-over, the old process may be standing by to take over again. It checks the files itself.
			if rollsBack && !s.hasStandby(j) {
				if err := s.checkRollback(); err != nil {
					rollsBack = false
					s.Trial.setStuck(fmt.Sprintf("%s, and is left in place: %v", why.Why, err))
				}
			}
			if !rollsBack {
				s.Watchdog.Say(MsgExtend)
				confirm.Reset(max(g.Confirm/10, time.Second))
				continue
			}
			if isolated {
				s.excuseIsolation() // mark the binary as suspect, not failed: the database may really be down
			}
			if err := s.rollBack(why.Reword("%s%s", why.Why, advice)); err != nil {
				s.Trial.fail(err)
			}
			return
		}
	}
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
		return
	}
	s.Trial.End()
	why := s.overdue(time.Now())
	s.markSurvived(why)
	if why.Why != "" && s.Journal.Now().Failure == why {
		s.logStop(why.Why)
	}
}

// AskedToEndBy calls AskedToEnd when ctx is done, so that the following exit counts as requested rather than as a
// crash. If ctx is done, stop returns only after that call; otherwise it cancels the call.
func (s *Started) AskedToEndBy(ctx context.Context) (stop func()) {
	s.reportsStops.Store(true)
	asked := make(chan struct{})
	stopAfter := context.AfterFunc(ctx, func() {
		defer close(asked)
		s.AskedToEnd()
	})
	return sync.OnceFunc(func() {
		switch {
		case !stopAfter():
			<-asked
		case ctx.Err() != nil: // ctx has just ended, and the callback was stopped before it ran
			s.AskedToEnd()
		}
	})
}

// ShutOut records a failed read of the record. If the cluster is reachable but this binary cannot join it, why is the
// reason, and the time counts against the binary. Otherwise why is "".
func (t *trial) ShutOut(now time.Time, why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.outages.note(now, true, why != "")
	switch {
	case why == "":
		t.shutOutSince = time.Time{}
	case t.shutOutSince.IsZero():
		t.shutOutSince = now
	}
	t.shutOutWhy = why
}

// CheckRestorable returns an error if the previous binary must not be restored now. It inspects the files again,
// because since Boot another binary may have been installed manually, or the previous one damaged. In both cases the
// installed file stays.
func (s *Started) CheckRestorable(ctx context.Context) error {
	j := s.Journal.Now()
	p, err := binfile.At(s.Program.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist): // there is nothing to overwrite
	case err != nil:
		return err
	default:
		defer p.Close()
		runs, err := j.Binaries().Origin(binfile.Info(p), func() (archive.Digest, error) { return p.Digest(ctx) })
		if err != nil {
			return err
		}
		if runs == swap.Foreign {
			return fmt.Errorf("%s was replaced externally, and is left in place: %w", s.Program.Path, swap.ErrChanged)
		}
	}
	previous, err := swap.OriginOfPrevious((&swap.Executable{Program: s.Program}), ctx, j.Binaries())
	if err == nil && previous != swap.OldBinary {
		err = errors.New(journal.Found{Previous: previous}.WhyNoRollback())
	}
	return err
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
