package situation

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// Allows reports whether the server currently accepts the action verb. A rollback to a newer or rejected release does
// not count.
func Allows(s *api.Status, verb string) bool {
	return slices.Contains(s.Actions, verb) && (verb != "rollback" || !MayRestoreRejected(s))
}

// PendingRollback returns the rollback that starts once the run is cancelled; nil if there is none.
func PendingRollback(s *api.Status) *api.StatusBack { return cmp.Or(s.Run, &api.StatusRun{}).GoesBack }

// RollbackCancels reports whether a rollback has to cancel an upgrade first, or is doing so.
func RollbackCancels(s *api.Status) bool {
	return PendingRollback(s) != nil || s.Run != nil && !IsRollback(s.Run) && Working(s)
}

// Undoes reports whether a rollback would undo the run of s: that run has started, and a member runs its version.
func Undoes(s *api.Status) bool {
	return s.Run != nil && s.Run.StartedAt != nil && s.Versions[s.Run.To] > 0
}

// Further reports whether a rollback has finished, and members keep an even older version, to which an operator can
// roll back by naming it with --to.
func Further(s *api.Status) bool { return s.Rollback != nil && s.Rollback.Further }

// TargetTooOld reports whether the rollback target cannot read the shared data of a fleet.
func TargetTooOld(s *api.Status) bool { return tooOld(s, Target(s)) }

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

// CanRestoreCopy reports whether m has rolled back without checking that the old version can read its data, and has a
// pre-upgrade copy of unreplicated data. The status then suggests restoring that copy.
func CanRestoreCopy(m api.StatusMember) bool {
	d := m.Data
	return d != nil && d.Outcome == tracking.DataUnchecked && !d.Replicated && d.CopyFor(m.Version) != nil
}

// hasCopy reports whether the member id has a backup of its data from version to, which a rollback with --restore-data
// could restore. That is not possible for replicated data, or after an irreversible migration (NoWayBack).
func hasCopy(s *api.Status, id, to string) bool {
	return slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		return m.ID == id && m.Data.CopyFor(to) != nil && !m.Data.Replicated && !m.NoWayBack
	})
}

// RollbackWarnings returns one sentence for each known risk of the rollback target. None of them blocks a rollback,
// which may be the only way to restore service.
func RollbackWarnings(s *api.Status) (all []string) {
	to := Target(s)
	if why := Withdrawal(s, to); why != "" {
		all = append(all, to+" was withdrawn by its maintainer: "+strings.TrimSuffix(why, ".")+".")
	}
	if leftUnready(s) {
		all = append(all, to+" may not become ready: the upgrade from it skipped the check "+serverReady+".")
	}
	if cannotFollow(s) {
		all = append(all, to+" may crash or lose writes: "+s.Run.NoRollback+". Prefer a fixed release.")
	}
	way := cmp.Or(s.Rollback, &api.StatusRollback{})
	if to != "" && way.Unhealthy == to {
		all = append(all, to+" was replaced under an alarm.")
	}
	if way.LastGood != "" && way.LastGood != to {
		all = append(all, way.LastGood+" is the last good release, and --to "+way.LastGood+" restores it.")
	}
	if slices.Contains(way.Unobserved, to) {
		all = append(all, to+" seems to have an earlier version of the library, which does not observe a rollback: "+
			"check its requests and data yourself afterwards.")
	}
	var keys []string
	who := ids(s, func(m api.StatusMember) bool {
		revoked := len(m.Revoked) > 0 && m.Previous != nil && cmp.Or(to, *m.Previous) == *m.Previous && !Excluded(s, &m)
		if revoked {
			to, keys = *m.Previous, append(keys, m.Revoked...)
		}
		return revoked
	})
	slices.Sort(keys)
	if len(who) > 0 {
		all = append(all, to+" was signed by "+names(slices.Compact(keys))+", which is no longer trusted on "+
			names(who)+". If that key was stolen, roll back only if nothing else restores service.")
	}
	return all
}

// cannotFollow reports whether the last upgrade has found that the previous version mishandles the new one's log entries.
func cannotFollow(s *api.Status) bool { return s.Run != nil && s.Run.NoRollback != "" }

