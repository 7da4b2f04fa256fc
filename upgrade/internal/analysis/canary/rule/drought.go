package rule

import (
	"fmt"
	"math"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

const (
	minStreakLength  = 15   // seconds without a success, before a drought counts
	minFailedSeconds = 5    // of them with requests
	onset            = 10   // seconds after the first request in which a drought must begin, to be blamed on the release
	maxChance        = 1e-6 // that the previous binary would have had as many barren seconds in a row

	// Seconds without a request, after which a drought is forgotten unless it is conclusive. The second is for routes
	// that are not established: their next request may be days away.
	streakExpiry, rareExpiry = 600, 60
)

// A failureStreak is the time since the last successful response on one route. Times are seconds of the Judge.
type failureStreak struct {
	lastGood      int
	first, last   int // barren second
	failedSeconds int
	counts        traffic.Counts
	conclusive    bool // then only a success ends it
}

func (s *failureStreak) add(now int, c traffic.Counts, expiry int) {
	switch {
	case c.Works():
		*s = failureStreak{lastGood: now}
	case c.Begun > 0:
		if s.failedSeconds++; s.failedSeconds == 1 {
			s.first = now
		}
		s.last = now
		fallthrough
	case now-s.last < expiry || s.conclusive:
		s.counts.Add(c)
	default:
		s.clear()
	}
}

func (s *failureStreak) clear() { *s = failureStreak{lastGood: s.lastGood} }

// refused reports whether the server has mostly rejected the requests, which it may do on purpose.
func (s *failureStreak) refused() bool { return 2*s.counts.Rejected >= s.counts.Begun }

// unauthorized reports whether the rejections are mostly 401, as after any restart that loses the sessions.
func (s *failureStreak) unauthorized() bool { return 2*s.counts.Unauthorized >= s.counts.Rejected }

// hangs reports whether a notable share of the requests is still waiting for a response.
func (s *failureStreak) hangs() bool { return 10*(s.counts.Begun-s.counts.Ended()) > s.counts.Begun }

// judge compares the drought with the profile of the previous binary. The release is blamed only if there was no
// success after the second onsetEnd. what begins the text of a conclusive finding.
func (s *failureStreak) judge(now, onsetEnd int, old Profile, what string) (f Finding) {
	if s.failedSeconds == 0 {
		return f
	}
	length, wait := time.Duration(now-s.first+1)*time.Second, minStreakLength*time.Second
	if s.hangs() {
		wait += 2 * old.Slowest
	}
	withRestart := s.lastGood <= onsetEnd && old.Streak < alreadyFailing
	s.conclusive = s.conclusive || s.failedSeconds >= minFailedSeconds && length >= wait &&
		math.Pow(old.failureChance(), float64(s.failedSeconds)) < maxChance
	switch {
	case s.conclusive:
		f = Finding{Verdict: Degraded, Text: fmt.Sprintf("%s for %v", what, length), Hangs: s.hangs()}
		if withRestart {
			f.Verdict = Failed
		} else if old.Streak >= alreadyFailing {
			f.Text += "; that began before the restart"
		}
	case withRestart:
		f.Verdict = Doubt
	}
	return f
}
