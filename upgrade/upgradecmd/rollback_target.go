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
	if s.Rollback == nil || !slices.Contains(s.Rollback.ByName, to) {
		return s
	}
	s.Rollback = &api.StatusRollback{
		To: to, ByName: []string{to}, Unhealthy: s.Rollback.Unhealthy, Unobserved: s.Rollback.Unobserved,
	}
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
	if !situation.Allows(s, "rollback") || s.Rollback == nil {
		return nil
	}
	return []string{"To roll back to " + term.Clean(s.Rollback.To) + ":  " + v.Hint(situation.RollbackCommand(s)...)}
}

// nothingToAsk reports whether the rollback command would change nothing, and so needs no confirmation: the requested
// rollback is already in progress or finished, or --now finds no upgrade to undo.
func (s *session) nothingToAsk(before *api.Status) bool {
	run := before.Run
	to := s.runOptions.To
	switch {
	case run == nil, undoesHeldRollback(before):
		return false
	case situation.IsRollback(run) && before.Status == string(tracking.Working):
		return true
	case situation.IsRollback(run) && before.Status == string(tracking.Finished) && run.CommittedAt == nil:
		// An even older version is available, but is restored only if --to names it.
		if situation.Further(before) {
			return to == "" || to == run.To
		}
		return before.Rollback == nil || len(before.Rollback.Members) == 0 && before.Versions[run.To] > 0
	}
	// --now is about the last upgrade. If that is undone already, it does not go further back.
	over := !situation.IsRollback(run) && run.StartedAt != nil && run.From != run.To && !situation.Undoes(before)
	over = over && (before.Fleet == nil || !situation.Finished(before)) // a fleet may have lost a later upgrade
	return before.Rollback != nil && s.runOptions.Now && over && (to == "" || before.Versions[to] > 0)
}

// checkTarget returns a refusal if --to differs from the server's rollback target. It runs before the prompt, and also
// covers older library versions, which do not know that option.
func (s *session) checkTarget(before *api.Status) error {
	wanted := s.runOptions.To
	to := situation.Target(before)
	if wanted == "" || wanted == to || before.Rollback != nil && (to == "" || s.nothingToAsk(before)) {
		return nil
	}
	no := &api.Refusal{Kind: api.Conflict, Reason: reasons.OtherTarget,
		Remedy:  "check the status:  " + s.tree.hint(s.cmd, "status"),
		Message: "a rollback goes to " + term.Clean(to) + ", not to " + term.Clean(wanted)}
	if to == "" {
		no.Message = "the server does not report its rollback target"
	}
	return no
}

// requireNamedTarget refuses a rollback without --to if its only target may be a release that was itself rolled back.
// This keeps an operator from reinstalling a faulty release by accident. way describes the available targets, and may
// be nil.
func (s *session) requireNamedTarget(way *api.StatusRollback) error {
	if way != nil && way.Forward && s.runOptions.To == "" {
		no := &api.Refusal{Kind: api.Conflict, Reason: reasons.OtherTarget, Remedy: "to install it anyway, name it with --to",
			Message: term.Clean(way.To) + " is not older than the running version, and may be a release that was rolled back"}
		return &advised{no, "to install it anyway:  " + s.tree.hint(s.cmd, "rollback", "--to", way.To), true}
	}
	if way == nil || way.To != "" || len(way.ByName) == 0 || len(way.Cannot) > 0 {
		return nil
	}
	no := &api.Refusal{Kind: api.NotReady, Reason: reasons.NoPrevious, Remedy: "if you want it again, name it with --to",
		Message: "the only rollback target is " + term.Clean(way.ByName[0]) + ", which was rolled back"}
	return &advised{no, "if you want it again:  " + s.tree.hint(s.cmd, "rollback", "--to", way.ByName[0]), true}
}

// foreseenRefusal returns a refusal if the status already shows that a rollback would fail: there is no version to
// return to, that version cannot read the migrated data, or a member lacks its binary. The operator is then not asked
// to confirm in vain.
func (s *session) foreseenRefusal(before *api.Status) error {
	way := before.Rollback
	if way == nil {
		return nil
	}
	no := &api.Refusal{Kind: api.NotReady, Reason: reasons.NoPrevious}
	if way.To == "" {
		no.Message = "there is no rollback target: no member keeps a version that ran on all members"
		if len(way.Cannot) > 0 {
			no.Reason = reasons.DataNotReadable
			no.Message = "the data was migrated, so the previous version cannot read it"
		}
		return s.advise(no, before)
	}
	if situation.TargetTooOld(before) {
		no.Reason = reasons.DataNotReadable
		no.Message = term.Clean(way.To + " cannot read the shared data any more, according to " + before.Fleet.Oldest)
		return s.advise(no, before)
	}
	if before.Fleet != nil {
		return nil // the server skips members without the previous binary
	}
	var why []string
	cannot := screen.SetOf(way.Cannot)
	for _, m := range before.Members {
		if cannot[m.ID] && !slices.Contains(s.runOptions.Forget, m.ID) {
			cause := ", and does not keep "
			no.Member = m.ID
			if m.NoWayBack {
				no.Reason = reasons.DataNotReadable
				cause = ", which has migrated its data and cannot roll back to "
			}
			why = append(why, term.Clean(m.ID)+" runs "+screen.VersionOf(&m)+cause+term.Clean(way.To))
		}
	}
	if len(why) == 0 {
		return nil
	}
	no.Message = screen.PartsOf(before, why, "; ")
	return s.advise(no, before)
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
