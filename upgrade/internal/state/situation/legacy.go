package situation

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/version"

	"github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/lazy"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Each function here supplies a fact for which servers of 7fdcf13 or older may have no field.

// Failure returns why the run has failed, without the versions and the advice that end its final state.
func Failure(s *api.Status) string {
	if s.Run != nil && s.Run.Message != "" {
		return s.Run.Message
	}

	// An older server has only the final state: "failed: CAUSE. Now: VERSIONS. Next: ADVICE."
	text := strings.TrimSuffix(value(s.FinalState), ".")
	text = strings.TrimPrefix(text, "failed: ")
	for _, marker := range []string{". Next: ", ". Now: "} {
		if i := strings.LastIndex(text, marker); i > 0 {
			text = text[:i]
		}
	}
	return cmp.Or(text, "the "+Kind(s.Run)+" did not finish")
}

// failedNextUpgrade reports whether the release of a failed run was rolled back because it could not have been upgraded
// again (the next-upgrade check). A retry has to skip that check. Older servers report this only in the message.
func failedNextUpgrade(s *api.Status) bool {
	return s.Run.FailedNextUpgrade || strings.Contains(Failure(s), "skip the checks "+nextUpgrade)
}

// WithoutFailureCount reduces the transcript line of a tolerated failure to its cause. Other lines are unchanged.
func WithoutFailureCount(line string) string {
	_, cause, _ := strings.Cut(line, "the run goes on without it: ")
	return cmp.Or(cause, line)
}

// nothingToUndo reports whether an upgrade has failed and no member runs its version, so that no rollback should be
// suggested. It applies only to older servers, whose status has no Rollback section.
func nothingToUndo(s *api.Status) bool {
	if s.Rollback != nil {
		return false
	}
	upgradeFailed := s.Run != nil && !IsRollback(s.Run) && runFailed(s)
	if !upgradeFailed {
		return false
	}
	return !anyRuns(s, s.Run.To)
}

// failedForData reports whether a rollback may have failed because the old version cannot read the current data, so
// that repeating it with --restore-data might help.
func failedForData(s *api.Status) bool {
	if !IsRollback(s.Run) {
		return false
	}

	reason := value(s.Run.Reason)
	var alreadyRestored, dataSuspected bool
	if s.Run.Message != "" {
		alreadyRestored = s.Run.RestoreData
		// Unreadable data is one possible cause of these two failures.
		dataSuspected = reason == reasons.RestartFailed || reason == reasons.PrepareFailed
	} else {
		// An older server sets no Run.Message, so both facts must be read from the text of the final state.
		finalState := value(s.FinalState)
		alreadyRestored = strings.Contains(finalState, "that was restored")
		dataSuspected = strings.Contains(finalState, "cannot read the data")
	}

	// The rollback has failed even with restored data, so restoring it again would not help.
	if alreadyRestored {
		return false
	}

	// On servers of any age, the data is also a suspect if the old binary failed its trial (PutBack), or was refused.
	return dataSuspected || reason == reasons.PutBack || reason == reasons.DataNotReadable
}

// NotServing returns the reason why a member does not serve; "" if it does. Older servers do not report the reason, so
// it is then derived from the member's state.
func NotServing(s *api.Status, m *api.StatusMember) string {
	switch {
	case m.NotServing != "":
		return m.NotServing
	case Restarting(m), !m.Healthy && inRestart(s, m.ID):
		return reasons.NotBackYet
	case !m.Healthy:
		return reasons.MemberUnhealthy
	case tooOld(s, m.Version):
		return reasons.Outdated
	}
	return ""
}

// tooOld reports whether a version is known to be too old for the shared data of a fleet.
func tooOld(s *api.Status, v string) bool {
	if s.Fleet == nil || s.Fleet.Oldest == "" {
		return false
	}
	order, ok := version.Compare(v, s.Fleet.Oldest)
	return ok && order < 0
}

