package screen

import (
	"os"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// waitingLines describes what the run waits for, and since and until when.
func waitingLines(v term.View, s *api.Status) []string {
	wait := s.Waiting
	if wait == nil {
		return nil
	}

	text := ServerText(v, wait.Message) + " (" + term.Clean(wait.Reason) + "), since " + v.Clock(wait.Since)
	if !wait.Until.IsZero() {
		text += ", until " + v.Clock(wait.Until)
	}
	if wait.Owner != "" {
		text += " (" + term.Clean(wait.Owner) + ")"
	}
	return labelled(v, "Waiting", text)
}

// isRoutine reports whether w is part of every run, and needs nothing from the operator.
func isRoutine(w *tracking.Waiting) bool {
	return situation.ReasonOf(w.Reason).Wait == situation.Routine
}

// CommandsIn expands the commands in a server's message to full command lines, and protects them from wrapping.
func CommandsIn(v term.View, text string) string {
	return situation.ExpandCommands(text, func(words ...string) string { return term.Whole(v.Hint(words...)) })
}

// PutBackWords returns the arguments of the command that locally rolls back the server binary at path. It omits
// --program if path is "" (unknown), or is the binary that this executable would roll back by default.
func PutBackWords(path string) []string {
	if self, err := os.Executable(); err == nil && path != "" {
		if own, err := putback.Server(self); err != nil || own != path {
			return []string{"put-back", "--program", path}
		}
	}
	return []string{"put-back"}
}

// Row formats an indented, wrapped detail line with the label word.
func Row(v term.View, word, text string) []string {
	return term.Wrap("  "+term.Pad(word, 6)+" ", "         ", commandLast(text), v.Width)
}

// commandLast prevents wrapping inside a command that ends a text, after a colon and two spaces.
func commandLast(text string) string {
	if i := strings.LastIndex(text, ":  "); i >= 0 {
		return text[:i+3] + term.Whole(text[i+3:])
	}
	return text
}

// waitingPlain formats why an upgrade is waiting, for which member and until when, as key=value pairs for scripts.
func waitingPlain(v term.View, w *tracking.Waiting) string {
	var parts []string
	add := func(key, value string) {
		if value != "" {
			parts = append(parts, key+"="+term.Clean(value))
		}
	}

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

	parts = append(parts, "message="+term.Quote(ServerText(v, w.Message)))
	if w.Do != "" && !isRoutine(w) {
		parts = append(parts, "do="+term.Quote(ServerText(v, w.Do)))
	}
	return strings.Join(parts, " ")
}

// PendingRollbackText describes a cancellation and the rollback that follows it as one operation.
func PendingRollbackText(s *api.Status) string {
	return "rolling back to " + term.Clean(s.Run.GoesBack.To) +
		": the upgrade to " + term.Clean(s.Run.To) + " is being cancelled first"
}

// MemberStatesText returns a suffix with each member's progress, such as ": m2 is done, m3 is restarting".
func MemberStatesText(s *api.Status) string {
	if situation.Large(s) {
		return ": " + censusOf(s).statesText()
	}
	var parts []string
	for _, m := range s.Members {
		state := "is " + TurnWord(m.State)
		if m.State == string(tracking.Pending) {
			state = "has not begun"
		}
		parts = append(parts, term.Clean(m.ID)+" "+state)
	}
	if len(parts) == 0 {
		return ""
	}
	return ": " + strings.Join(parts, ", ")
}
