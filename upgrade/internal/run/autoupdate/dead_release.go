package autoupdate

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A release is dead if it is under an alarm, and its publisher has withdrawn it. Neither suffices alone: a client can
// provoke an alarm, and a withdrawn release may serve this cluster well. This file decides whether a dead release is
// rolled back, without I/O.

// fixWait is how long the rollback of a dead release waits for a fix. The rollback does not keep the fix from being
// installed later, so a longer wait would only prolong the damage.
const fixWait = 15 * time.Minute

// deadVersion returns a dead release that a member runs, spelled as its binary does, or "" if there is none.
func (s *survey) deadVersion() string {
	alarms := s.view.Alarms(s.answers)
	for _, alarm := range alarms {
		version := alarm.Version
		if s.withdrawn(version) && situation.AlarmOn(alarms, version) && s.view.AnyRuns(version) {
			return version
		}
	}
	return ""
}

// stays returns the status entry for a dead release that is not rolled back.
func stays(format string, args ...any) *tracking.Waiting {
	return waiting(reasons.Withdrawn, "", "it is not rolled back automatically: "+format, args...)
}

// planRollback returns the finding that has the dead release rolled back, or else why that does not happen now. The
// leader has known since foundAt that the release is dead. disabled means that automatic rollback is off.
func (s *survey) planRollback(dead string, foundAt time.Time, disabled bool) (response.Finding, *tracking.Waiting) {
	if why := cmp.Or(s.whyFixGoesFirst(foundAt), s.whyRunKeeps(dead), s.whyHistoryKeeps(dead)); why != nil {
		return response.Finding{}, why
	}

	target := s.targetAfter(dead)
	obstacle := s.whyIrreversible(target, disabled)
	unvouched := s.memberWithUnvouchedData(dead)
	found := response.Finding{
		Case: consequence.Case{
			Finding:    consequence.Withdrawn,
			Phase:      s.phaseOf(dead),
			Reversible: obstacle == nil,
			Vouched:    unvouched == "",
		},
		Why: dead + " is under an alarm, and was withdrawn",
	}
	if found.Action() != consequence.RollBack {
		return response.Finding{}, cmp.Or(obstacle,
			stays("no hook confirms that %s can read the data on %s", target, unvouched))
	}

	found.Release = response.Release{
		Version: dead,
		Run:     s.installationOf(dead),
		By:      decide.ByAnalysis + " (" + found.Why + ")",
		Target:  target,
	}
	return found, nil
}

// whyFixGoesFirst returns the wait for a newer release that automatic updates are about to install. It returns nil if
// there is none, if its installation is blocked, or if it cannot begin within fixWait of foundAt.
func (s *survey) whyFixGoesFirst(foundAt time.Time) *tracking.Waiting {
	deadline := foundAt.Add(fixWait)
	if !deadline.After(s.now) || !s.fixBeginsBy(deadline) {
		return nil
	}
	return until(deadline, waiting(reasons.Withdrawn, "",
		"a newer release goes first; it is rolled back automatically only if that fails or is delayed"))
}

// fixBeginsBy reports whether automatic updates are getting a newer release, or wait for it only until deadline.
func (s *survey) fixBeginsBy(deadline time.Time) bool {
	next := s.nextStep()
	if next.why == nil {
		return !next.blockedOn(s.answers[s.view.Self].Feed)
	}

	switch next.why.Reason {
	case reasons.Downloading, reasons.StillStaging:
		return true
	case reasons.TooYoung, reasons.OutsideWindow:
		return !next.why.Until.IsZero() && next.why.Until.Before(deadline)
	}
	return false
}

// whyRunKeeps returns why the recorded run rules out a rollback of the dead release now, or nil if it does not.
func (s *survey) whyRunKeeps(dead string) *tracking.Waiting {
	run := &s.run
	working := run.Status == tracking.Working
	rollbackRuns := working && run.Kind == tracking.KindRollback
	installedAnyway := run.Archive.Version == dead && decide.ByOperator(run) &&
		slices.Contains(run.Overrides, api.CheckWithdrawn)

	switch {
	case run.GoesBack() || rollbackRuns:
		return waiting(reasons.Withdrawn, "", "a rollback is in progress")
	case working && !s.heldAutomaticUpgradeTo(dead):
		return stays("run %s has to end first", run.ID)
	case situation.BlocksUpgrades(run.Restart):
		return stays("a rolling restart has to end first")
	case s.staged() && run.By != autoBy:
		return stays("that would remove %s, which an operator has staged", run.Archive.Version)
	case installedAnyway:
		return stays("an operator has installed it despite its withdrawal")
	case run.Fleet.Halted != "": // the database may have lost a change of the policy
		return stays("%s", run.Fleet.Halted)
	}
	return nil
}