// Expected returns the version that a member should run, if it runs another one; "" otherwise. For older servers, whose
// status has no Rollback section, it is derived from the finished run.
func Expected(s *api.Status, m *api.StatusMember) string {
	olderServer := s.Rollback == nil
	if !olderServer {
		return m.Expected
	}
	if Finished(s) && m.Healthy && OffTarget(s, m) {
		return s.Run.To
	}
	return m.Expected
}

// Target returns the version that a rollback would go to; "" if there is none, or the server does not report it.
func Target(s *api.Status) string {
	if s.Rollback != nil {
		return s.Rollback.To
	}
	return value(runOf(s).BackTo)
}

// MayRestoreRejected reports whether a rollback may actually move forward, to a release that was itself rolled back, so
// that it should not be suggested.
func MayRestoreRejected(s *api.Status) bool {
	if s.Rollback != nil && s.Rollback.Forward {
		return true
	}

	// Older servers do not report Forward, so derive it.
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

// resumesRollback reports whether a finished rollback has left a member on another version that repeating it would roll
// back. It applies only to older servers, whose status has no Rollback section and may not offer that action.
func resumesRollback(s *api.Status) bool {
	if s.Rollback != nil || !IsRollback(s.Run) || !Finished(s) {
		return false
	}

	return slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		hasTarget := value(m.Previous) == s.Run.To
		excluded := slices.Contains(s.Run.Forgotten, m.ID)
		canRollBack := hasTarget || !excluded
		return OffTarget(s, &m) && canRollBack
	})
}

// ArchiveReason returns why a check has rejected an archive; "" if the check is about something else.
func ArchiveReason(check api.Check) string {
	var likelyReason string
	switch check.ID {
	case api.CheckSignature:
		likelyReason = archive.UnknownKey
	case api.CheckCounter:
		likelyReason = archive.RolledBack
	case api.CheckExpiry:
		likelyReason = archive.Expired
	case api.CheckContents:
		// It is about the archive, but has no typical reason.
	default:
		return ""
	}

	if check.Reason != "" {
		return check.Reason
	}

	// Older servers set no Reason, but may end the message with it, in parentheses.
	open := strings.LastIndex(check.Seen, "(")
	if open >= 0 && strings.HasSuffix(check.Seen, ")") {
		return check.Seen[open+1 : len(check.Seen)-1]
	}
	return likelyReason
}

// RolloutUnsupported reports whether a server has refused a request because its library version predates the rollout
// options, such as --waves.
func RolloutUnsupported(refusal *api.Refusal) bool {
	return refusal.Reason == reasons.BadRequest && strings.Contains(refusal.Message, `unknown field "rollout"`)
}

// embeddedCommand is the form in which a remedy names a command. The commands of older library versions rely on it.
var embeddedCommand = lazy.Regexp(`\b(?:retry|rollback|start)(?: --(?:forget|skip-check) (?:'[^']*'|[^\s,;.']+)|` +
	` --allow-outage| --now)+|: (?:latest(?: --version \S+)?|available|start|commit|rollback|status)$`)

// ExpandCommands finds the abbreviated commands, such as "retry --forget m1", in a server's advice, and replaces each
// with the result of format, so that the operator sees a complete command line.
func ExpandCommands(remedy string, format func(words ...string) string) string {
	return embeddedCommand().ReplaceAllStringFunc(remedy, func(found string) string {
		command, afterColon := strings.CutPrefix(found, ": ")
		words, err := shellquote.Split(command)
		if err != nil {
			return found
		}

		if afterColon {
			return ":  " + format(words...)
		}
		return format(words...)
	})
}

// absolutePath matches a path in a sentence, but not that of a URL.
var absolutePath = lazy.Regexp(`(^|[\s(="])/[^\s"'(),;:/]([^\s"'(),;:]*[^\s"'(),;:.])?`)

// WithoutPaths replaces each absolute file path in text with a placeholder. It is for messages in which only older
// library versions include paths.
func WithoutPaths(text string) string {
	return absolutePath().ReplaceAllString(text, "${1}a path of the server")
}
