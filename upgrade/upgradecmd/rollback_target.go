package upgradecmd

import (
	"errors"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// target is the version that a rollback would go to; "" if there is none, or the server does not say.
func target(s api.Status) string {
	switch {
	case s.Rollback != nil:
		return s.Rollback.To
	case s.Run != nil:
		return deref(s.Run.BackTo)
	}
	return ""
}

// withNamedTarget returns s as it holds for a rollback that names the version to.
func withNamedTarget(s api.Status, to string) api.Status {
	if s.Rollback == nil || !slices.Contains(s.Rollback.ByName, to) {
		return s
	}
	s.Rollback = &api.StatusRollback{To: to}
	for _, m := range s.Members {
		if m.Version != to { // the server finds out whether each keeps it
			s.Rollback.Members = append(s.Rollback.Members, m.ID)
		}
	}
	return s
}

func staged(s api.Status) bool {
	return s.Status == string(tracking.Staging) || s.Status == string(tracking.Staged)
}

// undoes reports whether a rollback would take back what the run of s has brought.
func undoes(s api.Status) bool {
	return s.Run != nil && s.Run.StartedAt != nil && s.Versions[s.Run.To] > 0
}

// further reports whether a rollback has finished, and another version can still be reached.
func further(s api.Status) bool { return s.Rollback != nil && s.Rollback.Further }

// leadsForward reports whether a rollback may bring back a release that was rolled back. A server with an earlier version does
// not say so. If versions have no order, this is noticed only while a rollback is on record.
func leadsForward(s api.Status) bool {
	if s.Rollback != nil && s.Rollback.Forward {
		return true
	}
	to, back := target(s), isRollback(s.Run)
	if to == "" || back && to == s.Run.To || !back && undoes(s) && to == s.Run.From {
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

// takesAlong reports whether the rollback of s, asked for again, would move the members that
// run another version. It does not move one that was left out because it keeps nothing.
func takesAlong(s api.Status) bool {
	if !isRollback(s.Run) || s.Rollback != nil {
		return isRollback(s.Run) && may(s, "rollback")
	}
	return slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		return isElsewhere(s, m) && (deref(m.Previous) == s.Run.To || !slices.Contains(s.Run.Forgotten, m.ID))
	})
}

// rollbackWords is the rollback that the server of s would not refuse, in the waves of the last run.
func rollbackWords(s api.Status) []string {
	words := []string{"rollback"}
	if further(s) {
		words = append(words, "--to", s.Rollback.To)
	}
	if s.Rollback != nil && len(s.Rollback.Members) > 0 && s.Fleet == nil {
		words = append(words, forgetWords(s, s.Rollback.Cannot)...)
	}
	return withRollout(words, rolloutOf(s))
}

// furtherLines say how to reach the kept version, after a request that did not go there.
func furtherLines(v term.View, s api.Status) []string {
	if !may(s, "rollback") || s.Rollback == nil {
		return nil
	}
	return []string{"To go back to " + term.Clean(s.Rollback.To) + ":  " + v.Hint(rollbackWords(s)...)}
}

// nothingToAsk reports whether the command changes nothing, so that there is no question.
func (s *session) nothingToAsk(before api.Status) bool {
	run, to := before.Run, flagText(s.cmd, "to")
	switch {
	case run == nil:
		return false
	case isRollback(run) && before.Status == string(tracking.Working):
		return true
	case isRollback(run) && before.Status == string(tracking.Finished) && run.CommittedAt == nil:
		if further(before) {
			return to == "" || to == run.To
		}
		return before.Rollback == nil || len(before.Rollback.Members) == 0 && len(elsewhere(before)) < len(before.Members)
	}
	// --now is about the last upgrade. If that is undone already, it does not go further back.
	over := !isRollback(run) && run.StartedAt != nil && run.From != run.To && !undoes(before)
	return before.Rollback != nil && flagBool(s.cmd, "now") && over && (to == "" || before.Versions[to] > 0)
}

// checkTarget refuses --to where the rollback would go elsewhere, before anybody is asked. A server
// with an earlier version does not know the option.
func (s *session) checkTarget(before api.Status) error {
	wanted, to := flagText(s.cmd, "to"), target(before)
	if wanted == "" || wanted == to || before.Rollback != nil && (to == "" || s.nothingToAsk(before)) {
		return nil
	}
	no := &api.Refusal{Kind: api.Conflict, Reason: reasons.OtherTarget,
		Remedy:  "see how it stands:  " + s.tree.hint(s.cmd, "status"),
		Message: "a rollback goes to " + term.Clean(to) + " now, and not to " + term.Clean(wanted)}
	if to == "" {
		no.Message = "the server does not say where a rollback goes"
	}
	return no
}

// onlyByName refuses a rollback if all that the members keep is a release that was rolled back.
func (s *session) onlyByName(way *api.StatusRollback) error {
	if way == nil || way.To != "" || len(way.ByName) == 0 {
		return nil
	}
	no := &api.Refusal{Kind: api.NotReady, Reason: reasons.NoPrevious, Remedy: "if you want it again, name it with --to",
		Message: "there is nothing to go back to but " + term.Clean(way.ByName[0]) + ", which was rolled back"}
	return &advised{no, "if you want it again:  " + s.tree.hint(s.cmd, "rollback", "--to", way.ByName[0]), true}
}

// foreseenRefusal is what the status already shows to be in the way of a rollback.
func (s *session) foreseenRefusal(before api.Status) error {
	way := before.Rollback
	if way == nil {
		return nil
	}
	no := &api.Refusal{Kind: api.NotReady, Reason: reasons.NoPrevious}
	if way.To == "" {
		no.Message = "there is nothing to go back to: no member keeps a version that ran on all of them before"
		return s.advise(no)
	}
	if f := before.Fleet; f != nil {
		if order, ok := version.Compare(way.To, f.Oldest); ok && order < 0 {
			no.Reason, no.Remedy = reasons.DataNotReadable, "build a newer release instead, and install that"
			no.Message = term.Clean(way.To) + " cannot read the shared data any more, says " + term.Clean(f.Oldest)
			return no
		}
		return nil // the server leaves out those that keep nothing
	}
	var why []string
	cannot := setOf(way.Cannot)
	for _, m := range before.Members {
		if cannot[m.ID] && !slices.Contains(flagList(s.cmd, "forget"), m.ID) {
			no.Member = m.ID
			why = append(why, term.Clean(m.ID)+" runs "+versionOf(m)+", and does not keep "+term.Clean(way.To))
		}
	}
	if len(why) == 0 {
		return nil
	}
	no.Message = partsOf(before, why, "; ")
	return s.adviseWithout(no, before)
}

// adviseWithout is advise, but where a member keeps nothing and others do, it names the rollback
// that goes on without that member.
func (s *session) adviseWithout(err error, before api.Status) error {
	var no *api.Refusal
	way := before.Rollback
	if !errors.As(err, &no) || way == nil || no.Member == "" ||
		!slices.Contains([]string{reasons.NoPrevious, reasons.PreviousChanged, reasons.PreviousIsRunning}, no.Reason) ||
		!slices.ContainsFunc(way.Members, func(id string) bool { return id != no.Member }) {
		return s.advise(err)
	}
	without := slices.Concat(way.Cannot, []string{no.Member}, flagList(s.cmd, "forget"))
	slices.Sort(without)
	without = slices.Compact(without)
	words := []string{"rollback", "--to", way.To}
	if mayGoBackNow(before) {
		words = append(words, "--now")
	}
	words = append(words, forgetWords(before, without)...)
	return &advised{no, "to go back without " + sentenceOf(before, cleaned(without)) + ":  " + s.tree.hint(s.cmd, words...), true}
}
