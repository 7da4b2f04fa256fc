package upgradecmd

import (
	"os"
	"strconv"
	"strings"

	shellquote "github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/lazy"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard/putback"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// waitingLines explain what holds a run: why, since when, until when, and what to do.
func waitingLines(v term.View, s api.Status) []string {
	w := s.Waiting
	if w == nil {
		return nil
	}
	if v.Brief {
		return briefWaiting(v, s)
	}
	if waitsForAway(v, s) { // awayLines tell that
		return nil
	}
	if soaks(s) {
		return append([]string{""}, term.Wrap("", "  ", soakText(v, s), v.Width)...)
	}
	why := term.Clean(w.Reason)
	if len(w.Because) > 0 {
		why += ", because of " + namesOf(s, cleaned(w.Because), ", ")
	}
	if w.Member != "" {
		why += ", for " + term.Clean(w.Member)
	}
	lines := append([]string{""}, term.Wrap(v.Yellow("Waiting")+": ", "  ", term.Clean(w.Message), v.Width)...)
	lines = append(lines, row(v, "why", why)...)
	lines = append(lines, row(v, "since", v.Clock(w.Since)+", "+term.SpanText(v.Now.Sub(w.Since))+" ago")...)
	if !w.Until.IsZero() {
		until := v.Clock(w.Until)
		if w.Owner != "" {
			until += ", " + term.Clean(w.Owner)
		}
		lines = append(lines, row(v, "until", until)...)
	}
	word := "do"
	if w.Do != "" {
		lines = append(lines, row(v, word, commandsIn(v, term.Clean(w.Do)))...)
		word = ""
	}
	var verbs []string
	hangs := len(hanging(v, s)) > 0 // both would wait for that member
	if !alone(s) && may(s, "pause") && !hangs {
		verbs = append(verbs, "stop:    "+v.Hint("pause"))
	}
	if may(s, "unstage") && !hangs {
		verbs = append(verbs, "cancel:  "+v.Hint("cancel"))
	}
	if len(w.Because) == 1 {
		verbs = append([]string{"look:    " + v.Hint("status", "--member", w.Because[0])}, verbs...)
	}
	for _, verb := range verbs {
		lines = append(lines, "  "+term.Pad(word, 6)+" "+verb)
		word = ""
	}
	return lines
}

// soaks reports whether all is well, and a new program only has to stay so for a while.
func soaks(s api.Status) bool { return s.Waiting != nil && s.Waiting.Reason == reasons.Soaking }

func soakText(v term.View, s api.Status) string {
	w := s.Waiting
	text := term.Clean(w.Member) + " is healthy."
	if alone(s) {
		text = "The server is healthy."
	}
	for _, m := range s.Members {
		if m.ID == w.Member && m.Version != "" {
			text = strings.TrimSuffix(text, "is healthy.") + "runs " + term.Clean(m.Version) + " and is healthy."
		}
	}
	if !w.Until.IsZero() {
		text += " Watching it until " + v.Clock(w.Until) + "."
	}
	return text + " Nothing to do."
}

// aCommand is how servers, which do not know how their program is typed, name a command.
var aCommand = lazy.Regexp(`\b(retry|rollback|start)((?: --(?:forget|skip-check) (?:'[^']*'|[^\s,;.']+)| --allow-outage| --now)+)`)

// commandsIn writes the commands in a text of a server as they are typed, none of them
// broken over two lines.
func commandsIn(v term.View, text string) string {
	return aCommand().ReplaceAllStringFunc(text, func(found string) string {
		words, err := shellquote.Split(found)
		if err != nil {
			return found
		}
		return term.Whole(v.Hint(words...))
	})
}

// putBackWords are the command for the server whose program lies at path, "" if that
// is not known. The program itself need not be told where it lies.
func putBackWords(path string) []string {
	if self, err := os.Executable(); err == nil && path != "" {
		if own, err := putback.Server(self); err != nil || own != path {
			return []string{"put-back", "--program", path}
		}
	}
	return []string{"put-back"}
}

// row is a line below a heading: a word and what there is to say.
func row(v term.View, word, text string) []string {
	return term.Wrap("  "+term.Pad(word, 6)+" ", "         ", commandLast(text), v.Width)
}

// commandLast keeps the command whole that ends a text, behind a colon and two blanks.
func commandLast(text string) string {
	if i := strings.LastIndex(text, ":  "); i >= 0 {
		return text[:i+3] + term.Whole(text[i+3:])
	}
	return text
}

// waitingPlain is a wait on one line, for programs.
func waitingPlain(v term.View, w *tracking.Waiting) string {
	var parts []string
	add := func(key, value string) {
		if value != "" {
			parts = append(parts, key+"="+term.Clean(value))
		}
	}
	add("gate", w.Gate)
	add("reason", w.Reason)
	if v.Brief && len(w.Because) > maxParts {
		add("because", strings.Join(w.Because[:maxParts], ","))
		add("because_more", strconv.Itoa(len(w.Because)-maxParts))
	} else {
		add("because", strings.Join(w.Because, ","))
	}
	add("for", w.Member)
	if !w.Until.IsZero() {
		add("until", term.Stamp(w.Until))
	}
	parts = append(parts, "message="+term.Quote(serverText(v, w.Message)))
	if w.Do != "" {
		parts = append(parts, "do="+term.Quote(serverText(v, w.Do)))
	}
	return strings.Join(parts, " ")
}
