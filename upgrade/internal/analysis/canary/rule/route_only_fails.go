package rule

import (
	"fmt"
	"math"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// A failureStreak tracks the requests since the last successful response on one route. Times are in seconds, as in
// Judge.now.
type failureStreak struct {
	lastGood      int
	first, last   int // the first and last failed second
	failedSeconds int
	counts        traffic.Counts
	conclusive    bool // once set, only a success ends the streak

	// See second_try.go.
	try                     try
	failedOnce, failedTwice bool
}

// add updates the streak, a route's consecutive failures, with the counts of the second now. A success ends it, and
// requests without a success extend it. An inconclusive streak is discarded after expiry seconds without requests.
func (s *failureStreak) add(now int, c traffic.Counts, expiry int) {
	switch {
	case c.Works():
		*s = failureStreak{lastGood: now}

	case c.Begun > 0:
		if s.failedSeconds == 0 {
			s.first = now
		}
		s.failedSeconds++
		s.last = now
		s.counts.Add(c)
		s.try.add(c)

	case now-s.last < expiry || s.conclusive:
		s.counts.Add(c) // requests of earlier seconds may have ended
		s.try.add(c)

	default:
		s.clear()
	}
}

// clear forgets the route's consecutive failures, but keeps the time of the last success.
func (s *failureStreak) clear() { *s = failureStreak{lastGood: s.lastGood} }

// refused reports whether at least half of the requests since the last success were rejected (such as with 4xx), rather
// than failed. A release may do that on purpose, so it is judged more mildly.
func (s *failureStreak) refused() bool { return 2*s.counts.Rejected >= s.counts.Begun }

// rejecting reports whether there is a streak, and at least half of its requests were rejected.
func (s *failureStreak) rejecting() bool { return s.failedSeconds > 0 && s.refused() }

// failing reports whether there is a streak, and most of its requests have failed or hang.
func (s *failureStreak) failing() bool { return s.failedSeconds > 0 && !s.refused() }

// unauthorized reports whether the rejections are mostly 401, as after any restart that loses the sessions. Those do
// not prove that the new binary is broken.
func (s *failureStreak) unauthorized() bool { return 2*s.counts.Unauthorized >= s.counts.Rejected }

// hangs reports whether a notable share of the requests is still waiting for a response.
func (s *failureStreak) hangs() bool {
	waiting := s.counts.Begun - s.counts.Ended()
	return 10*waiting > s.counts.Begun
}

// judge returns the finding about a route's streak of consecutive failures. old is the previous binary's profile of the
// route. now is the current second. onsetEnd is the last second in which failures can begin and still be blamed on the
// restart.
func (s *failureStreak) judge(now, onsetEnd int, old Profile, textStart string) Finding {
	if s.failedSeconds == 0 {
		return Finding{}
	}

	length := time.Duration(now-s.first+1) * time.Second
	if !s.conclusive { // a streak that was once too long to be chance stays conclusive
		s.conclusive = s.isBeyondChance(length, &old)
	}

	// The restart is to blame if nothing has succeeded after onsetEnd, unless the route was failing before the restart.
	beganWithRestart := s.lastGood <= onsetEnd && !old.alreadyFailing()

	if !s.conclusive {
		if beganWithRestart {
			return Finding{Verdict: Doubt} // the streak may be chance, but its timing is suspicious
		}
		return Finding{}
	}

	found := Finding{
		Verdict:  Degraded,
		Text:     fmt.Sprintf("%s for %v", textStart, length),
		Hangs:    s.hangs(),
		Unserved: s.lastGood == 0,
	}
	switch {
	case beganWithRestart:
		found.Verdict = Failed
	case old.alreadyFailing():
		found.Text += "; that began before the restart"
		found.inherited = true
	}
	return found
}

// isBeyondChance reports whether the previous binary, whose profile of the route is old, would hardly ever have had
// this streak. length is the time since its first failed second.
func (s *failureStreak) isBeyondChance(length time.Duration, old *Profile) bool {
	if s.failedSeconds < limits.MinFailedSeconds {
		return false
	}

	minLength := limits.MinStreakSeconds * time.Second
	if s.hangs() { // the requests may only be slow
		minLength += limits.HangFactor * old.Slowest
	}
	if length < minLength {
		return false
	}

	chance := math.Pow(old.failureChance(), float64(s.failedSeconds))
	return chance < limits.MaxChance
}
