package upgradecmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// ended reports whether a run is over.
func ended(s api.Status) bool {
	return s.Status == string(tracking.Finished) || s.Status == string(tracking.Failed)
}

// endCode returns the exit code that the end of a run has.
func endCode(s api.Status) int {
	switch {
	case s.Run != nil && deref(s.Run.Result) == "cancelled":
		return CodeCancelled
	case s.Status == string(tracking.Finished) && (!isRollback(s.Run) || !leftOver(s)):
		return CodeOK
	case len(down(s)) > 0 && (s.Fleet == nil || s.Status != string(tracking.Finished)):
		return CodeNeedsHands
	}
	return CodeFailed
}

// down lists the members that do not answer, and that somebody waits for.
func down(s api.Status) []string {
	var ids []string
	for _, m := range s.Members {
		if !m.Healthy && !givenUp(s, m) {
			ids = append(ids, term.Clean(m.ID))
		}
	}
	return ids
}

// endingText is the last word on a run: what became of it, what is where, and
// what to type next.
func endingText(v term.View, s api.Status) []string {
	switch {
	case endCode(s) == CodeCancelled:
		return cancelledText(v, s)
	case s.Status == string(tracking.Finished):
		return finishedText(v, s)
	}
	return failedText(v, s)
}

// stateText is endingText for who looks at a run that ended some time ago: what
// the lines above it say already is left out, and it is no news that it finished,
// but that it has not been settled.
func stateText(v term.View, s api.Status) []string {
	kept := keptPhrase(s)
	if endCode(s) != CodeOK || len(elsewhere(s))+len(tolerated(s)) > 0 || replacedNothing(s) || kept == "" || !may(s, "commit") {
		return endingText(v, s)
	}
	text, first := finishedWord(s)+", not committed: ", amissLines(v, s, "  ")
	lines := append(term.Wrap(v.Sign(len(first) == 0, text), "  ", kept+".", v.Width), first...)
	return append(lines, settleLines(v, s, "  ")...)
}

func finishedWord(s api.Status) string {
	if isRollback(s.Run) {
		return "rolled back"
	}
	return "finished"
}

func finishedText(v term.View, s api.Status) []string {
	text := finishedWord(s) + ": " + product(s) + " "
	if s.Run != nil {
		text += versionText(s.Run.To)
	}
	nothing := replacedNothing(s)
	if deref(s.Phase) == "untouched" {
		text := "cancelled before any member was upgraded: all run "
		if alone(s) {
			text = "cancelled before the server was upgraded: it runs "
		}
		return []string{v.Sign(true, text+term.Clean(s.Run.To)+".")}
	}
	if isRollback(s.Run) && nothing && len(elsewhere(s)) == 0 {
		return backBeforeText(v, s)
	}
	if nothing {
		text += " ran"
	}
	there := slices.DeleteFunc(slices.Clone(s.Members), func(m api.StatusMember) bool {
		return givenUp(s, m) || isElsewhere(s, m) || !m.Healthy || m.State == string(tracking.TurnFailed)
	})
	if !alone(s) {
		text += " on " + memberIDs(s, there)
	} else if nothing {
		text += " there"
	}
	if took := runTook(s.Run); nothing {
		text += " already; nothing was replaced"
	} else if took > 0 {
		text += " in " + term.TookText(took)
	}
	if s.Run != nil && len(s.Run.Forgotten) > 0 {
		text += ", without " + namesOf(s, cleaned(s.Run.Forgotten), " ")
	}
	if len(tolerated(s)) > 0 {
		return toleratedText(v, s, text)
	}
	text += "." + passedOverText(s)
	if away := elsewhere(s); len(away) > 0 {
		lines := verdict(v, s, isRollback(s.Run) && !leftOver(s), text+" Not everywhere: "+elsewhereText(s, away)+".")
		if s.Fleet != nil {
			return slices.Concat(lines, driftLines(v, s), amissLines(v, s, "  "), leftBehindLines(v, s))
		}
		lines = append(append(lines, amissLines(v, s, "  ")...), "  Bring all to one version:  "+v.Hint("FILE"))
		if may(s, "rollback") || takesAlong(s) {
			lines = append(lines, "  Or go back:                "+v.Hint(rollbackWords(s)...))
		}
		return lines
	}
	if !alone(s) && s.Leader != nil {
		text += " Leader: " + namesOf(s, []string{term.Clean(s.Leader.Member)}, "") + "."
		if !isRollback(s.Run) {
			text += " None put back."
		}
	}
	var lines []string
	if kept := keptText(s); kept != "" && alone(s) {
		text += " " + kept
	} else if kept != "" {
		lines = append(lines, "  "+kept)
	}
	if s.Run != nil && s.Run.CommittedAt != nil {
		lines = append(lines, "  Committed"+byWhom(s.Run.CommittedBy)+" at "+v.Clock(*s.Run.CommittedAt)+"; there is no way back.")
	}
	first := amissLines(v, s, "  ")
	lines = append(verdict(v, s, len(first) == 0, text), lines...)
	return append(append(lines, first...), settleLines(v, s, "  ")...)
}

