package upgradecmd

import (
	"path"
	"slices"
	"strings"
	"time"

	shellquote "github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// What screens say of a member that has not come back from its restart. Only put-back on its machine ends that early:
// a pause, a cancellation and a rollback all wait for the member.

// hangsAfter is how long a server may be silent before it is told how to go back.
const hangsAfter = 15 * time.Second

// engineStalled reports whether the member that has answered with s no longer runs its engine.
func engineStalled(s api.Status) bool {
	return s.Waiting != nil && s.Waiting.Reason == reasons.NotRunning
}

// isAway reports whether a member has restarted, and does not answer.
func isAway(m api.StatusMember) bool {
	return !m.Healthy && (m.State == string(tracking.Restarting) || m.State == string(tracking.Rejoining))
}

// mayHang reports whether a member has been away for long.
func mayHang(v term.View, m api.StatusMember) bool {
	return isAway(m) && m.Since != nil && v.Now.Sub(*m.Since) >= hangsAfter
}

// overdue reports whether the screen speaks of a member that is away: the run may say so before hangsAfter.
func overdue(v term.View, s api.Status, m api.StatusMember) bool {
	w := s.Waiting
	return mayHang(v, m) || isAway(m) && m.Since != nil && w != nil && w.Reason == reasons.NotBackYet && w.Member == m.ID
}

// waitsForAway reports whether all that the run waits for is such a member.
func waitsForAway(v term.View, s api.Status) bool {
	return s.Waiting != nil && slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		return m.ID == s.Waiting.Member && overdue(v, s, m)
	})
}

// startedVersion is versionOf, but for a member that is away: that has last spoken before it started the new program.
func startedVersion(s api.Status, m api.StatusMember) string {
	if isAway(m) && s.Run != nil && s.Status == string(tracking.Working) {
		return versionText(s.Run.To)
	}
	return versionOf(m)
}

// awayLines say of each overdue member what becomes of it. A brief screen has rows for them.
func awayLines(v term.View, s api.Status) (lines []string) {
	for _, m := range s.Members {
		if overdue(v, s, m) && !givenUp(s, m) && !v.Brief {
			text := "has not answered for " + term.SpanText(v.Now.Sub(*m.Since)) + "." + comesBackText(v, s, m.ID)
			lines = append(lines, term.Wrap(term.Clean(m.ID)+": ", "  ", text, v.Width)...)
		}
	}
	return lines
}

// A hang is a member that may hang, or in a brief screen all of them.
type hang struct {
	who     string
	putBack string // the command for its machine
}

func hanging(v term.View, s api.Status) (hangs []hang) {
	var ids []string
	for _, m := range s.Members {
		if mayHang(v, m) && migration(s) == "" { // put-back is refused after NoWayBack
			ids = append(ids, term.Clean(m.ID))
			hangs = append(hangs, hang{term.Clean(m.ID), putBackOn(v, s, m.ID)})
		}
	}
	if !v.Brief || len(hangs) == 0 {
		return hangs
	}
	all := hang{abridged(ids), hangs[0].putBack}
	if slices.ContainsFunc(hangs, func(h hang) bool { return h.putBack != all.putBack }) {
		all.putBack = v.Hint("put-back")
	}
	return []hang{all}
}

// hangLines say how to go back at once. They stand before any other command.
func hangLines(v term.View, s api.Status) (lines []string) {
	for _, h := range hanging(v, s) {
		lines = append(lines, "Go back now:  "+h.putBack+"   # on "+h.who)
	}
	return lines
}

// putBackOn is the put-back to paste on the machine of the member id. The path of a program that is called
// like this one takes the place of its name; any other one may have no commands.
func putBackOn(v term.View, s api.Status, id string) string {
	file := ""
	if id == s.ObservedBy || alone(s) {
		file = s.ProgramPath
	}
	for _, m := range s.Members {
		if m.ID == id && m.ProgramPath != "" {
			file = m.ProgramPath
		}
	}
	line := v.Hint("put-back")
	switch program, rest, _ := strings.Cut(line, " "); {
	case file == "":
		return line
	case path.Base(file) == path.Base(program):
		return shellquote.Join(term.Clean(file)) + " " + rest
	}
	return v.Hint(putBackWords(file)...)
}

// heldUpLines say of each member that may hang that a cancellation or a rollback waits for it, and what does not wait.
func heldUpLines(v term.View, s api.Status) (lines []string) {
	v.Now = s.ObservedAt
	for _, h := range hanging(v, s) {
		until := "it is back"
		for _, m := range s.Members {
			if at := untilOf(v, s, m); term.Clean(m.ID) == h.who && at != nil {
				until = v.Clock(*at)
			}
		}
		text := h.who + " does not answer: this waits until " + until + ". To go back at once, type this on " + h.who + ":  "
		if v.Brief {
			text = "No answer from " + h.who + ": this waits until each is back. To go back at once, type this on each:  "
		}
		lines = append(lines, term.Wrap("", "  ", text+term.Whole(h.putBack), v.Width)...)
	}
	return lines
}

// silentLines say how to go back from a server that has not answered for long, and may
// hang on a new version; none if it was last seen at something else. Whoever prints
// them neither cuts nor breaks the command.
func silentLines(v term.View, last api.Status, silent time.Duration) []string {
	if last.Run == nil || last.Status != string(tracking.Working) || silent < hangsAfter {
		return nil
	}
	who, id := "the server", silentID(last)
	if id == "" && !alone(last) {
		who = "a member"
	} else if !alone(last) && len(inFlightIDs(last)) > 0 {
		who = term.Clean(id)
	}
	return []string{
		"If " + who + " hangs on " + term.Clean(last.Run.To) + ", go back to " + term.Clean(last.Run.From) + " at once, on its machine:",
		"  " + putBackOn(v, last, id),
	}
}

// silentID is the member that most likely hangs if nobody has answered since last; "" if it may be one of several.
func silentID(last api.Status) string {
	switch busy := inFlightIDs(last); {
	case len(busy) == 0, slices.Contains(busy, last.ObservedBy):
		return last.ObservedBy
	case len(busy) == 1:
		return busy[0]
	}
	return ""
}

// absentLines say what a server does that has not answered for so long: it restarts, or it
// hangs, and then the version from before comes back by itself.
func absentLines(v term.View, last api.Status, silent time.Duration) []string {
	text := "No answer for " + term.SpanText(silent) + ": the server is restarting."
	if silent >= hangsAfter {
		text = "The server has not answered for " + term.SpanText(silent) + "." + comesBackText(v, last, last.ObservedBy)
	}
	return term.Wrap("", "  ", text, v.Width)
}

// comesBackText says when the version from before comes back by itself on the member id; "" if it would not.
func comesBackText(v term.View, s api.Status, id string) string {
	if s.Run == nil || s.Run.From == "" || isRollback(s.Run) || migration(s) != "" {
		return ""
	}
	text := " " + term.Clean(s.Run.From) + " is put back by itself"
	for _, m := range s.Members {
		if (m.ID == id || alone(s)) && inFlight(m.State) && m.PutBackAt != nil {
			return text + " at " + v.Clock(*m.PutBackAt) + " if it stays so."
		}
	}
	return text + " if it stays so."
}
