package upgradecmd

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// withNamedTarget returns s with the version to as its rollback target, so that the checks and the prompt reflect --to.
// It does so only if to is in ByName, the retained versions other than the default target. Otherwise it returns s
// unchanged.
func withNamedTarget(s api.Status, to string) api.Status {
	if !slices.Contains(s.Rollback.ByName, to) {
		return s
	}
	s.Rollback = &api.StatusRollback{To: to, ByName: []string{to}, Unhealthy: s.Rollback.Unhealthy}
	for _, m := range s.Members {
		if m.Version != to { // the server checks whether each has the binary
			s.Rollback.Members = append(s.Rollback.Members, m.ID)
		}
	}
	return s
}

// furtherLines returns a hint with the command that rolls back to the version that is still available, or nil if there
// is none. It is printed when a rollback command changed nothing because the last upgrade was already undone.
func furtherLines(v term.View, s *api.Status) []string {
	if !situation.Allows(s, "rollback") {
		return nil
	}
	command := v.Hint(situation.RollbackCommand(s)...)
	return []string{"To roll back to " + term.Clean(situation.Target(s)) + ":  " + command}
}

// nothingToAsk reports whether the rollback command would change nothing, and so needs no confirmation: the requested
// rollback is already in progress or finished, or --now finds no upgrade to undo.
func (s *session) nothingToAsk(before *api.Status) bool {
	run := before.Run
	if run == nil || undoesHeldRollback(before) { // undoing a rollback that an alarm has paused is a change
		return false
	}
	if !situation.IsRollback(run) {
		return s.nowFindsNothing(before)
	}

	// The last run is a rollback.
	if before.Status == string(tracking.Working) {
		return true // the request only repeats it
	}
	if before.Status != string(tracking.Finished) || run.CommittedAt != nil {
		return false
	}

	return s.repeatsFinishedRollback(before)
}

// repeatsFinishedRollback reports whether the requested rollback only repeats the last run, which is a finished and
// uncommitted rollback.
func (s *session) repeatsFinishedRollback(before *api.Status) bool {
	run := before.Run

	// If an even older version is available, the request must name it with --to in order to change anything.
	if situation.Further(before) {
		return s.runOptions.To == "" || s.runOptions.To == run.To
	}

	// Nothing changes if no member would roll back, and at least one runs the restored version.
	noMemberWouldMove := len(before.Rollback.Members) == 0
	return noMemberWouldMove && before.Versions[run.To] > 0
}

// nowFindsNothing reports whether --now is set, and the upgrade in before is undone already. The flag is about that
// upgrade alone, and does not go further back.
func (s *session) nowFindsNothing(before *api.Status) bool {
	if !s.runOptions.Now {
		return false
	}
	// A fleet may have lost a later upgrade.
	if before.Fleet != nil && situation.Finished(before) {
		return false
	}

	run := before.Run
	undone := run.StartedAt != nil && run.From != run.To && !situation.Undoes(before)
	to := s.runOptions.To
	targetRuns := to == "" || before.Versions[to] > 0
	return undone && targetRuns
}

// checkTarget returns a refusal if --to differs from the server's rollback target. It runs before the prompt.
func (s *session) checkTarget(before *api.Status) error {
	wanted := s.runOptions.To
	target := situation.Target(before)
	if wanted == "" || wanted == target {
		return nil
	}

	if target == "" || s.nothingToAsk(before) {
		return nil // there is no target to conflict with, or the command would change nothing
	}
	return &api.Refusal{
		Kind:    api.Conflict,
		Reason:  reasons.OtherTarget,
		Message: "a rollback goes to " + term.Clean(target) + ", not to " + term.Clean(wanted),
		Remedy:  "check the status:  " + s.tree.hint(s.cmd, "status"),
	}
}

