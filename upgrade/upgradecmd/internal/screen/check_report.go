package screen

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// CheckText returns the terminal output of the check command. If all is set, it also lists passed checks.
func CheckText(v term.View, r api.CheckReport, file string, all bool) []string {
	lines := archiveLines(v, r.Archive)
	for _, c := range r.Checks {
		if r.Installed && c.ID == situation.CheckUpgradesEnabled { // says why no upgrade is checked
			lines = append(lines, term.Wrap("", "  ", term.Clean(c.Title), v.Width)...)
		}
	}
	if len(lines) > 0 {
		lines = append(lines, "")
	}

	switch {
	case len(r.Members) == 1 && len(r.Excluded) == 0:
		lines = append(lines, checkedServerLine(r))
	case v.Brief:
		lines = append(lines, checkedLines(v, r)...)
	default:
		lines = append(lines, checkedTable(v, r)...)
	}

	if len(r.Excluded) > 0 {
		lines = append(lines, "Excluded: "+Abridged(Cleaned(r.Excluded)))
	}

	// The check of serving members says how many of them serve, so it is shown even if it has passed.
	for _, c := range r.Checks {
		if c.ID == api.CheckServing && c.Result == api.Pass {
			lines = append(lines, term.Wrap("", "  ", ServerText(v, c.Title+" "+c.Seen), v.Width)...)
		}
	}

	lines = append(lines, ProblemLines(v, Problems(r.Checks))...)
	lines = append(lines, noteLines(v, r)...)
	if all {
		lines = append(lines, "")
		lines = append(lines, passedLines(v, r.Checks)...)
	}

	lines = append(lines, "")
	return append(lines, checkConclusion(v, r, file)...)
}

// checkedServerLine describes a standalone server, and counts the results of its checks.
func checkedServerLine(r api.CheckReport) string {
	total := tallyOf(r.Checks)
	return fmt.Sprintf("Server    %s %s  %s   %d pass  %d warn  %d fail",
		term.Clean(r.Product), term.Clean(r.Members[0].Version), term.Clean(r.Platform.String()),
		total.pass, total.warn, total.fail)
}

// checkedTable counts the results of each member's checks, and explains why some members were not asked.
func checkedTable(v term.View, r api.CheckReport) []string {
	tallies := talliesByMember(r.Checks)
	asked := selfChecked(r.Checks)

	table := term.Table{Min: []int{6, 6, 7}}
	table.Add("MEMBER", "ROLE", "VERSION", "PASS", "WARN", "FAIL")
	for _, m := range r.Members {
		row := []string{term.Clean(m.ID), term.Clean(m.Role), VersionText(m.Version)}
		results := tallies[m.ID]

		// A member has results to show if it has run its own checks, or if another member has found a problem with it.
		if asked[m.ID] || results.warn > 0 || results.fail > 0 {
			row = append(row, fmt.Sprint(results.pass), fmt.Sprint(results.warn), fmt.Sprint(results.fail))
		} else {
			row = append(row, "-", "-", "-")
		}
		table.Add(row...)
	}

	lines := table.Lines()
	for _, c := range r.Checks {
		if c.ID == api.CheckOwn && c.Result == api.NotRun && c.Seen != "" {
			lines = append(lines, term.Wrap("", "  ", "Not asked: "+term.Clean(c.Seen)+".", v.Width)...)
		}
	}
	return lines
}

// passedLines lists those of checks that have passed.
func passedLines(v term.View, checks []api.Check) (lines []string) {
	for _, c := range checks {
		if c.Result == api.Pass {
			head := v.OK() + " " + subjectOf(c) + "  " + term.Clean(c.ID) + "  "
			lines = append(lines, term.Wrap(head, "      ", term.Clean(c.Title), v.Width)...)
		}
	}
	return lines
}

// checkConclusion says whether the upgrade can start, and suggests the next command. file is the archive argument, or
// "".
func checkConclusion(v term.View, r api.CheckReport, file string) []string {
	if !r.Ready {
		again := []string{"check"}
		if file != "" {
			again = append(again, file)
		}
		return append(NotReadyLines(v, r.Checks), AgainLine(v, r.Checks, again...))
	}

	if r.Installed {
		return restartConclusion(v, r)
	}

	ready := "Ready."
	if unchecked := notAsked(r); len(unchecked) > 0 { // these members have not run their own checks yet
		ready = unchecked.text(r)
	}
	lines := term.Wrap("", "  ", ready+" Nothing was changed.", v.Width)

	switch {
	case file != "":
		lines = append(lines, "Run it:  "+v.Hint(file))
	case r.Archive != nil: // no file was given, so the server already has the archive that it checked
		lines = append(lines, "Run it:  "+v.Hint("start"))
	}
	return lines
}

// restartConclusion closes a report that allows a restart into the installed files. It says what each member would do.
func restartConclusion(v term.View, r api.CheckReport) (lines []string) {
	files := slices.DeleteFunc(slices.Clone(r.Checks), func(c api.Check) bool {
		return c.ID != api.CheckInstalledFile
	})
	for _, c := range mergeIdentical(files) {
		text := term.Clean(c.Title)
		if len(r.Members) > 1 {
			text = Abridged(strings.Fields(term.Clean(c.Member))) + ": " + text
		}
		lines = append(lines, term.Wrap("", "  ", text, v.Width)...)
	}

	ready := "Ready."
	if later := notAsked(r); len(later) > 0 {
		when := Verb(later, " checks its file in its turn.", " check their files in their turns.")
		ready += " " + Abridged(later) + when
	}
	lines = append(lines, term.Wrap("", "  ", ready+" Nothing was changed.", v.Width)...)
	return append(lines, "To start an installed package:  "+v.Hint("restart", "--installed"))
}

