package guard

import (
	"context"
	"net"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// An operator who sees that a new program does not get well stops the server and
// starts it again. A stop says nothing of the program by itself. But if that should
// have been well by then, the next start puts the one before back.

const (
	// overdueFactor is how many times what the program before took a start may take
	// until a stop counts.
	overdueFactor = 3
	// minOverdue is the least that a start may take until then.
	minOverdue = 30 * time.Second
	// dialTimeout is how long the other members have to take a connection.
	dialTimeout = time.Second
)

// overdueAfter is how long after its start a program should have been well.
func overdueAfter(g journal.Guard) time.Duration { return max(overdueFactor*g.Took, minOverdue) }

// overdue says what is wrong with a program on trial that is stopped now, as the end
// of a sentence that begins with its version; "" if the stop says nothing of it: it
// is early, the program is well, or there may be another reason.
func (s *Started) overdue(now time.Time) journal.Failure {
	j := s.Ledger.Now()
	g, age := j.Guard, now.Sub(s.At)
	if g == nil || g.Took == 0 || j.Confirmed || j.NoWayBack || j.Why != "" || age-s.Trial.outageTotal(now) < overdueAfter(*g) {
		return journal.Failure{}
	}
	fault := s.Trial.fault(*g, now)
	if fault.Why == "" || !s.majorityReachable(g.Others) || s.Returnable(context.Background()) != nil {
		return journal.Failure{}
	}
	return fault.Reword("was stopped %v after its start, and %s (%s took %v)",
		age.Round(time.Second), fault.Why, j.OldVersion, g.Took.Round(time.Millisecond))
}

// fault says why a program is not well now, by its own fault, as the end of a
// sentence; "" if it is well, or there may be another reason.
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

// dial reports whether somebody takes a connection at a host and port.
func dial(ctx context.Context, address string) bool {
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	c.Close()
	return true
}

// majorityReachable reports whether a majority of the others can be reached: without them a
// program may have to wait, and is not to blame.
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

// logStop logs what the next start does, if the host has given a logger by then.
// That start says so in any case.
func (s *Started) logStop(why string) {
	if h := s.Trial.server(); h != nil {
		h.Log.Warn("this binary is stopping, and the next start rolls back to the previous one", "which", why, "puts_back", s.UpgradedFrom)
	}
}
