package screen

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// withSeveritySign wraps text after the symbol for severity. Plain output has no symbol.
func withSeveritySign(v term.View, severity situation.Severity, text string) []string {
	sign := map[situation.Severity]string{situation.Critical: v.Failed(), situation.OK: v.OK()}[severity]
	if v.Plain {
		return []string{text}
	}
	return term.Wrap(cmp.Or(sign, v.Yellow("!"))+" ", "  ", text, v.Width)
}

// FindingLines formats the problems and notices that were derived from a status. It omits those about the run, the
// release feed and the data, which other sections of the output cover. An abridged screen shows only the worst, and
// those about restarts and interrupted work.
func FindingLines(v term.View, sit situation.Situation) (lines []string) {
	for _, f := range sit.Findings {
		own := f.Topic == situation.TopicRun || f.Topic == situation.TopicFeed || f.Topic == situation.TopicData
		if own || v.Brief && len(lines) > 0 && f.Topic != situation.TopicCut && f.Topic != situation.TopicRestart {
			continue
		}
		text, detail := f.Headline+".", strings.TrimSuffix(f.Detail, ".")
		if detail != "" && IsUpper(detail[0]) {
			text += " " + detail + "."
		} else if detail != "" {
			text = f.Headline + ": " + detail + "."
		}
		if !f.Deadline.IsZero() {
			text += " " + f.Then + " at " + v.Clock(f.Deadline) + "."
		}
		if v.Plain && f.Topic == situation.TopicRestart {
			text = "restart " + text
		} else if v.Plain {
			text = "warning " + text
		}
		lines = append(lines, withSeveritySign(v, f.Severity, ServerText(v, text))...)
	}
	return lines
}

// servingLines returns the status line that counts the members that serve clients. It returns nil for a standalone
// server, whose outage is reported separately as a problem.
func servingLines(v term.View, count situation.Serving) []string {
	text := fmt.Sprintf("%d of %d members", count.Count, count.Total)
	if count.Total < 2 {
		return nil
	} else if count.Why != "" {
		text += " (" + term.Clean(count.Why) + ")"
	}
	if v.Brief {
		return []string{term.Cut("Serving  "+text, v.Width)}
	}
	return labelled(v, "Serving", text)
}

// stepText returns the command line for a suggested next step, ready to paste, and its explanation. command is "" for a
// manual step. If the command must run on one member's machine, the explanation names that member.
func stepText(v term.View, s *api.Status, st situation.Step) (command, text string) {
	text = term.Clean(st.Text)
	switch {
	case st.Command == nil:
		return "", text
	case st.Member == "":
		return v.Hint(slices.Clone(st.Command)...), text
	}
	return localCommand(v, s, st.Member, st.Command[0], st.Command[1:]...), "on " + term.Clean(st.Member) + ": " + text
}

// StepLines formats the suggested next steps, with each command's purpose as a shell comment.
func StepLines(v term.View, s *api.Status, steps []situation.Step) (lines []string) {
	const indent = "       "
	fits := func(command int, text string) bool {
		return v.Plain || len(indent)+command+4+term.Width(text) <= v.Width
	}
	column := 0
	label := "Next:  "
	wrapped := false
	for _, st := range steps {
		if command, text := stepText(v, s, st); fits(len(command), text) {
			column = max(column, len(command))
		}
	}
	for i, st := range steps {
		if i > 0 && steps[i-1].Command == nil && st.Command != nil && !situation.Working(s) {
			label = "Then:  "
		}
		switch command, text := stepText(v, s, st); {
		case command == "":
			lines = append(lines, term.Wrap(label, indent, text, v.Width)...)
		case fits(max(column, len(command)), text):
			lines = append(lines, label+term.Pad(command, column)+"  # "+text)
		case fits(len(command), text):
			lines = append(lines, label+command+"  # "+text)
		case v.Brief && st.Member != "" && wrapped: // there is space for only one machine
		case v.Brief && !conditional(s, st) && !partial(s, st):
			lines = append(lines, commandLines(v, label, command)...)
		default:
			comment := term.Wrap(indent+"  # ", indent+"  # ", text, v.Width)
			lines = slices.Concat(lines, commandLines(v, label, command), comment)
			wrapped = wrapped || st.Member != ""
		}
		label = indent
	}
	return lines
}