// heldAutomaticUpgradeTo reports whether the run is an automatic upgrade to version, which an alarm or the policy has
// paused. No operator may be there to end it.
func (s *survey) heldAutomaticUpgradeTo(version string) bool {
	run := &s.run
	heldByEngine := run.PausedBy == decide.ByAnalysis || run.PausedBy == autoBy
	return s.view.Automatic() && run.Archive.Version == version && run.Wish == tracking.Pause && heldByEngine
}

// whyHistoryKeeps returns why a run since the installation of the dead release rules out its rollback, or nil if none
// does.
func (s *survey) whyHistoryKeeps(dead string) *tracking.Waiting {
	if s.run.Status == tracking.Working {
		return nil // the release is still being installed
	}

	for _, run := range s.history {
		isRollback := run.Kind == tracking.KindRollback
		switch {
		case !isRollback && run.To == dead:
			return nil // the remaining runs are older than the installation
		case isRollback && run.To != dead:
			return stays("the rollback %s did not complete on all members, and is not repeated", run.ID)
		case isRollback && !decide.IsAutomatic(run.By):
			return stays("an operator has rolled back to it")
		case !isRollback && run.Result == tracking.EndFinished && s.view.AnyRuns(run.To):
			return stays("the other members run %s", run.To)
		}
	}
	return nil
}

// targetAfter returns the version to roll back to from the dead release, or "" if there is none.
func (s *survey) targetAfter(dead string) string {
	plan := s.view.RollbackPlan()
	target := plan.To

	// After a fix that has failed or is dead too, the default target is itself a withdrawn release.
	unusable := target == "" || s.withdrawn(target)
	if unusable && slices.Contains(plan.ByName, plan.LastGood) {
		target = plan.LastGood
	}

	if target == dead || s.view.LeadsForward(target) {
		return ""
	}
	return target
}

// whyIrreversible returns what forbids an automatic rollback to target, or nil if nothing is known to. The members'
// checks find the other obstacles, such as data that target cannot read.
func (s *survey) whyIrreversible(target string, disabled bool) *tracking.Waiting {
	switch {
	case disabled:
		return stays("the server's start limit turns automatic rollback off")
	case target == "":
		return stays("there is no earlier version that all members can roll back to")
	case s.withdrawn(target):
		return stays("%s was withdrawn too", target)
	case decide.RollbackBar(&s.run) != "":
		return stays("%s cannot follow the log", target)
	}
	return nil
}

// phaseOf returns the latest phase that the dead release has reached on a member. The watch counts as
// consequence.Unobserved, which has the same consequences.
func (s *survey) phaseOf(dead string) consequence.Phase {
	if s.run.Status == tracking.Working {
		return consequence.Run
	}

	for _, report := range s.answers {
		inBakeTime := report.Bake != nil && !report.Bake.Until.IsZero()
		if report.Version == dead && !inBakeTime {
			return consequence.Unobserved
		}
	}
	return consequence.BakeTime
}

// memberWithUnvouchedData returns a member that runs the dead release, and has no hook that would notice data that an
// earlier version cannot read. It returns "" if there is none. The checks of the rollback call the hooks.
func (s *survey) memberWithUnvouchedData(dead string) string {
	for _, id := range slices.Sorted(maps.Keys(s.answers)) {
		if report := s.answers[id]; report.Version == dead && !report.Vouches {
			return id
		}
	}
	return ""
}

// installationOf returns the ID of the last upgrade to version, or "" if the history has lost it.
func (s *survey) installationOf(version string) string {
	if s.run.Kind != tracking.KindRollback && s.run.Archive.Version == version {
		return s.run.Chain()
	}

	for _, run := range s.history {
		if run.Kind != tracking.KindRollback && run.To == version {
			return run.ID
		}
	}
	return ""
}
