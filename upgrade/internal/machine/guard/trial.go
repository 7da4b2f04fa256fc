package guard

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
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

	survived bool      // this start has survived, and was removed from the count of short-lived starts
	tallied  time.Time // the journal includes the unhealthy time up to this point

	settled bool // the binary was confirmed, or its rollback has failed for good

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

// fail settles the trial after a failed rollback, and stores err for Failure to return.
func (t *trial) fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failed = err
	t.settled = true
}

// noteFailedAttempt stores err for Failure to return, after an attempt to roll back that will be repeated.
func (t *trial) noteFailedAttempt(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failed = err
}

// Failure returns and clears the error of a failed rollback, so that it is logged once.
func (t *trial) Failure() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	err := t.failed
	t.failed = nil
	return err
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
