package screen

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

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
	command = localCommand(v, s, st.Member, st.Command[0], st.Command[1:]...)
	return command, "on " + term.Clean(st.Member) + ": " + text
}

const (
	stepIndent      = "       "
	stepCommentMark = "  # "
)

// StepLines formats the suggested next steps, with each command's purpose as a shell comment.
func StepLines(v term.View, s *api.Status, steps []situation.Step) (lines []string) {
	column := stepCommentColumn(v, s, steps)

	shownLocalComment := false // an earlier step for one member's machine has its comment below its command
	for i, step := range steps {
		label := stepLabel(s, steps, i, stepIndent)
		command, text := stepText(v, s, step)
		local := step.Member != "" // the command must be run on that member's machine

		switch {
		case command == "": // a manual step
			lines = append(lines, term.Wrap(label, stepIndent, text, v.Width)...)
		case stepFitsLine(v, max(column, len(command)), text): // one line, with the comment aligned
			lines = append(lines, label+term.Pad(command, column)+stepCommentMark+text)
		case stepFitsLine(v, len(command), text): // one line, with no space to align the comment
			lines = append(lines, label+command+stepCommentMark+text)
		case v.Brief && local && shownLocalComment:
			// A brief screen has space for only one local step with a comment below it, so it omits this one.
		case v.Brief && !conditional(s, step) && !partial(s, step):
			// The command has no precondition or limitation to explain, so a brief screen omits its comment.
			lines = append(lines, commandLines(v, label, command)...)
		default:
			// The comment is needed, or the screen is not brief. The comment goes below the command.
			const prefix = stepIndent + stepCommentMark
			lines = slices.Concat(lines, commandLines(v, label, command), term.Wrap(prefix, prefix, text, v.Width))
			if local {
				shownLocalComment = true
			}
		}
	}
	return lines
}

// stepCommentColumn returns the width to which commands are padded, so that their comments align: that of the longest
// command that fits on one line together with its comment.
func stepCommentColumn(v term.View, s *api.Status, steps []situation.Step) int {
	column := 0
	for _, step := range steps {
		command, text := stepText(v, s, step)
		if stepFitsLine(v, len(command), text) {
			column = max(column, len(command))
		}
	}
	return column
}

// stepFitsLine reports whether a command of the given width and its comment fit on one line. In plain output, they
// always do.
func stepFitsLine(v term.View, commandWidth int, comment string) bool {
	return v.Plain || len(stepIndent)+commandWidth+len(stepCommentMark)+term.Width(comment) <= v.Width
}

// stepLabel returns the label that precedes steps[i], or indent if it has none.
func stepLabel(s *api.Status, steps []situation.Step, i int, indent string) string {
	if i == 0 {
		return "Next:  "
	}
	commandAfterManualStep := steps[i-1].Command == nil && steps[i].Command != nil
	if commandAfterManualStep && !situation.Working(s) {
		return "Then:  "
	}
	return indent
}

// conditional reports whether the suggested command st is safe only on a certain machine or under a certain condition,
// so that its explanation must be printed even in terse output.
func conditional(s *api.Status, st situation.Step) bool {
	switch {
	case st.Member != "": // only for that member's machine
		return true
	case situation.Migration(s) != "": // any advice after a failed irreversible migration
		return true
	case slices.Contains(st.Command, "--restore-data"):
		return true
	case situation.Working(s) && st.Command[0] == "retry":
		return true
	case len(s.Alarms) > 0 && st.Command[0] == "resume": // overrules the alarm
		return true
	case situation.Finished(s) && len(s.Alarms) == 0 && st.Command[0] == "rollback": // only if needed
		return true
	case s.RolledBack != "" && st.Command[0] == "unstage": // only for an operator who wants no fix
		return true
	}
	return false
}

// partial reports whether the suggested command st is a rollback that some members cannot follow. Its explanation is
// then printed even in abridged output.
func partial(s *api.Status, st situation.Step) bool {
	return st.Command[0] == "rollback" && s.Rollback != nil && len(s.Rollback.Cannot) > 0
}

// commandLines formats a command after label. A long command continues after a backslash, as in a shell.
func commandLines(v term.View, label, command string) []string {
	fits := v.Width == 0 || term.Width(label+command) <= v.Width
	quoted := strings.ContainsAny(command, `'\`) // " --" may then be part of an argument
	if fits || quoted {
		return []string{label + command}
	}

	var lines []string
	parts := strings.Split(command, " --")
	line := label + parts[0]
	for _, flag := range parts[1:] {
		if term.Width(line+" --"+flag+` \`) > v.Width {
			lines = append(lines, line+` \`)
			line = strings.Repeat(" ", len(label)+1)
		}
		line += " --" + flag
	}
	return append(lines, line)
}

// stepsPlain formats the suggested next steps for scripts: "todo" for a manual step, and "next" for a command. A
// command keeps its explanation only if it is not safe to run everywhere or unconditionally.
func stepsPlain(v term.View, s *api.Status, steps []situation.Step) (lines []string) {
	for _, st := range steps {
		command, text := stepText(v, s, st)
		switch {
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
	lateAfterMigration := late && situation.Migration(s) != ""

	for _, st := range sit.Next {
		if st.Command == nil {
			continue
		}
		if lateAfterMigration || slices.Contains(st.Command, "put-back") {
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

// watchSteps formats the next steps that the live progress display suggests to the operator.
func watchSteps(v term.View, s api.Status, sit situation.Situation) []string {
	s.ObservedAt = v.Now // NeedsIntervention measures how long a wait has lasted up to this time

	manual := requiredManualStep(&s, sit)
	rescue := rescueSteps(&s, sit) // the recovery commands for a member that hangs

	// The display treats a line of the full width as truncated, so wrap one column earlier.
	narrow := v
	narrow.Width = max(v.Width-1, 0)

	var steps []situation.Step
	switch {
	case v.Brief && anyCut(v, StepLines(narrow, &s, rescue)):
		// The operator could not paste a truncated recovery command. The status command prints it in full.
		steps = slices.Concat(manual, []situation.Step{{Text: "run status for the next steps"}})
	case !v.Brief && anyCut(v, rescueLines(v, &s)):
		// A recovery command would be truncated here too, but the reporter has printed it in full above the display.
		steps = slices.Concat(manual, []situation.Step{{Text: "see the command above"}})
	case situation.Held(&s):
		// Canary analysis has paused the upgrade, so the operator gets all options.
		steps = sit.Next
	default:
		steps = slices.Concat(manual, rescue)
	}
	return StepLines(narrow, &s, steps)
}

// requiredManualStep returns the first of the next steps, if the operator has to act and that step is manual, which
// means that it has no command. Otherwise it returns nil.
func requiredManualStep(s *api.Status, sit situation.Situation) []situation.Step {
	if situation.NeedsIntervention(s) && len(sit.Next) > 0 && sit.Next[0].Command == nil {
		return sit.Next[:1]
	}
	return nil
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