// verdict is the first sentence on the end of a run. That of a large one is too long for one line of a terminal.
func verdict(v term.View, s api.Status, good bool, text string) []string {
	if v.Plain || !large(s) {
		return []string{v.Sign(good, text)}
	}
	return term.Wrap(v.Sign(good, ""), "  ", text, v.Width)
}

// backBeforeText is for a rollback that found its version running everywhere: whoever ran
// the other one had put it back before. There is nothing new to settle on.
func backBeforeText(v term.View, s api.Status) []string {
	text := "nothing left to roll back: " + runningText(s) + "."
	first := amissLines(v, s, "  ")
	return slices.Concat(verdict(v, s, len(first) == 0, text), first, furtherLines(v, s))
}

// givenUp reports whether an operator has given the member up in the run of s, and it is not
// back since.
func givenUp(s api.Status, m api.StatusMember) bool {
	return s.Run != nil && slices.Contains(s.Run.Forgotten, m.ID) && !(m.Healthy && s.Status != string(tracking.Working))
}

// isElsewhere reports whether a member runs another version than the run of s went to, by
// its own word: somebody has put it there since, or it was left out. Or servers of an earlier
// version call a rollback finished that was none.
func isElsewhere(s api.Status, m api.StatusMember) bool {
	if s.Rollback != nil && s.Status == string(tracking.Finished) && m.Healthy { // this server says it
		return m.Expected != ""
	}
	if large(s) && s.Fleet != nil && !m.Healthy { // some of a large fleet are always away, and catch up by themselves
		return false
	}
	return s.Run != nil && s.Run.To != "" && m.Version != "" && m.Version != s.Run.To && !givenUp(s, m)
}

// elsewhere says which members do, and what they run.
func elsewhere(s api.Status) []string {
	var all []string
	for _, m := range s.Members {
		if isElsewhere(s, m) {
			all = append(all, term.Clean(m.ID)+" runs "+versionOf(m))
		}
	}
	return all
}

// elsewhereText joins what elsewhere has returned.
func elsewhereText(s api.Status, away []string) string {
	if large(s) {
		return humanize.Count(len(away), "member runs", "members run") + " another version"
	}
	return strings.Join(away, ", ")
}

// leftOver reports whether such a member was not left out by the operator, or by the budget of failures.
// In a fleet only members that serve count, and the budget also covers those that got no turn.
func leftOver(s api.Status) bool {
	left := 0
	for _, m := range s.Members {
		if isElsewhere(s, m) && !slices.Contains(s.Run.Forgotten, m.ID) && !slices.Contains(tolerated(s), m.ID) &&
			(s.Fleet == nil || m.Healthy && !outdated(s, m)) {
			left++
		}
	}
	return left > 0 && (s.Fleet == nil || left+len(tolerated(s)) > rolloutOf(s).MaxFailures)
}

// replacedNothing reports whether a run that finished found its version running
// on every member.
func replacedNothing(s api.Status) bool {
	return s.Progress.Total > 0 && s.Progress.Skipped == s.Progress.Total && len(tolerated(s)) == 0
}