// unasked are members whose machines have not been checked: each runs its own checks when the
// upgrade is started.
type unasked []string

// text returns the closing sentences of a successful check: which members of r are ready, and that those in ids will
// run their checks only when the upgrade starts.
func (ids unasked) text(r api.CheckReport) string {
	if len(r.Members) > situation.MaxListed {
		return fmt.Sprintf("%d are ready. %s%s when the upgrade starts.", len(r.Members)-len(ids), Abridged(ids),
			Verb(ids, " runs its checks", " run their checks"))
	}
	var ready []string
	for _, m := range r.Members {
		if id := term.Clean(m.ID); !slices.Contains(ids, id) {
			ready = append(ready, id)
		}
	}
	text := AndList(ids) + Verb(ids, " runs its checks", " run their checks") + " when the upgrade starts."
	if len(ready) > 0 {
		text = AndList(ready) + Verb(ready, " is ready. ", " are ready. ") + text
	}
	return text
}

// notAsked returns the cluster members that have not run their own checks for the report r.
func notAsked(r api.CheckReport) (ids unasked) {
	asked := selfChecked(r.Checks)
	for _, m := range r.Members {
		if len(r.Members) > 1 && !asked[m.ID] {
			ids = append(ids, term.Clean(m.ID))
		}
	}
	return ids
}

// ReadyText summarizes a report whose checks allow the upgrade, and lists its warnings.
func ReadyText(r api.CheckReport) (text string, warnings []string) {
	warnings = problemLabels(r.Checks)
	checkedAtStart := notAsked(r) // members that have not run their own checks yet
	if len(r.Members) > situation.MaxListed {
		return briefReadyText(r, checkedAtStart), warnings
	}

	var ready []string
	for _, m := range r.Members {
		if id := term.Clean(m.ID); !slices.Contains(checkedAtStart, id) {
			ready = append(ready, id)
		}
	}

	text = strings.Join(ready, " ") + " ready"
	if len(checkedAtStart) > 0 {
		text += ", " + strings.Join(checkedAtStart, " ") + " checked at start"
	}
	if len(warnings) > 0 {
		text += ", " + humanize.Count(len(warnings), "warning", "warnings") + " (" + strings.Join(warnings, ", ") + ")"
	}
	return text, warnings
}

// problemLabels returns "MEMBER: CHECK" for each problem among checks, or only "CHECK" if it concerns no member.
func problemLabels(checks []api.Check) (labels []string) {
	for _, c := range Problems(checks) {
		prefix := strings.TrimPrefix(subjectOf(c)+": ", "--: ") // subjectOf returns "--" for no member
		labels = append(labels, prefix+term.Clean(c.ID))
	}
	return labels
}

// NotReadyLines returns the closing summary for checks that block an upgrade.
func NotReadyLines(v term.View, checks []api.Check) []string {
	text := NotReadyText(checks, v.Brief) + " Nothing was changed."
	if v.Brief {
		return term.Wrap("", "  ", text, v.Width)
	}
	return []string{text}
}

// NotReadyText returns a sentence with the number of blocking checks, and the members on which they fail.
func NotReadyText(checks []api.Check, brief bool) string {
	blocking := 0
	var members []string
	seen := map[string]bool{}
	for _, c := range checks {
		if !blocks(c) {
			continue
		}
		blocking++
		if c.Member != "" && !seen[c.Member] {
			seen[c.Member] = true
			members = append(members, term.Clean(c.Member))
		}
	}

	text := fmt.Sprintf("Not ready: %d checks fail", blocking)
	if blocking == 1 {
		text = "Not ready: 1 check fails"
	}

	switch {
	case len(members) == 0:
		return text + "."
	case brief || len(members) > situation.MaxListed:
		return text + ", on " + Abridged(members) + "."
	}
	return text + ", on " + strings.Join(members, " ") + "."
}

// CheckPlain returns the output of the check command for scripts, with one line per check.
func CheckPlain(v term.View, r api.CheckReport) []string {
	checks := r.Checks
	var omitted []string
	if v.Brief {
		checks, omitted = briefChecks(v, checks)
	}

	var table term.Table
	for _, c := range checks {
		result := string(c.Result)
		if c.Result == api.Fail && c.Severity == api.Warning {
			result = "warn"
		}
		table.Add(subjectOf(c), term.Clean(result), term.Clean(c.ID), checkDetailPlain(c))
	}

	return slices.Concat(table.Lines(), omitted, []string{checkResultPlain(v, r)})
}

// checkDetailPlain describes for scripts what the check c has found, and how to fix it.
func checkDetailPlain(c api.Check) string {
	text := term.Clean(c.Title)
	if c.Seen != "" && c.Result != api.Pass {
		if c.Result == api.NotRun {
			text = term.Clean(c.Seen)
		} else {
			// The title stays, because it has the finding and, for a cluster check, the members.
			text += "  seen=" + term.Quote(c.Seen)
		}
	}

	if c.Result == api.Fail {
		text += "  fix=" + term.Quote(cmp.Or(c.Fix.Command, c.Fix.Text))
	} else if isNote(c) && c.Fix.Text != "" {
		text += "  note=" + term.Quote(c.Fix.Text)
	}
	return text
}

// checkResultPlain returns the last line of the check command's output for scripts.
func checkResultPlain(v term.View, r api.CheckReport) string {
	verdict := "ready"
	if !r.Ready {
		verdict = "not ready"
	}
	total := tallyOf(r.Checks)
	line := fmt.Sprintf("result: %s, %d fail, %d warn", verdict, total.fail, total.warn)

	later := notAsked(r)
	switch {
	case len(later) == 0:
		return line
	case v.Brief:
		return line + "; not asked: " + Abridged(later)
	}
	return line + "; not asked: " + strings.Join(later, " ")
}