// leftUnready reports whether the last upgrade skipped the readiness check of the version that a rollback would
// restore. That version may have been unhealthy already, so the operator is warned that a rollback may not help.
func leftUnready(s *api.Status) bool {
	return s.Run != nil && !IsRollback(s.Run) && s.Run.From == Target(s) && slices.Contains(s.Run.Overrides, serverReady)
}

// Irreversible reports whether an irreversible data migration (NoWayBack) rules out any rollback.
func Irreversible(s *api.Status) bool {
	return s.Rollback != nil && Target(s) == "" && len(s.Rollback.Cannot) > 0
}

// RollbackCommand returns the words of the rollback command to suggest to the operator, with the flags that the server
// would require and the options of the last run. Outside fleets, it excludes members that cannot roll back.
func RollbackCommand(s *api.Status) []string {
	words, without := []string{"rollback"}, []string(nil)
	named := s.Rollback != nil && slices.Contains(s.Rollback.ByName, s.Rollback.To)
	if Further(s) || named {
		words = append(words, "--to", s.Rollback.To)
	}
	if s.Rollback != nil && len(s.Rollback.Members) > 0 && s.Fleet == nil {
		without = s.Rollback.Cannot
	}
	if Working(s) { // it inherits the other options
		return append(append(words, "--now"), forget(s, without)...)
	}
	return slices.Concat(words, options(s, without), strings.Fields(rollout.Flags(Rollout(s))))
}

// lostRollback returns the version whose rollback the fleet's database has lost, so that an operator has to repeat it,
// or "".
func lostRollback(s *api.Status) string { return cmp.Or(s.Fleet, &api.StatusFleet{}).LostRollback }

// restoreCommand returns the rollback command that also restores the pre-upgrade data.
func restoreCommand(s *api.Status) []string { return append(RollbackCommand(s), "--restore-data") }

// AfterRefusal returns the step to suggest after the server refused the command verb, or the zero Step if the refusal's
// own remedy is enough. s is the status before the request, and excluded has the values of its --forget flags.
func AfterRefusal(s api.Status, verb string, no *api.Refusal, excluded ...string) Step {
	way := cmp.Or(s.Rollback, &api.StatusRollback{})
	excluded = append([]string{no.Member}, excluded...)
	others := no.Member != "" && slices.ContainsFunc(way.Members, func(id string) bool { return !slices.Contains(excluded, id) })
	switch no.Reason {
	case reasons.NoPrevious, reasons.PreviousChanged, reasons.PreviousIsRunning, reasons.Committed:
		if !others && s.Fleet != nil && way.To != "" && len(way.Members) == 0 && no.Reason == reasons.NoPrevious {
			return step("upload the archive of "+way.To+", and roll back again", "stage", File)
		}
		if !others {
			return step("to downgrade anyway, pack the old version with a higher --counter and install it",
				startCommand(&s, File)...)
		}
		without := slices.Compact(slices.Sorted(slices.Values(append(excluded, way.Cannot...))))
		s.Rollback = &api.StatusRollback{To: way.To, Members: way.Members, Cannot: without, Further: true}
		return step("roll back without "+names(without), RollbackCommand(&s)...)
	case reasons.DataNotReadable:
		if Working(&s) && Migration(&s) == "" {
			return step(cancelFirst, "cancel")
		} else if hasCopy(&s, no.Member, way.To) {
			return step(restoreCopy, restoreCommand(&s)...)
		}
		return step("stay on this version, or install a newer release", startCommand(&s, File)...)
	case reasons.RunInProgress:
		if verb == "rollback" && !Working(&s) { // the run has started since s
			return step("cancel it and roll back", "rollback", "--now")
		} else if verb == "rollback" && RollbackCancels(&s) && Target(&s) != "" {
			return step("cancel it and roll back", RollbackCommand(&s)...)
		}
		return step("watch the progress", "status", "--watch")
	case reasons.AlreadyStaged:
		return step("remove the staged archive", "unstage")
	case reasons.NotFinished, reasons.NothingToCommit, reasons.NotFailed:
		return step("check the status", "status")
	}
	return Step{}
}
