package situation

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// Allows reports whether the server currently accepts the action verb. A rollback to a newer or rejected release does
// not count.
func Allows(s *api.Status, verb string) bool {
	if !slices.Contains(s.Actions, verb) {
		return false
	}
	if verb == "rollback" {
		return !MayRestoreRejected(s)
	}
	return true
}

// PendingRollback returns the rollback that starts once the run is cancelled; nil if there is none.
func PendingRollback(s *api.Status) *api.StatusBack { return runOf(s).GoesBack }

// RollbackCancels reports whether a rollback has to cancel an upgrade first, or is doing so.
func RollbackCancels(s *api.Status) bool {
	upgrading := s.Run != nil && !IsRollback(s.Run) && Working(s)
	return upgrading || PendingRollback(s) != nil
}

// canReverseUpgrade reports whether a rollback would cancel the upgrade in progress, and has a version to go back to.
// It has none if the upgrade only brings some members back to the rollback target.
func canReverseUpgrade(s *api.Status) bool {
	run := runOf(s)
	installsTarget := run.To == Target(s) && run.From != run.To
	return RollbackCancels(s) && Target(s) != "" && !installsTarget
}

// Undoes reports whether a rollback would undo the run of s: that run has started, and a member runs its version.
func Undoes(s *api.Status) bool {
	return s.Run != nil && s.Run.StartedAt != nil && s.Versions[s.Run.To] > 0
}

// Further reports whether a rollback has finished, and members keep an even older version, to which an operator can
// roll back by naming it with --to.
func Further(s *api.Status) bool { return RollbackOf(s).Further }

// Reversible reports whether the member m, which is being upgraded, can still roll back on its own machine,
// automatically or with the put-back command. An irreversible data migration (NoWayBack) rules that out.
func Reversible(s *api.Status, m api.StatusMember) bool {
	if s.Run == nil || IsRollback(s.Run) {
		return false
	}
	migratedHere := m.NoWayBack && m.Version == s.Run.To
	migrated := migratedHere || Migration(s) != "" || tooOld(s, s.Run.From)
	return reversal.Decide(reversal.Facts{reversal.Migrated: migrated}, reversal.OnPutBack).Allows()
}

// RollbackWarnings returns one sentence for each known risk of the rollback target. None of them blocks a rollback,
// which may be the only way to restore service.
func RollbackWarnings(s *api.Status) []string {
	target := Target(s)
	var warnings []string
	warn := func(text string) { warnings = append(warnings, text) }

	if why := Withdrawal(s, target); why != "" {
		warn(target + " was withdrawn by its maintainer: " + strings.TrimSuffix(why, ".") + ".")
	}
	if leftUnready(s) {
		warn(target + " may not become ready: the upgrade from it skipped the check " + serverReady + ".")
	}
	if cannotFollow(s) {
		warn(target + " may crash or lose writes: " + s.Run.NoRollback + ". Prefer a fixed release.")
	}

	rollback := RollbackOf(s)
	if target != "" && rollback.Unhealthy == target {
		warn(target + " was replaced under an alarm.")
	}
	if good := rollback.LastGood; good != "" && good != target {
		warn(good + " is the last good release, and --to " + good + " restores it.")
	}

	if text := revokedKeyWarning(s); text != "" {
		warn(text)
	}
	return warnings
}

// revokedKeyWarning returns the warning that members no longer trust a key that signed the rollback target, or "".
func revokedKeyWarning(s *api.Status) string {
	target := Target(s)
	var keys, members []string
	for _, member := range s.Members {
		// A member matters only if it would roll back to a binary whose key it no longer trusts.
		if len(member.Revoked) == 0 || member.Previous == nil || Excluded(s, &member) {
			continue
		}
		if *member.Previous == target {
			keys = append(keys, member.Revoked...)
			members = append(members, member.ID)
		}
	}
	if len(members) == 0 {
		return ""
	}

	slices.Sort(keys)
	return target + " was signed by " + names(slices.Compact(keys)) + ", which is no longer trusted on " +
		names(members) + ". If that key was stolen, roll back only if nothing else restores service."
}

// cannotFollow reports whether the last upgrade has found that the previous version mishandles the new one's log entries.
func cannotFollow(s *api.Status) bool { return s.Run != nil && s.Run.NoRollback != "" }

