package autoupdate

import (
	"cmp"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// A cause is the reason why a release that was tried is not running. The highest cause ever seen counts. The values are
// stored in the record.
type cause int

const (
	runFailed  cause = 1
	rolledBack cause = 2 // rolled back automatically
	excused    cause = 3 // rolled back, but an outage may have caused the failure
	byOperator cause = 4 // an operator intervened, or the origin of a rollback is unknown
)

// attempts summarizes the attempts to install one release. Adding the same event again changes nothing.
type attempts struct {
	Runs  []string  `json:"runs"` // the first run, and the automatic ones after it
	Ended time.Time `json:"ended"`
	Cause cause     `json:"cause"`

	corrected time.Time // the latest end, corrected for steps of the clock
}

func (a attempts) equal(b attempts) bool {
	return slices.Equal(a.Runs, b.Runs) && a.Ended.Equal(b.Ended) && a.Cause == b.Cause
}

// addAttempt merges the outcome of one attempt to install version into x.attempts, keeping the highest cause and the
// latest end. These determine whether and when the version is retried. A higher cause, such as an operator's
// intervention, overrides a lower one.
func (x *facts) addAttempt(version string, c cause, ended time.Time) {
	version = x.feedSpelling(version)
	a := x.attempts[version]
	a.corrected = latestOf(a.corrected, x.clock.Correct(ended))
	a.Cause = max(a.Cause, c)
	a.Ended = latestOf(a.Ended, ended.UTC())
	if len(a.Runs) == 0 {
		a.Runs = []string{""} // the history has lost the first run
	}
	x.attempts[version] = a
}

// addRun adds an ended run to the installation attempts of its version, which determine whether that version is
// retried. Runs must be added oldest first.
func (x *facts) addRun(e tracking.Ending) {
	if e.Kind == tracking.KindRollback {
		x.addRollbackRun(e)
		return
	}
	x.countUpgradeRun(e)
	x.addAttempt(e.To, upgradeFailureCause(e), e.Ended)
}

// addRollbackRun counts the rollback e against the version that it removed.
func (x *facts) addRollbackRun(e tracking.Ending) {
	x.addAttempt(e.From, rolledBack, e.Ended)

	// If an operator has requested the rollback, or it was cancelled, the cause byOperator overrides rolledBack.
	if !decide.IsAutomatic(e.By) || e.Result == tracking.EndCancelled {
		x.addAttempt(e.From, byOperator, e.Ended)
	}
}

// countUpgradeRun adds the upgrade e to the runs that have tried its version. The first run counts, and so does each
// automatic one after it, up to limits.MaxTries.
func (x *facts) countUpgradeRun(e tracking.Ending) {
	known := x.attempts[e.To]
	newRetry := e.By == autoBy && len(known.Runs) < limits.MaxTries && !slices.Contains(known.Runs, e.ID)
	if len(known.Runs) == 0 || newRetry {
		known.Runs = append(slices.Clip(known.Runs), e.ID)
		x.attempts[e.To] = known
	}
}

// upgradeFailureCause returns why the upgrade e did not finish, or the zero cause if it did.
func upgradeFailureCause(e tracking.Ending) (failure cause) {
	if e.Result == tracking.EndCancelled && !decide.IsAutomatic(e.CancelledBy) {
		failure = byOperator
	} else if e.Result != tracking.EndFinished {
		failure = runFailed
	}
	return failure
}

// addFleetRollbacks adds the rollbacks that a fleet's members remember to x.tried and x.attempts, because the history
// may have lost them. Otherwise a rolled-back release would look new, and be installed again.
func (x *facts) addFleetRollbacks() {
	for _, o := range decide.Outcomes(&x.run) {
		version := x.feedSpelling(o.Version)
		if o.BackTo != "" {
			x.tried[version] = cmp.Or(x.tried[version], "was rolled back")
			x.addAttempt(version, rolledBack, o.At)
			if !o.Automatic {
				x.addAttempt(version, byOperator, o.At)
			}
		}
	}
}

// lastRollback returns when a fleet rolled version back. It returns the zero time if it has not, or has installed the
// version again since.
func (x *facts) lastRollback(version string) time.Time {
	for _, o := range decide.Outcomes(&x.run) {
		if o.BackTo != "" && x.feedSpelling(o.Version) == version {
			return o.At
		}
	}
	return time.Time{}
}

// predatesRollback reports whether the download j was requested before a fleet rolled its release back. Such a download
// runs again when a backup of the database is restored.
func (x *facts) predatesRollback(j *job) bool {
	return j.KnownRollback != nil && x.lastRollback(j.Version).After(*j.KnownRollback)
}

// addLocalRollbacks adds the versions that a member has rolled back on its own machine to x.attempts, which determines
// what is retried. Only the rollback in r.Setback is known to be automatic. The others count as an operator's, and
// prevent a retry. Excused means that an outage may have caused the failure.
func (x *facts) addLocalRollbacks(r peerapi.Report) {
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

// mayRetry reports whether version was rolled back, and gets another automatic attempt. It does if attempts remain, and
// either an outage may have caused the failure (excused) or the policy retries automatic rollbacks.
func (x *facts) mayRetry(version string) bool {
	a := x.attempts[version]
	if x.tried[version] == "" || len(a.Runs) >= limits.MaxTries {
		return false
	}
	if a.Cause == rolledBack {
		return x.shared.policy.RetryRolledBack
	}
	return a.Cause == excused
}

// whyNotRetried returns the earlier outcome that excludes version, such as "was rolled back". It returns "" if version
// was never tried, or gets a retry.
func (x *facts) whyNotRetried(version string) string {
	if x.mayRetry(version) {
		return ""
	}
	return x.tried[version]
}

// retryCommand returns the command with which an operator installs a version that has failed before.
func retryCommand(version string) string {
	return "latest --version " + version + " --skip-check " + precheck.FailedBefore
}

// retryWait returns the wait until version may be retried automatically. It returns nil if the retry is due, or none is
// planned.
func (x *facts) retryWait(version string) *tracking.Waiting {
	a := x.attempts[version]
	due := latestOf(a.corrected, x.clock.Correct(a.Ended)).Add(limits.RetryGap)
	if !x.mayRetry(version) || !due.After(x.now) {
		return nil
	}
	because := "an outage may have caused the failure"
	do := "to try it now: latest"
	if a.Cause != excused {
		because = "the policy retries rolled-back releases"
		do = do + " --skip-check " + precheck.FailedBefore
	}
	return until(due, waiting(reasons.DailyLimit, do, "%s %s, and waits a day for try %d of %d, because %s",
		version, x.tried[version], len(a.Runs)+1, limits.MaxTries, because))
}

// checksToSkip returns the pre-upgrade checks that an automatic run of version skips. A retry must skip the check that
// refuses a release that has failed before.
func (x *facts) checksToSkip(version string) []string {
	if x.mayRetry(version) {
		return []string{precheck.FailedBefore}
	}
	return nil
}

// retryCompletesUpgrade reports whether a retry would complete the upgrade that has left the members on two versions. A
// retry that only has to wait counts too. Mixed versions otherwise block automatic updates.
func (x *facts) retryCompletesUpgrade() bool {
	for _, r := range x.newer() {
		if len(x.versions) == 2 && slices.Contains(x.versions, r.Version) && x.mayRetry(r.Version) {
			why := x.whyNotAutomatic(r)
			return why == nil || !why.Until.IsZero()
		}
	}
	return false
}

// newestAutoExcluded returns the newest release that is excluded because it was tried before, provided that a failure
// caused this and not an operator. Otherwise it returns "". The result is used to notify the application that automatic
// updates have stopped.
func (s *survey) newestAutoExcluded() string {
	for _, release := range s.newer() {
		why := s.whyNotLatest(release)
		if why == nil || why.Reason != reasons.TriedBefore {
			continue
		}
		if failure := s.attempts[release.Version].Cause; failure == 0 || failure == byOperator {
			return ""
		}
		return release.Version
	}
	return ""
}