func runTook(run *api.StatusRun) time.Duration {
	if run == nil || run.StartedAt == nil || run.FinishedAt == nil {
		return 0
	}
	return run.FinishedAt.Sub(*run.StartedAt)
}

// memberIDs names some members of s, or counts them.
func memberIDs(s api.Status, members []api.StatusMember) string {
	ids := make([]string, len(members))
	for i, m := range members {
		ids[i] = term.Clean(m.ID)
	}
	return countOf(s, ids)
}

func failedText(v term.View, s api.Status) []string {
	text, reason := "the "+called(s.Run)+" did not finish", ""
	if s.FinalState != nil && *s.FinalState != "" {
		text = strings.TrimSuffix(term.Clean(*s.FinalState), ".")
		text = strings.TrimPrefix(text, "failed: ")
		// What runs now, and what to type next, stand below.
		for _, part := range []string{". Next: ", ". Now: "} {
			if i := strings.LastIndex(text, part); i > 0 {
				text = text[:i]
			}
		}
		text = serverText(v, text)
	}
	if s.Run != nil {
		reason = term.Clean(deref(s.Run.Reason))
	}
	if reason != "" {
		text += " (" + reason + ")"
	}
	gone := down(s)
	switch {
	case len(gone) > 0:
		text += ". Down: " + namesOf(s, gone, " ") + "."
	case alone(s):
		text += ". The server is up."
	default:
		text += ". No member is down."
	}
	lines := term.Wrap(v.Sign(false, "failed: "), "  ", text, v.Width)
	say := func(word, text string) {
		lines = append(lines, term.Wrap("  "+term.Pad(word, 11)+" ", "              ", text, v.Width)...)
	}
	for _, m := range s.Members {
		if !v.Brief && m.State == string(tracking.TurnFailed) && deref(m.Message) != "" && !strings.Contains(text, term.Clean(*m.Message)) {
			say("last words", term.Clean(m.ID)+": "+term.Quote(*m.Message))
		}
	}
	if failed := failureText(v, s); failed != "" && (v.Brief || len(tolerated(s)) > 0) {
		say("failed", failed)
	}
	lines = append(lines, outputLines(s)...)
	if text := whoIsBack(s); text != "" && !v.Brief {
		say("back", text)
	}
	if now := nowText(s); now != "" {
		say("now", now)
	}
	if kept := keptText(s); kept != "" {
		say("kept", kept)
	}
	if len(gone) > 0 && !(v.Brief && s.Fleet != nil) { // some of a large fleet are always away
		say("first", "look at the log of "+namesOf(s, gone, ", ")+" on that machine; start the server there again by hand")
	}
	drift := driftText(s)
	if v.Brief && len(drift) > 1 {
		drift = []string{elsewhereText(s, drift) + " than the last run left"}
	}
	for _, text := range drift {
		say("drift", text)
	}
	return append(lines, thenLines(v, s, gone)...)
}

// nowText says what the members run after a run that has failed.
func nowText(s api.Status) string {
	if large(s) {
		return versionCounts(s)
	}
	now := make([]string, len(s.Members))
	for i, m := range s.Members {
		now[i] = term.Clean(m.ID) + " " + versionOf(m)
		if m.Role == "leader" {
			now[i] += " (leader)"
		}
		if !m.Healthy {
			now[i] += " (down)"
		}
	}
	return strings.Join(now, ", ")
}

func cancelledText(v term.View, s api.Status) []string {
	lines := verdict(v, s, true, "cancelled. "+whatRuns(s))
	if migration(s) != "" {
		return append(lines, migrationLines(v, s)...)
	}
	if may(s, "rollback") {
		return append(lines, "  Go on:    "+v.Hint("FILE"), "  Go back:  "+v.Hint(rollbackWords(s)...))
	}
	return append(lines, "  Go on:  "+v.Hint("FILE"))
}

// whatRuns says which version each member runs now.
func whatRuns(s api.Status) string {
	if alone(s) {
		return runningText(s) + "." + trialsText(s)
	}
	text := runningText(s)
	if n := len(s.Versions); n == 2 {
		text += ": two versions"
	} else if n > 2 {
		text += fmt.Sprintf(": %d versions", n)
	}
	return text + "." + trialsText(s)
}