// requireNamedTarget refuses a rollback without --to if its only target may be a release that was itself rolled back.
// This keeps an operator from reinstalling a faulty release by accident.
func (s *session) requireNamedTarget(targets *api.StatusRollback) error {
	// Forward means that the default target is newer than the running version.
	if targets.Forward && s.runOptions.To == "" {
		refusal := &api.Refusal{
			Kind:   api.Conflict,
			Reason: reasons.OtherTarget,
			Message: term.Clean(targets.To) +
				" is not older than the running version, and may be a release that was rolled back",
			Remedy: "to install it anyway, name it with --to",
		}
		next := "to install it anyway:  " + s.tree.hint(s.cmd, "rollback", "--to", targets.To)
		return &advised{Refusal: refusal, next: next, replacesRemedy: true}
	}

	// There may be no default target, but a kept version that is restored only if --to names it (ByName). If a member
	// cannot roll back, that obstacle is reported elsewhere instead.
	onlyByName := targets.To == "" && len(targets.ByName) > 0 && len(targets.Cannot) == 0
	if onlyByName {
		version := targets.ByName[0]
		refusal := &api.Refusal{
			Kind:    api.NotReady,
			Reason:  reasons.NoPrevious,
			Message: "the only rollback target is " + term.Clean(version) + ", which was rolled back",
			Remedy:  "if you want it again, name it with --to",
		}
		next := "if you want it again:  " + s.tree.hint(s.cmd, "rollback", "--to", version)
		return &advised{Refusal: refusal, next: next, replacesRemedy: true}
	}
	return nil
}

// foreseenRefusal returns a refusal if the status already shows that a rollback would fail: there is no version to
// return to, that version cannot read the migrated data, or a member lacks its binary. The operator is then not asked
// to confirm in vain.
func (s *session) foreseenRefusal(before *api.Status) error {
	target := before.Rollback
	refuse := func(reason, message string) error {
		refusal := &api.Refusal{Kind: api.NotReady, Reason: reason}
		refusal.Message = message
		return s.advise(refusal, before) // adds the remedy
	}

	if target.To == "" {
		// With no target, the server lists members that cannot roll back only after a migration.
		if len(target.Cannot) > 0 {
			return refuse(reasons.DataNotReadable, "the data was migrated, so the previous version cannot read it")
		}
		return refuse(reasons.NoPrevious,
			"there is no rollback target: no member keeps a version that ran on all members")
	}
	if situation.TargetTooOld(before) {
		message := target.To + " cannot read the shared data any more, according to " + before.Fleet.Oldest
		return refuse(reasons.DataNotReadable, term.Clean(message))
	}

	if before.Fleet != nil {
		return nil // in a fleet, a member without the previous binary does not block the rollback
	}
	return s.checkMembersCanRollBack(before)
}

// checkMembersCanRollBack returns a refusal that names the members that cannot reach the rollback target in before,
// except those that --forget excludes. It returns nil if there are none.
func (s *session) checkMembersCanRollBack(before *api.Status) error {
	cannot := screen.SetOf(before.Rollback.Cannot)
	to := term.Clean(before.Rollback.To)

	refusal := &api.Refusal{Kind: api.NotReady, Reason: reasons.NoPrevious}
	var problems []string
	for _, member := range before.Members {
		if !cannot[member.ID] || slices.Contains(s.runOptions.Forget, member.ID) {
			continue
		}

		refusal.Member = member.ID
		problem := term.Clean(member.ID) + " runs " + screen.VersionOf(&member)
		if member.NoWayBack {
			refusal.Reason = reasons.DataNotReadable
			problem += ", which has migrated its data and cannot roll back to " + to
		} else {
			problem += ", and does not keep " + to
		}
		problems = append(problems, problem)
	}
	if len(problems) == 0 {
		return nil
	}

	refusal.Message = screen.PartsOf(before, problems, "; ")
	return s.advise(refusal, before)
}

// warnOfTarget prints warnings about the rollback target, such as that it was withdrawn.
func (s *session) warnOfTarget(before *api.Status) {
	for _, text := range situation.RollbackWarnings(before) {
		s.warn(term.Clean(text))
	}
}

// undoesHeldRollback reports whether the target in s, the result of withNamedTarget, is the version that a held
// rollback was leaving.
func undoesHeldRollback(s *api.Status) bool {
	return situation.Held(s) && situation.IsRollback(s.Run) && situation.Target(s) != s.Run.To
}