// leftUnready reports whether the last upgrade skipped the readiness check of the version that a rollback would
// restore. That version may have been unhealthy already, so the operator is warned that a rollback may not help.
func leftUnready(s *api.Status) bool {
	if s.Run == nil || IsRollback(s.Run) {
		return false
	}
	return s.Run.From == Target(s) && slices.Contains(s.Run.Overrides, serverReady)
}

// Irreversible reports whether an irreversible data migration (NoWayBack) rules out any rollback.
func Irreversible(s *api.Status) bool {
	return Target(s) == "" && len(RollbackOf(s).Cannot) > 0
}

// RollbackCommand returns the words of the rollback command to suggest to the operator, with the flags that the server
// would require and the options of the last run. Outside fleets, it excludes members that cannot roll back.
func RollbackCommand(s *api.Status) []string {
	rollback := RollbackOf(s)

	words := []string{"rollback"}
	mustNameTarget := rollback.Further || slices.Contains(rollback.ByName, rollback.To)
	if mustNameTarget {
		words = append(words, "--to", rollback.To)
	}

	var excluded []string
	if s.Fleet == nil && len(rollback.Members) > 0 {
		excluded = rollback.Cannot
	}

	if Working(s) {
		// The rollback inherits the other options from the run that it cancels.
		return slices.Concat(words, []string{"--now"}, forgetFlags(s, excluded))
	}
	return slices.Concat(words, rollbackFlags(s, excluded), rolloutFlags(s))
}

// WithTarget returns a copy of s that describes a rollback to the version to, as an operator may name it.
func WithTarget(s *api.Status, to string) *api.Status {
	rollback := *RollbackOf(s)
	if to != rollback.To {
		rollback.To = to
		rollback.Forward = false
		rollback.Members = ids(s, func(m api.StatusMember) bool { return m.Version != to && !Excluded(s, &m) })
		rollback.Cannot = nil // only the members' checks can tell
	}

	named := *s
	named.Rollback = &rollback
	return &named
}

// lostRollback returns the version whose rollback the fleet's database has lost, so that an operator has to repeat it,
// or "".
func lostRollback(s *api.Status) string { return cmp.Or(s.Fleet, &api.StatusFleet{}).LostRollback }

// defaultRollback returns the step that rolls back to the default target, and leaves the data as they are.
func defaultRollback(s *api.Status) Step { return step(describeRollback(s), RollbackCommand(s)...) }

// Target returns the version that a rollback would go to; "" if there is none, or the status is stale.
func Target(s *api.Status) string { return RollbackOf(s).To }

// MayRestoreRejected reports whether a rollback may actually move forward, to a release that was itself rolled back, so
// that it should not be suggested.
func MayRestoreRejected(s *api.Status) bool {
	if RollbackOf(s).Forward {
		return true
	}

	// Forward covers neither a target that the operator has named, nor versions that cannot be ordered.
	target := Target(s)
	if target == "" || lostRollback(s) != "" {
		return false
	}

	if IsRollback(s.Run) {
		return mayBeRejectedAfterRollback(s, target)
	}

	if Undoes(s) && target == s.Run.From {
		return false // it undoes the last upgrade
	}
	return compareWithRunning(s, target) > 0 // the target is newer than the running versions
}

// mayBeRejectedAfterRollback reports whether target may be a rejected release, given that the last run was a rollback.
func mayBeRejectedAfterRollback(s *api.Status, target string) bool {
	switch target {
	case s.Run.To:
		return false // the last rollback has restored it
	case s.Run.From:
		return true // the last rollback has rejected it
	}
	return compareWithRunning(s, target) >= 0 // only a release older than a running version is safe
}

// compareWithRunning returns -1 if target is older than any of the running versions. Otherwise it returns 1 if target
// is newer than any of them, and else 0. It ignores versions that cannot be ordered.
func compareWithRunning(s *api.Status, target string) int {
	result := 0
	for running := range s.Versions {
		order, ordered := version.Compare(target, running)
		if ordered && order < 0 {
			return -1
		}
		if ordered && order > 0 {
			result = 1
		}
	}
	return result
}

// tooOld reports whether a version is known to be too old for the shared data of a fleet.
func tooOld(s *api.Status, v string) bool {
	if s.Fleet == nil || s.Fleet.Oldest == "" {
		return false
	}
	order, ok := version.Compare(v, s.Fleet.Oldest)
	return ok && order < 0
}
