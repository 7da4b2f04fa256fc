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
	text := strings.TrimPrefix(strings.TrimSuffix(value(s.FinalState), "."), "failed: ")
	for _, part := range []string{". Next: ", ". Now: "} {
		if i := strings.LastIndex(text, part); i > 0 {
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
	return s.Rollback == nil && s.Run != nil && Ended(s) && !Finished(s) && !IsRollback(s.Run) &&
		!slices.ContainsFunc(s.Members, func(m api.StatusMember) bool { return m.Version == s.Run.To })
}

// failedForData reports whether a rollback may have failed because the old version cannot read the current data, so
// that repeating it with --restore-data might help. For older servers, which set no Run.Message, it searches the final
// message.
func failedForData(s *api.Status) bool {
	reason := value(s.Run.Reason)
	text := value(s.FinalState)
	restored := s.Run.RestoreData
	unreadable := reason == reasons.RestartFailed || reason == reasons.PrepareFailed
	if s.Run.Message == "" {
		restored = strings.Contains(text, "that was restored")
		unreadable = strings.Contains(text, "cannot read the data")
	}
	return IsRollback(s.Run) && !restored && (unreadable || reason == reasons.PutBack || reason == reasons.DataNotReadable)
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
	if s.Rollback == nil && Finished(s) && m.Healthy && OffTarget(s, m) {
		return s.Run.To
	}
	return m.Expected
}

// Target returns the version that a rollback would go to; "" if there is none, or the server does not report it.
func Target(s *api.Status) string {
	if s.Rollback != nil {
		return s.Rollback.To
	}
	return value(cmp.Or(s.Run, &api.StatusRun{}).BackTo)
}

// MayRestoreRejected reports whether a rollback may actually move forward, to a release that was itself rolled back, so
// that it should not be suggested. Older servers do not report this, so it also compares the target with the running
// versions. If versions have no order, it notices only while a rollback is on record.
func MayRestoreRejected(s *api.Status) bool {
	if s.Rollback != nil && s.Rollback.Forward {
		return true
	}
	to := Target(s)
	back := IsRollback(s.Run)
	if to == "" || lostRollback(s) != "" || back && to == s.Run.To || !back && Undoes(s) && to == s.Run.From {
		return false
	}
	forward := back
	for runs := range s.Versions {
		order, ok := version.Compare(to, runs)
		if ok && order < 0 {
			return back && to == s.Run.From
		}
		forward = forward || ok && order > 0
	}
	return forward
}

// resumesRollback reports whether a finished rollback has left a member on another version that repeating it would roll
// back. It applies only to older servers, whose status has no Rollback section and may not offer that action.
func resumesRollback(s *api.Status) bool {
	return IsRollback(s.Run) && s.Rollback == nil && Finished(s) && len(ids(s, func(m api.StatusMember) bool {
		return OffTarget(s, &m) && (value(m.Previous) == s.Run.To || !slices.Contains(s.Run.Forgotten, m.ID))
	})) > 0
}

// ArchiveReason returns why a check has rejected an archive; "" if the check is about something else. Older servers set
// no c.Reason, so the code is then taken from the parentheses that end c.Seen, or guessed from the check's ID.
func ArchiveReason(c api.Check) string {
	guess, ofArchive := map[string]string{api.CheckSignature: archive.UnknownKey, api.CheckCounter: archive.RolledBack,
		api.CheckExpiry: archive.Expired, api.CheckContents: ""}[c.ID]
	if !ofArchive {
		return ""
	}
	if i := strings.LastIndex(c.Seen, "("); i >= 0 && strings.HasSuffix(c.Seen, ")") {
		guess = c.Seen[i+1 : len(c.Seen)-1]
	}
	return cmp.Or(c.Reason, guess)
}

// RolloutUnsupported reports whether a server has refused a request because its library version predates the rollout
// options, such as --waves.
func RolloutUnsupported(no *api.Refusal) bool {
	return no.Reason == reasons.BadRequest && strings.Contains(no.Message, `unknown field "rollout"`)
}

// embeddedCommand is the form in which a remedy names a command. The commands of older library versions rely on it.
var embeddedCommand = lazy.Regexp(`\b(?:retry|rollback|start)(?: --(?:forget|skip-check) (?:'[^']*'|[^\s,;.']+)|` +
	` --allow-outage| --now)+|: (?:latest(?: --version \S+)?|available|start|commit|rollback|status)$`)

// ExpandCommands finds the abbreviated commands, such as "retry --forget m1", in a server's advice, and replaces each
// with the result of format, so that the operator sees a complete command line.
func ExpandCommands(remedy string, format func(words ...string) string) string {
	return embeddedCommand().ReplaceAllStringFunc(remedy, func(found string) string {
		command, last := strings.CutPrefix(found, ": ")
		if words, err := shellquote.Split(command); err == nil {
			return map[bool]string{true: ":  "}[last] + format(words...)
		}
		return found
	})
}

// absolutePath matches a path in a sentence, but not that of a URL.
var absolutePath = lazy.Regexp(`(^|[\s(="])/[^\s"'(),;:/]([^\s"'(),;:]*[^\s"'(),;:.])?`)

// WithoutPaths replaces each absolute file path in text with a placeholder. It is for messages in which only older
// library versions include paths.
func WithoutPaths(text string) string {
	return absolutePath().ReplaceAllString(text, "${1}a path of the server")
}
