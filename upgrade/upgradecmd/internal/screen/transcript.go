package screen

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// lastLines is how many lines of the transcript a status shows.
const lastLines = 6

// recentLines formats the last lines of the upgrade's event log for the status command. Once the upgrade has ended, it
// omits the events that the summary of its result covers.
func recentLines(v term.View, s *api.Status) []string {
	log := slices.Clone(s.Transcript.Lines)
	if situation.Ended(s) {
		inResult := []string{"run.failed", "run.finished", "member.data", "member.put-back"}
		log = slices.DeleteFunc(log, func(l tracking.Line) bool { return slices.Contains(inResult, l.Type) })
	}

	lines := []string{""}
	first := "Last lines  "
	for _, l := range log[max(0, len(log)-lastLines):] {
		lines = append(lines, lineText(v, first, l)...)
		first = "            "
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
	if !v.Brief {
		return term.Wrap(prefix, strings.Repeat(" ", len(prefix)), text, v.Width)
	}
	return wrapToTwoLines(v, prefix, text)
}

// wrapToTwoLines wraps text after prefix, and shortens it in the middle so that it fits in two lines.
func wrapToTwoLines(v term.View, prefix, text string) []string {
	const hang = "          "
	const unused = 10 // the columns allowed for what wrapping between words leaves empty
	space := max(2*v.Width-len(prefix)-len(hang)-unused, idWidth)
	lines := term.Wrap(prefix, hang, term.CutMiddle(text, space), v.Width)
	return lines[:min(len(lines), 2)]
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
