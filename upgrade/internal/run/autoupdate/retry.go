package autoupdate

import (
	"cmp"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A cause is why a release that was tried does not run. The highest one ever seen counts. The values are stored.
type cause int

const (
	runFailed  cause = 1
	rolledBack cause = 2 // automatically
	excused    cause = 3 // and the previous binary failed in the same way
	byOperator cause = 4 // or a member cannot tell who rolled back
)

// attempts is what has become of the tries of one release. Seeing an event again changes nothing.
type attempts struct {
	Runs  []string  `json:"runs"` // the first run, and the automatic ones after it
	Ended time.Time `json:"ended"`
	Cause cause     `json:"cause"`

	corrected time.Time // the latest end, corrected for steps of the clock
}

func (a attempts) equal(b attempts) bool {
	return slices.Equal(a.Runs, b.Runs) && a.Ended.Equal(b.Ended) && a.Cause == b.Cause
}

func (x *facts) addAttempt(version string, c cause, ended time.Time) {
	version = x.feedSpelling(version)
	a := x.attempts[version]
	a.corrected = latestOf(a.corrected, x.clock.Correct(ended))
	if a.Cause = max(a.Cause, c); ended.After(a.Ended) {
		a.Ended = ended.UTC()
	}
	if len(a.Runs) == 0 {
		a.Runs = []string{""} // the history has lost the first run
	}
	x.attempts[version] = a
}

// addRun counts a run that has ended. Runs are noted the oldest first.
func (x *facts) addRun(e tracking.Ending) {
	if e.Kind == tracking.KindRollback {
		if x.addAttempt(e.From, rolledBack, e.Ended); !decide.IsAutomatic(e.By) || e.Result == tracking.EndCancelled {
			x.addAttempt(e.From, byOperator, e.Ended)
		}
		return
	}
	a, c := x.attempts[e.To], cause(0)
	if len(a.Runs) == 0 || e.By == autoBy && len(a.Runs) < decide.MaxTries && !slices.Contains(a.Runs, e.ID) {
		a.Runs = append(slices.Clip(a.Runs), e.ID)
		x.attempts[e.To] = a
	}
	if e.Result == tracking.EndCancelled && !decide.IsAutomatic(e.CancelledBy) {
		c = byOperator
	} else if e.Result != tracking.EndFinished {
		c = runFailed
	}
	x.addAttempt(e.To, c, e.Ended)
}

// addFleetRollbacks adds the rollbacks that the members of a fleet remember. The history may have lost them.
func (x *facts) addFleetRollbacks() {
	for _, o := range decide.Outcomes(x.run) {
		if version := x.feedSpelling(o.Version); o.BackTo != "" {
			x.tried[version] = cmp.Or(x.tried[version], "was rolled back")
			if x.addAttempt(version, rolledBack, o.At); !o.Automatic {
				x.addAttempt(version, byOperator, o.At)
			}
		}
	}
}

// addLocalRollbacks takes the local rollbacks of a member into account.
func (x *facts) addLocalRollbacks(r api.PeerReport) {
	b := r.Setback
	for _, version := range r.Failed {
		if version != b.Version {
			x.addAttempt(version, byOperator, time.Time{})
		}
	}
	if b.Excused {
		x.addAttempt(b.Version, excused, b.At)
	} else if b.Version != "" {
		x.addAttempt(b.Version, rolledBack, b.At)
	}
}

// mayRetry reports whether version was tried, and gets another automatic try.
func (x *facts) mayRetry(version string) bool {
	a := x.attempts[version]
	allowed := a.Cause == excused || a.Cause == rolledBack && x.shared.policy.RetryRolledBack
	return allowed && x.tried[version] != "" && len(a.Runs) < decide.MaxTries
}

// whyNotRetried says why version is not tried again; "" if it may be tried.
func (x *facts) whyNotRetried(version string) string {
	if x.mayRetry(version) {
		return ""
	}
	return x.tried[version]
}

// retryCommand returns the command that installs a version that is barred.
func retryCommand(version string) string {
	return "latest --version " + version + " --skip-check " + precheck.FailedBefore
}

// retryWait says why the next try of version is not due; nil if it is, or if this would be the first.
func (x *facts) retryWait(version string) *tracking.Waiting {
	a := x.attempts[version]
	due := latestOf(a.corrected, x.clock.Correct(a.Ended)).Add(decide.RetryGap)
	if !x.mayRetry(version) || !due.After(x.now) {
		return nil
	}
	because, do := "the previous binary failed in the same way", "to try it now: latest"
	if a.Cause != excused {
		because, do = "the policy retries rolled-back releases", do+" --skip-check "+precheck.FailedBefore
	}
	return until(due, waiting(reasons.DailyLimit, do, "%s %s, and waits a day for try %d of %d, because %s",
		version, x.tried[version], len(a.Runs)+1, decide.MaxTries, because))
}

// checksToSkip returns the checks that an automatic run of version checksToSkip.
func (x *facts) checksToSkip(version string) []string {
	if x.mayRetry(version) {
		return []string{precheck.FailedBefore}
	}
	return nil
}

// retryCompletesUpgrade reports whether a retry would complete the upgrade that has left the members on two versions.
func (x *facts) retryCompletesUpgrade() bool {
	for _, r := range x.newer() {
		if len(x.versions) == 2 && slices.Contains(x.versions, r.Version) && x.mayRetry(r.Version) {
			why := x.whyNotAutomatic(r)
			return why == nil || !why.Until.IsZero()
		}
	}
	return false
}

// newestAutoExcluded returns the newest release that is barred although no operator has decided so; "" if there is none.
func (s *survey) newestAutoExcluded() string {
	for _, r := range s.newer() {
		if why, c := s.whyNotLatest(r), s.attempts[r.Version].Cause; why != nil && why.Reason == reasons.TriedBefore {
			if c == 0 || c == byOperator {
				return ""
			}
			return r.Version
		}
	}
	return ""
}
