package fleet

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
)

// whyNotRetried returns why a local rollback in the journal keeps this member from installing version now, or "" if
// none does.
func (m *Member) whyNotRetried(stored *journal.Journal, version string) string {
	setback := stored.Setback // the last automatic rollback on this machine
	failedIndex := slices.IndexFunc(stored.Failed, func(f journal.FailedBinary) bool { return f.Version == version })
	markedFailed := failedIndex >= 0

	// A rolled-back release is retried if it was excused: an outage may have caused its failure.
	getsRetry := setback.Version == version && setback.Excused && setback.Repeats+1 < limits.MaxTries
	switch {
	case markedFailed && !getsRetry:
		return fmt.Sprintf("%s was rolled back here, and is not tried again "+
			"without an upgrade with --skip-check %s: it %s",
			version, precheck.FailedBefore, stored.Failed[failedIndex].Why)
	case setback.Version == version && setback.Unexplained: // the exits of that release may have been intended
		return fmt.Sprintf("%s was rolled back here, and is not tried again without an upgrade: it %s",
			version, setback.Why)
	case markedFailed && getsRetry:
		return m.whyRetryWaits(version, setback.At)
	}
	return ""
}

// whyRetryWaits returns why the retry of version, which was rolled back at the given time and excused, has to wait. It
// returns "" once RetryGap has passed.
func (m *Member) whyRetryWaits(version string, rolledBackAt time.Time) string {
	if m.started.Clock.Since(rolledBackAt) >= limits.RetryGap {
		return ""
	}
	retryAt := m.started.Clock.Correct(rolledBackAt).Add(limits.RetryGap)
	return fmt.Sprintf("%s was rolled back here, possibly because of an outage: it is retried at %s",
		version, retryAt.Format(time.RFC3339))
}