// conditional reports whether the suggested command st is safe only on a certain machine or under a certain condition,
// so that its explanation must be printed even in terse output. Examples are any advice after a failed irreversible
// migration, and overruling an alarm.
func conditional(s *api.Status, st situation.Step) bool {
	return st.Member != "" || situation.Migration(s) != "" || slices.Contains(st.Command, "--restore-data") ||
		situation.Working(s) && st.Command[0] == "retry" || len(situation.Alarms(s)) > 0 && st.Command[0] == "resume"
}

// partial reports whether the suggested command st is a rollback that some members cannot follow. Its explanation is
// then printed even in abridged output.
func partial(s *api.Status, st situation.Step) bool {
	return st.Command[0] == "rollback" && s.Rollback != nil && len(s.Rollback.Cannot) > 0
}

// commandLines formats a command after label. A long command continues after a backslash, as in a shell.
func commandLines(v term.View, label, command string) []string {
	parts := strings.Split(command, " --")
	if v.Width == 0 || term.Width(label+command) <= v.Width || strings.ContainsAny(command, `'\`) {
		return []string{label + command}
	}
	lines := []string{label + parts[0]}
	for _, flag := range parts[1:] {
		if term.Width(lines[len(lines)-1]+" --"+flag+` \`) > v.Width {
			lines[len(lines)-1] += ` \`
			lines = append(lines, strings.Repeat(" ", len(label)+1))
		}
		lines[len(lines)-1] += " --" + flag
	}
	return lines
}

// stepsPlain formats the suggested next steps for scripts: "todo" for a manual step, and "next" for a command. A
// command keeps its explanation only if it is not safe to run everywhere or unconditionally.
func stepsPlain(v term.View, s *api.Status, steps []situation.Step) (lines []string) {
	for _, st := range steps {
		switch command, text := stepText(v, s, st); {
		case command == "":
			lines = append(lines, "todo  "+text)
		case conditional(s, st):
			lines = append(lines, "next  "+command+"  # "+text)
		default:
			lines = append(lines, "next  "+command)
		}
	}
	return lines
}

// rescueSteps returns the recovery steps that a watch shows while a member has not returned from its restart. These are
// local rollbacks (put-back) or, if a member is overdue after an irreversible migration, all suggested commands.
func rescueSteps(s *api.Status, sit situation.Situation) (steps []situation.Step) {
	late := slices.ContainsFunc(sit.Findings, func(f situation.Finding) bool { return f.Topic == situation.Overdue })
	for _, st := range sit.Next {
		if slices.Contains(st.Command, "put-back") || late && situation.Migration(s) != "" && st.Command != nil {
			steps = append(steps, st)
		}
	}
	return steps
}

// rescueLines returns one line for each recovery command for a member that has not returned from its restart.
func rescueLines(v term.View, s *api.Status) (lines []string) {
	for _, st := range rescueSteps(s, situation.Of(s, v.Now)) {
		command, text := stepText(v, s, st)
		lines = append(lines, "Next:  "+command+"  # "+text)
	}
	return lines
}

// watchSteps formats the advice in the live progress display: required manual steps, recovery commands for a member
// that hangs, or the options after canary analysis has paused the upgrade (Held). It replaces recovery commands that
// the display would truncate with a pointer to their full text.
func watchSteps(v term.View, s api.Status, sit situation.Situation) []string {
	var manual []situation.Step
	s.ObservedAt = v.Now
	if situation.NeedsIntervention(&s) && len(sit.Next) > 0 && sit.Next[0].Command == nil {
		manual = sit.Next[:1]
	}
	narrow := v
	steps := rescueSteps(&s, sit)
	narrow.Width = max(v.Width-1, 0)
	cut := func(line string) bool { return isCut(v, line) }
	if v.Brief && slices.ContainsFunc(StepLines(narrow, &s, steps), cut) {
		steps = []situation.Step{{Text: "run status for the next steps"}}
	} else if !v.Brief && slices.ContainsFunc(rescueLines(v, &s), cut) { // keepWhole has printed them
		steps = []situation.Step{{Text: "see the command above"}}
	} else if situation.Held(&s) {
		manual = nil
		steps = sit.Next
	}
	return StepLines(narrow, &s, slices.Concat(manual, steps))
}

// HeldUpLines returns a warning if a cancellation has to wait for a member that has not returned from its restart.
func HeldUpLines(v term.View, s *api.Status) []string {
	v.Now = s.ObservedAt
	if len(rescueLines(v, s)) == 0 || situation.Migration(s) != "" {
		return nil
	}
	return slices.Concat(FindingLines(v, situation.Of(s, v.Now)),
		[]string{"Cancelling waits for a member that is restarting; put-back does not."}, rescueLines(v, s))
}
