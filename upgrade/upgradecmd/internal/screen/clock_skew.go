package screen

import (
	"time"

	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// skewLimit is the largest clock difference that is ignored.
const skewLimit = 2 * time.Second

// Skew returns how far the server's clock is ahead of ours, or 0 if the difference is negligible. observed is a
// status's timestamp, and heard is the local time at which it arrived, so that later delays do not count.
func Skew(observed, heard time.Time) time.Duration {
	if observed.IsZero() {
		return 0
	}
	if d := observed.Sub(heard); d.Abs() > skewLimit {
		return d
	}
	return 0
}

// skewText returns a notice that the clock of member differs from ours by ahead.
func skewText(member string, ahead time.Duration) string {
	side := "ahead of"
	if ahead < 0 {
		side = "behind"
	}
	return "the clock of " + term.Clean(member) + " is " + term.SpanText(ahead.Abs()) + " " + side +
		" this one; times are the server's"
}
