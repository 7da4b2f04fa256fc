package guard

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// An operator who sees that a new binary stays unhealthy is likely to restart the server. A stop is normally no
// evidence of failure, but if the binary should have been healthy by then, the next start rolls back.

// dialTimeout is how long the other members have to accept a connection.
const dialTimeout = time.Second

// overdueAfter returns how long after its start a new binary should be healthy. That is a multiple of the previous
// binary's startup time. Stopping an unhealthy binary later than that counts as its failure.
func overdueAfter(g journal.Guard) time.Duration {
	return max(limits.OverdueFactor*g.Took, limits.MinOverdue)
}

// failureAtStop returns the failure to record if the binary on trial is stopped at now, long after it should have
// become healthy. It returns the zero Failure if the stop is early, the binary is healthy, or the cause may lie
// elsewhere.
func (s *Started) failureAtStop(now time.Time) journal.Failure {
	state := s.Journal.Now()
	if !state.TrialCanFail() {
		return journal.Failure{}
	}

	guard := *state.Guard
	if guard.Took == 0 {
		return journal.Failure{} // the previous binary's startup time is unknown
	}
	age := now.Sub(s.At)
	if age-s.Trial.outageTotal(now) < overdueAfter(guard) {
		return journal.Failure{}
	}

	fault := s.Trial.fault(guard, now)
	if fault.Why == "" {
		return journal.Failure{}
	}
	if !s.majorityReachable(guard.Others) {
		return journal.Failure{} // the binary may be waiting for the other voters
	}
	if s.CheckRestorable(context.Background()) != nil {
		return journal.Failure{} // the next start could not roll back
	}

	return fault.Reword("was stopped %v after its start, and %s (%s took %v)",
		age.Round(time.Second), fault.Why, state.OldVersion, guard.Took.Round(time.Millisecond))
}

// fault returns why the binary is currently unhealthy through its own fault. It returns the zero Failure if the binary
// is healthy or the cause may lie elsewhere.
func (t *trial) fault(g journal.Guard, now time.Time) journal.Failure {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.progressing(g, now) {
		return journal.Failure{} // the startup is slow, but advances
	}
	if !t.ran { // the application has not called Run yet
		return journal.CauseUnready.Failure("had not become ready")
	}

	// Being unable to join a reachable cluster (shut out) is the binary's fault. Any other loss of contact may not be.
	timeout := contactTimeout(g)
	if t.shutOutLongerThan(timeout, now) {
		return journal.CauseOther.Failure("%s", t.shutOutWhy)
	}
	lostContact := t.outages.failing || now.Sub(t.lastRead) > timeout
	if lostContact {
		return journal.Failure{}
	}

	healthy := !t.healthySince.IsZero()
	if healthy || t.problem.Why == "" { // t.problem is the reason why it was last unhealthy
		return journal.Failure{}
	}
	return t.problem.Reword("was not healthy: %s", t.problem.Why)
}

// dial reports whether address accepts a TCP connection.
func dial(ctx context.Context, address string) bool {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}

// majorityReachable reports whether most of the other voters accept a connection, or there are none. Without them, a
// binary may be unable to become ready through no fault of its own.
func (s *Started) majorityReachable(others []string) bool {
	if len(others) == 0 {
		return true
	}

	ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
	defer cancel()

	answers := make(chan bool, len(others))
	for _, address := range others {
		go func() { answers <- s.Dial(ctx, address) }()
	}

	reachable := 0
	for range others {
		if <-answers {
			reachable++
		}
	}
	return reachable > len(others)/2
}

// logStop warns that the next start will roll back, if the application has provided a logger yet. That start reports
// the rollback in any case.
func (s *Started) logStop(why string) {
	if server := s.Trial.server(); server != nil {
		server.Log.Warn("this binary is stopping, and the next start rolls back to the previous one",
			"which", why, "puts_back", s.UpgradedFrom)
	}
}

// AskedToEnd records that the process is shutting down on request, so that its exit does not count as a crash. It
// implements upgrade.Started.AskedToEnd.
func (s *Started) AskedToEnd() {
	if s.Deferred.Load().Restarting() {
		return // the application takes the restart for a shutdown
	}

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

// StopWasRequested reports whether the shutdown that has just begun was requested, rather than caused by an error. It
// assumes so if the application does not report such requests.
func (s *Started) StopWasRequested() bool {
	simulated := s.Process.Start != nil // its crash ends Run too
	reportsStops := s.reportsStops.Load() || simulated
	return !reportsStops || s.AwaitEnding()
}

// AwaitEnding is like Ending, but allows a moment for the application to report the request in another goroutine.
func (s *Started) AwaitEnding() bool {
	for tries := 0; tries < 20 && !s.Ending(); tries++ {
		time.Sleep(10 * time.Millisecond)
	}
	return s.Ending()
}
