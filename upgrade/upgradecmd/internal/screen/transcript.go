package screen

import (
	"fmt"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// recentLines formats the run's event log for status --all.
func recentLines(v term.View, s *api.Status) (lines []string) {
	label := "Log      "
	for _, l := range s.Transcript.Lines {
		lines = append(lines, lineText(v, label, l)...)
		label = "         "
	}
	return lines
}

// lineText formats a line of the upgrade's event log for a terminal: margin, and then the time, member, event and text.
// A long line is wrapped with a hanging indent.
func lineText(v term.View, margin string, l tracking.Line) []string {
	member := term.Clean(l.Member)
	if member == "" {
		member = "--"
	} else if v.Brief {
		member = shortID(member)
	}

	word, text := lineWords(l)
	switch l.Type { // the names of these states mean nothing to an operator
	case "member.granted":
		word = "its turn"
	case "member.claimed":
		word = "preparing"
		text = ""
	}

	clock := v.Clock(l.At)
	if l.At.IsZero() {
		clock = term.Pad("", len(time.TimeOnly))
	}
	prefix := margin + fmt.Sprintf("%s  %s  %s ", clock, term.Pad(member, 2), term.Pad(word, 12))
	return term.Wrap(prefix, strings.Repeat(" ", min(len(prefix), v.Width/2)), text, v.Width)
}

// lineWords returns a label for the transcript line l, derived from its type, and its text without a leading repetition
// of that label or the member's ID.
func lineWords(l tracking.Line) (word, text string) {
	word = l.Type[strings.LastIndexByte(l.Type, '.')+1:]
	word = term.Clean(strings.ReplaceAll(word, "-", " "))
	switch l.Type {
	case "member.tolerated": // the member has failed, but the upgrade continues within --max-failures
		word = "failed"
	case "snapshot.taken":
		word = "took"
	}

	// The ID may come before or after the label.
	text = term.Clean(l.Text)
	text = trimLeadingWord(text, term.Clean(l.Member))
	text = trimLeadingWord(text, word)
	text = trimLeadingWord(text, term.Clean(l.Member))

	// The line that starts a rollback has the label after its subject.
	if l.Type == "run.started" && strings.HasPrefix(text, "rollback of ") {
		text = strings.Replace(text, " started", "", 1)
	}
	return word, text
}

// trimLeadingWord removes word and the punctuation after it from the start of text, unless it is part of a longer word.
func trimLeadingWord(text, word string) string {
	const separators = " :,"
	rest, ok := strings.CutPrefix(text, word)
	if !ok || word == "" {
		return text
	}
	if rest != "" && !strings.Contains(separators, rest[:1]) {
		return text
	}
	return strings.TrimLeft(rest, separators)
}

// linePlain formats a transcript line for scripts and logs.
func linePlain(l tracking.Line) string {
	word, text := lineWords(l)
	parts := []string{term.Stamp(l.At)}
	if l.Member != "" {
		parts = append(parts, term.Clean(l.Member))
	}
	switch {
	case text == "":
	case word == "failed", word == "cut", l.Type == typeDelayed: // else the text would read as the verb's object
		word += ": " + text
	default:
		word += " " + text
	}
	return strings.Join(append(parts, word), " ")
}

// transcriptLines formats a line of the event log for a terminal, in red if it reports a failure.
func transcriptLines(v term.View, l tracking.Line) []string {
	lines := lineText(v, "", l)
	if isFailure(l) {
		for i, line := range lines {
			lines[i] = v.Red(line)
		}
	}
	return lines
}

// isFailure reports whether a line describes a failure.
func isFailure(l tracking.Line) bool {
	switch l.Type {
	case "member.failed", "member.exited", "member.put-back", "member.tolerated", "member.deferred", "canary.alarm":
		return true
	}
	return false
}

// routine reports whether lines of the type typ describe normal steps, which the live line of a terminal covers.
func routine(typ string) bool {
	switch typ {
	case "archive.received", "archive.verified", "run.staging", "run.staged",
		"run.started", "run.finished", "run.failed",
		"member.granted", "member.claimed", "member.prepared",
		"member.restarting", "member.rejoining", "member.accepted", typeProgress:
		return true
	}
	return false
}
