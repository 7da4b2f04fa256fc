package upgradecmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// briefScreen puts the counts and the rows of s between head and tail, in height lines. The rows get what the rest leaves.
func briefScreen(v term.View, s api.Status, head, tail []string, height int) []string {
	lines := slices.Concat(head, wavesLines(v, s), countLines(v, s))
	if ended(s) && len(lines)+len(tail) > height { // the waves are history
		lines = slices.Concat(head, countLines(v, s))
	}
	room := height - len(lines) - len(tail)
	if room > minRows+2 { // with the head of the table, and the line that counts the others
		if rows := rowLines(v, s, room-1); len(rows) > 0 {
			lines = append(append(lines, ""), rows...)
		}
	} else if !ended(s) { // the end of a run names who has failed and who is down
		lines = append(lines, rowLines(v, s, room)...)
	}
	return append(lines, tail...)
}

// briefStatus is statusText for a brief screen.
func briefStatus(v term.View, s api.Status) []string {
	var head, tail []string
	if s.Run == nil || idle(s) && goesBack(s) == nil {
		head = []string{fmt.Sprintf("No upgrade is staged or running. %s has %d members.", product(s), len(s.Members))}
		if tail = idleEnd(v, s); len(tail) > 0 && tail[0] != "" {
			tail = append([]string{""}, tail...)
		}
	} else {
		head = runHead(v, s)
		tail = slices.Concat(cancelLines(v, s), waitingLines(v, s), hangLines(v, s), pausedLines(v, s), goesBackLines(v, s))
		if len(tail) == 0 && !ended(s) {
			tail = []string{""}
		}
		tail = append(tail, statusEnd(v, s)...)
	}
	if s.Status != string(tracking.Working) {
		tail = slices.Concat(tail, dataLines(v, s), dataFileLines(v, s), bakeLines(v, s), feedLines(v, s.Feed))
	}
	return briefScreen(v, s, slices.Concat(head, staleLines(v, s), []string{""}), tail, screenRows(v))
}

// briefWaiting is waitingLines for a brief screen. That a member has only to stay healthy shows in its row.
func briefWaiting(v term.View, s api.Status) []string {
	w := s.Waiting
	if soaks(s) {
		return nil
	}
	text := serverText(v, w.Message) + " (" + term.Clean(w.Reason) + "), for " + term.SpanText(v.Now.Sub(w.Since))
	if !w.Until.IsZero() {
		text += ", until " + v.Clock(w.Until)
	}
	lines := append([]string{""}, term.Wrap(v.Yellow("Waiting")+": ", "  ", text, v.Width)...)
	if w.Do != "" {
		lines = append(lines, row(v, "do", commandsIn(v, serverText(v, w.Do)))...)
	}
	return lines
}

// Of a brief status for programs.
const (
	plainRows  = 8 // members
	plainLines = 2 // of the transcript
)

// briefPlain returns the members that a brief status for programs has lines for, and the line that counts the others.
func briefPlain(v term.View, s api.Status) (members []api.StatusMember, more []string) {
	shown, rest := notables(v, s, plainRows)
	for _, m := range shown {
		members = append(members, *m.StatusMember)
	}
	line := fmt.Sprintf("more=%d", len(s.Members)-len(shown))
	for _, kind := range rest.keys() {
		line += fmt.Sprintf("  %s=%d", strings.ReplaceAll(kind, " ", "_"), rest[kind])
	}
	return members, []string{line + "  # --all lists them"}
}

// briefDataFiles is dataFiles for a brief screen.
func briefDataFiles(s api.Status) (said []string) {
	var aside, copied []string
	var asideSize, copiedSize int64
	add := func(ids *[]string, size *int64, id string, files []api.DataFile) {
		if len(files) > 0 {
			*ids = append(*ids, term.Clean(id))
		}
		for _, f := range files {
			*size += f.Size
		}
	}
	for _, m := range s.Members {
		if m.Data != nil {
			add(&aside, &asideSize, m.ID, m.Data.Aside)
			add(&copied, &copiedSize, m.ID, m.Data.Copies)
		}
	}
	if len(aside) > 0 {
		said = append(said, "data that were put aside on "+abridged(aside)+", and are nowhere else ("+term.SizeText(asideSize)+")")
	}
	if len(copied) > 0 {
		said = append(said, "the copies of the data on "+countOf(s, copied)+" ("+term.SizeText(copiedSize)+")")
	}
	return said
}
