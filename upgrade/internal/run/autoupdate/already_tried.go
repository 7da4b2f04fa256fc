package autoupdate

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// collectAttempts fills s.tried and s.attempts with the versions that were tried before and their outcomes, from the
// record and the members' reports. This keeps a failed or rejected release from being chosen again. It also sets
// s.lastAuto, from which the daily limit on automatic upgrades counts.
func (s *survey) collectAttempts() {
	s.tried = map[string]string{}
	maps.Copy(s.tried, s.shared.Tried)
	s.attempts = map[string]attempts{}
	maps.Copy(s.attempts, s.shared.Attempts)

	for _, ending := range slices.Backward(s.history) { // oldest first
		s.addEnding(ending)
	}

	for _, id := range slices.Sorted(maps.Keys(s.answers)) {
		s.addLocalRollbacks(s.answers[id])
		for _, version := range s.answers[id].Failed {
			s.tried[s.feedSpelling(version)] = "was rolled back on " + id
		}
	}
	for _, retracted := range s.run.Fleet.Retracted {
		s.tried[s.feedSpelling(retracted.Version)] = "has failed its migration"
		s.addAttempt(retracted.Version, byOperator, time.Time{})
	}
	s.addFleetRollbacks()
	s.addUnstaged()
	s.addForgottenReleases()
}

// addForgottenReleases adds the releases that members have run and left again, although the record shows nothing of
// that, as after the restore of a raft backup. A fleet has addFleetRollbacks for this.
func (s *survey) addForgottenReleases() {
	for _, answer := range s.answers {
		for _, version := range answer.Ran {
			release := s.feed.Find(version)
			wasLeft := release != nil && s.isUpgrade(*release) && !slices.Contains(s.versions, release.Version)
			if wasLeft && s.tried[release.Version] == "" {
				s.tried[release.Version] = "has run here before"
			}
		}
	}
}

// withLatestEnding returns history, newest first, including the run that has just ended. The stored history may lack
// that run, because writing it may have failed.
func (s *survey) withLatestEnding(history []tracking.Ending) []tracking.Ending {
	current, ended := s.run.Ending()
	if !ended || (runstate.History{Runs: history}).Has(current.ID) {
		return history
	}
	return append([]tracking.Ending{current}, history...)
}

// addEnding adds a run of the history to s.tried, s.attempts and s.lastAuto. Runs must be added oldest first.
func (s *survey) addEnding(run tracking.Ending) {
	if run.CancelledBy == autoBy { // the update policy stopped the run before any member was changed
		return
	}
	run.From = s.feedSpelling(run.From)
	run.To = s.feedSpelling(run.To)
	stillInstalled := slices.Contains(s.versions, run.To) // a member runs the version that the run installed

	if !run.Started.IsZero() {
		s.addRun(run)
		s.noteRunOutcome(run)
	}

	countsForDailyLimit := run.By == autoBy && stillInstalled && !s.withdrawn(run.To)
	if countsForDailyLimit && !s.clock.Implausible(run.Started) {
		s.lastAuto = latestOf(s.lastAuto, s.clock.Correct(run.Started))
	}
}

// noteRunOutcome stores in s.tried why the outcome of run keeps a version from being chosen again. A finished upgrade
// whose version a member still runs clears that entry.
func (s *survey) noteRunOutcome(run tracking.Ending) {
	switch {
	case run.Kind == tracking.KindRollback:
		s.tried[run.From] = "was rolled back" + decide.By(run.By)
	case run.Result != tracking.EndFinished:
		s.tried[run.To] = "did not succeed in run " + run.ID
	case slices.Contains(s.versions, run.To):
		delete(s.tried, run.To)
	default:
		s.tried[run.To] = "has run here before"
	}
}

// addUnstaged excludes a release that an operator has unstaged from automatic updates.
func (s *survey) addUnstaged() {
	run := &s.run
	if run.Status != tracking.None { // an unstaged run stays in the record with this status
		return
	}

	unstagedAfterFailure := run.Reason != "" && run.CancelledBy == "" && run.Kind != tracking.KindRollback
	if unstagedAfterFailure {
		s.addAttempt(run.Archive.Version, byOperator, time.Time{})
	}
	if s.downloadUnstagedByOperator() {
		s.tried[run.Archive.Version] = "was unstaged by an operator"
		s.addAttempt(run.Archive.Version, byOperator, time.Time{})
	}
}

// downloadUnstagedByOperator reports whether the release of s.run, which is an unstaged run, was downloaded from the
// feed and then unstaged by an operator before it started.
func (s *survey) downloadUnstagedByOperator() bool {
	download := s.shared.Download
	if download == nil || download.Version != s.run.Archive.Version || !s.run.Started.IsZero() {
		return false
	}
	if s.run.CancelledBy == decide.ByMemory {
		return false // the fleet has unstaged it, because a restored backup had brought back a rolled-back release
	}
	if download.Run == s.run.ID {
		return true
	}

	// A download that is unstaged while members fetch the archive fails. A full store is a failure of its own.
	return download.Failed != nil && download.Failed.Reason != reasons.StoreFull
}

// storeAttempts writes to the record which releases have been tried, and reports whether a write was due.
func (f *Follower) storeAttempts(ctx context.Context, s *survey) (changed bool, err error) {
	if s.run.Status == tracking.Working || s.unready != nil {
		return false, nil
	}

	// Only what still matters is kept, so the value stays small.
	keptTried := s.triedWorthKeeping()
	keptAttempts := s.attemptsWorthKeeping(keptTried)
	if maps.Equal(keptTried, s.shared.Tried) && maps.EqualFunc(keptAttempts, s.shared.Attempts, attempts.equal) {
		return false, nil
	}
	return true, f.updateIfUnchanged(ctx, s, func(shared *sharedState) {
		shared.Tried = keptTried
		shared.Attempts = keptAttempts
	})
}

// triedWorthKeeping returns the entries of s.tried whose releases could still be chosen.
func (s *survey) triedWorthKeeping() map[string]string {
	kept := map[string]string{}
	for version, outcome := range s.tried {
		release := s.feed.Find(version)
		couldBeChosen := release != nil && s.isUpgrade(*release)
		if couldBeChosen || s.feed == nil { // without a feed, no release can be ruled out
			kept[version] = outcome
		}
	}
	return kept
}

// attemptsWorthKeeping returns the entries of s.attempts for the versions in keptTried. It also keeps that of an
// installed retry, which may still fail in its bake time.
func (s *survey) attemptsWorthKeeping(keptTried map[string]string) map[string]attempts {
	kept := maps.Clone(s.attempts)
	maps.DeleteFunc(kept, func(version string, a attempts) bool {
		failedBefore := a.Cause != 0
		installedRetry := failedBefore && slices.Contains(s.versions, version)
		return keptTried[version] == "" && !installedRetry
	})
	return kept
}
