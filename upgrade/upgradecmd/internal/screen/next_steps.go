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
	if situation.FromJournal(s) { // the command is for this machine
		return command, text
	}
	return command, "on " + term.Clean(st.Member) + ": " + text
}

const (
	stepIndent      = "       "
	stepCommentMark = "  # "
)

// StepLines formats the suggested next steps, with each command's purpose as a shell comment.
func StepLines(v term.View, s *api.Status, steps []situation.Step) []string {
	return slices.Concat(stepBlocks(v, s, steps)...)
}

// stepBlocks returns the lines of each step.
func stepBlocks(v term.View, s *api.Status, steps []situation.Step) (blocks [][]string) {
	column := stepCommentColumn(v, s, steps)
	for i, step := range steps {
		label := stepLabel(s, steps, i, stepIndent)
		command, text := stepText(v, s, step)

		var lines []string
		switch {
		case command == "": // a manual step
			lines = term.Wrap(label, stepIndent, text, v.Width)
		case stepFitsLine(v, max(column, len(command)), text):
			lines = []string{label + term.Pad(command, column) + stepCommentMark + text}
		case stepFitsLine(v, len(command), text): // there is no space to align the comment
			lines = []string{label + command + stepCommentMark + text}
		default: // the comment goes below the command
			const prefix = stepIndent + stepCommentMark
			lines = append(commandLines(v, label, command), term.Wrap(prefix, prefix, text, v.Width)...)
		}
		blocks = append(blocks, lines)
	}
	return blocks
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
	if commandAfterManualStep && steps[i-1].Optional {
		return "Later: "
	}
	if commandAfterManualStep && !situation.Working(s) && !situation.FromJournal(s) {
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

// HeldUpLines returns a warning if a cancellation has to wait for a member that has not returned from its restart.
func HeldUpLines(v term.View, s *api.Status) []string {
	sit := situation.In(s)
	isRemote := func(step situation.Step) bool { return !slices.Contains(step.Command, "put-back") }
	local := slices.DeleteFunc(slices.Clone(sit.Next), isRemote)
	if len(local) == 0 {
		return nil
	}

	v.Now = s.ObservedAt
	return slices.Concat(FindingLines(v, sit),
		[]string{"Cancelling waits for a member that is restarting; put-back does not."}, StepLines(v, s, local))
}
