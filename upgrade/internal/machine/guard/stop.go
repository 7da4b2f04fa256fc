package guard

import (
	"context"
	"net"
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

// overdue returns the failure to record if the binary on trial is stopped at now, long after it should have become
// healthy. It returns the zero Failure if the stop is early, the binary is healthy, or the cause may lie elsewhere.
func (s *Started) overdue(now time.Time) journal.Failure {
	j := s.Journal.Now()
	g := j.Guard
	age := now.Sub(s.At)
	if !j.TrialCanFail() {
		return journal.Failure{}
	}
	knowsStartupTime := g.Took != 0
	if !knowsStartupTime || age-s.Trial.outageTotal(now) < overdueAfter(*g) {
		return journal.Failure{}
	}
	fault := s.Trial.fault(*g, now)
	if fault.Why == "" || !s.majorityReachable(g.Others) || s.CheckRestorable(context.Background()) != nil {
		return journal.Failure{}
	}
	return fault.Reword("was stopped %v after its start, and %s (%s took %v)",
		age.Round(time.Second), fault.Why, j.OldVersion, g.Took.Round(time.Millisecond))
}

// fault returns why the binary is currently unhealthy through its own fault. It returns the zero Failure if the binary
// is healthy or the cause may lie elsewhere.
func (t *trial) fault(g journal.Guard, now time.Time) journal.Failure {
	t.mu.Lock()
	defer t.mu.Unlock()
	patience := contactTimeout(g)
	switch {
	case t.progressing(g, now):
		return journal.Failure{}
	case !t.ran:
		return journal.CauseUnready.Failure("had not become ready")
	case !t.shutOutSince.IsZero() && now.Sub(t.shutOutSince) > patience:
		return journal.CauseOther.Failure("%s", t.shutOutWhy)
	case t.outages.failing || now.Sub(t.lastRead) > patience || !t.healthySince.IsZero() || t.problem.Why == "":
		return journal.Failure{}
	}
	return t.problem.Reword("was not healthy: %s", t.problem.Why)
}

// dial reports whether address accepts a TCP connection.
func dial(ctx context.Context, address string) bool {
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	c.Close()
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
	need := len(others)/2 + 1
	for range others {
		if <-answers {
			need--
		}
	}
	return need <= 0
}

// logStop warns that the next start will roll back, if the application has provided a logger yet. That start reports
// the rollback in any case.
func (s *Started) logStop(why string) {
	if h := s.Trial.server(); h != nil {
		h.Log.Warn("this binary is stopping, and the next start rolls back to the previous one", "which", why, "puts_back", s.UpgradedFrom)
	}
}
