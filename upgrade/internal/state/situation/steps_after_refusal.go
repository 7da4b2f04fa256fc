package situation

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// AfterRefusal returns the step to suggest after the server refused the command verb, or the zero Step if the refusal's
// own remedy is enough. s is the status before the request, and excluded has the values of its --forget flags.
func AfterRefusal(s api.Status, verb string, refusal *api.Refusal, excluded ...string) Step {
	switch refusal.Reason {
	case reasons.NoPrevious, reasons.PreviousChanged, reasons.PreviousIsRunning, reasons.Committed:
		return afterMissingBinary(&s, refusal, excluded)
	case reasons.DataNotReadable:
		return afterUnreadableData(&s)
	case reasons.RunInProgress:
		return afterRunInProgress(&s, verb)
	case reasons.AlreadyStaged:
		return step("remove the staged archive", "unstage")
	case reasons.NotFinished, reasons.NothingToCommit, reasons.NotFailed:
		return step("check the status", "status")
	}
	return Step{}
}

// afterMissingBinary returns the step after a rollback was refused for lack of a usable previous binary. excluded has
// the members that the request already left out.
func afterMissingBinary(s *api.Status, refusal *api.Refusal, excluded []string) Step {
	rollback := RollbackOf(s)

	// If a single member has refused, the others may be able to roll back without it.
	leftOut := append([]string{refusal.Member}, excluded...)
	othersRemain := slices.ContainsFunc(rollback.Members, func(id string) bool { return !slices.Contains(leftOut, id) })
	if refusal.Member != "" && othersRemain {
		return stepToRollBackWithout(s, rollback, leftOut)
	}

	// The only target may be a release that was rolled back, which has to be named.
	if rollback.To == "" && len(rollback.ByName) > 0 && len(rollback.Cannot) == 0 {
		return step("if you want it again", "rollback", "--to", rollback.ByName[0])
	}

	// A fleet can also roll back from an archive.
	nobodyHasTarget := rollback.To != "" && len(rollback.Members) == 0
	if s.Fleet != nil && nobodyHasTarget && refusal.Reason == reasons.NoPrevious {
		return step("upload the archive of "+rollback.To+", and roll back again", "stage", File)
	}

	return step("to downgrade anyway, pack the old version with a higher --counter and install it",
		startCommand(s, File)...)
}

// stepToRollBackWithout returns the step that performs rollback without the members in leftOut, and without those that
// rollback already lists as unable to roll back.
func stepToRollBackWithout(s *api.Status, rollback *api.StatusRollback, leftOut []string) Step {
	leftOut = append(leftOut, rollback.Cannot...)
	slices.Sort(leftOut)
	leftOut = slices.Compact(leftOut)

	// RollbackCommand reads its flags from a status, so give it a copy.
	draft := *s
	draft.Rollback = &api.StatusRollback{
		To:      rollback.To,
		Members: rollback.Members,
		Cannot:  leftOut, // the command excludes these members
		Further: true,    // the command names the target with --to
	}
	return step("roll back without "+names(leftOut), RollbackCommand(&draft)...)
}

// afterUnreadableData returns the step after a rollback was refused because its target cannot read the data.
func afterUnreadableData(s *api.Status) Step {
	if Working(s) && Migration(s) == "" {
		return step(cancelFirst, "cancel")
	}
	if data := judgeData(s, Target(s)); data.restorable() {
		return data.withCopy(step("roll back", RollbackCommand(s)...))
	}
	return step("stay on this version, or install a newer release", startCommand(s, File)...)
}

// afterRunInProgress returns the step after the command verb was refused because a run is in progress.
func afterRunInProgress(s *api.Status, verb string) Step {
	if verb == "rollback" {
		if !Working(s) {
			// The run has started since s was read, so its options are unknown.
			return step("cancel it and roll back", "rollback", "--now")
		}
		if canReverseUpgrade(s) {
			return step("cancel it and roll back", RollbackCommand(s)...)
		}
	}
	return step("watch the progress", "status", "--watch")
}
