package upgradecmd

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard/putback"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
	"strings"
)

func wasPutBack(s api.Status) bool { return s.Run != nil && deref(s.Run.Reason) == reasons.PutBack }

// putBackBefore reports whether a run failed because its program had been put back
// before by the member that it failed at.
func putBackBefore(s api.Status) bool {
	return s.Run != nil && deref(s.Run.FailedCheck) == "failed-before"
}

// whoFailed are the flags that lead a check to the member at which a run failed: it
// looks at the machine of whom it asks, and at no other.
func whoFailed(s api.Status) []string {
	for _, m := range s.Members {
		if s.Run != nil && m.ID == deref(s.Run.FailedMember) && m.Healthy && m.URL != "" && !alone(s) {
			return []string{"--endpoint", m.URL}
		}
	}
	return nil
}

// whoIsBack says that the member that put its program back serves again; "" if
// nothing was put back, or it does not answer.
func whoIsBack(s api.Status) string {
	if !wasPutBack(s) {
		return ""
	}
	for _, m := range s.Members {
		if m.ID != deref(s.Run.FailedMember) || !m.Healthy {
			continue
		}
		if strings.Contains(deref(s.FinalState), putback.EndedBy) {
			return term.Clean(m.ID) + " serves with " + versionOf(m) + " again, after the command put-back"
		}
		if alone(s) {
			return versionOf(m) + " was put back by itself, and serves"
		}
		return term.Clean(m.ID) + " put " + versionOf(m) + " back by itself, and serves"
	}
	return ""
}

// logOf says where there is more about a fault.
func logOf(s api.Status) string {
	id := term.Clean(deref(s.Run.FailedMember))
	if id == "" || alone(s) {
		return "; see the server's log"
	}
	return "; see the log of " + namesOf(s, []string{id}, "")
}

// nextCommands are what can be done after a run that failed, each with what it does.
func nextCommands(v term.View, s api.Status, gone []string) (next [][2]string) {
	again, after := []string{"retry"}, "after the fix"
	switch {
	case deref(s.Run.Reason) == reasons.RecordRestored: // it says nothing of what the members run by now
		return [][2]string{{v.Hint("unstage"), "remove this old run; no member is changed"}}
	case wasPutBack(s), putBackBefore(s):
		if !isRollback(s.Run) {
			next = append(next, [2]string{v.Hint(withRollout([]string{"FILE"}, rolloutOf(s))...), "a fixed release" + logOf(s)})
		}
		// The program is remembered, and refused unless somebody means it.
		again, after = append(again, "--skip-check", "failed-before"), "the same program once more"
	case !isRollback(s.Run):
		next = append(next, [2]string{v.Hint(append([]string{"check"}, whoFailed(s)...)...), "what stands in the way"})
	}
	switch {
	case isRollback(s.Run) && deref(s.Run.Reason) == reasons.NoPrevious: // it will never be there again
		next = append(next, [2]string{v.Hint("FILE"), "to go back anyway: the old version, packed with a higher --counter"})
		if id := deref(s.Run.FailedMember); s.Rollback != nil && id != "" && !alone(s) {
			next = append(next, [2]string{v.Hint("retry", "--forget", id), "to go back without " + term.Clean(id)})
		}
	case !isRollback(s.Run) || may(s, "retry"):
		next = append(next, [2]string{v.Hint(again...), after + skippedText(s)})
	}
	if len(gone) > 0 && !alone(s) && !(v.Brief && s.Fleet != nil) { // a fleet passes over silent members by itself
		words := append([]string{"retry"}, forgetWords(s, gone)...)
		next = append(next, [2]string{v.Hint(words...), "if " + namesOf(s, gone, " ") + " is gone for good"})
	}
	if back := backText(s); back != "" && may(s, "rollback") {
		next = append(next, [2]string{v.Hint(rollbackWords(s)...), back})
	}
	return append(next, [2]string{v.Hint("unstage"), "remove the " + stagedWord(s) + "; no member is changed"})
}

// thenLines show them.
func thenLines(v term.View, s api.Status, gone []string) []string {
	next := nextCommands(v, s, gone)
	n, word := 0, "then"
	for _, line := range next {
		if fits(v, line) {
			n = max(n, len(line[0]))
		}
	}
	var lines []string
	for _, line := range next {
		if !fits(v, [2]string{term.Pad(line[0], n), line[1]}) {
			lines = append(lines, "  "+term.Pad(word, 11)+" "+line[0], "                "+line[1])
		} else {
			lines = append(lines, "  "+term.Pad(word, 11)+" "+term.Pad(line[0], n)+"   "+line[1])
		}
		word = ""
	}
	return lines
}

// fits reports whether a command and what it does have room in one line.
func fits(v term.View, line [2]string) bool {
	return v.Width == 0 || 14+len(line[0])+3+len(line[1]) <= v.Width
}

// skippedText names the members that have nothing to do in a retry.
func skippedText(s api.Status) string {
	var ids []string
	for _, m := range s.Members {
		if m.State == string(tracking.Done) || m.State == string(tracking.Skipped) {
			ids = append(ids, term.Clean(m.ID))
		}
	}
	switch {
	case len(ids) == 0 || alone(s):
		return ""
	case len(ids) == 1:
		return "; " + countOf(s, ids) + " is skipped"
	}
	return "; " + countOf(s, ids) + " are skipped"
}
