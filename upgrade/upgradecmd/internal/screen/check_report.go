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
func CheckText(v term.View, r api.CheckReport, next Commands, all bool) []string {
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
	return append(lines, checkConclusion(v, r, next)...)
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

// Commands are the command lines, as words, that a check or a plan suggests.
type Commands struct {
	Again []string // repeats it
	Run   []string // carries out the upgrade; nil if it is about no archive
}

// conclusion closes a check or a plan. ready says that the upgrade can start, or is "" if checks block it.
func conclusion(v term.View, ready string, checks []api.Check, next Commands) []string {
	if ready == "" {
		return append(NotReadyLines(v, checks), AgainLine(v, checks, next.Again...))
	}

	lines := term.Wrap("", "  ", ready+" Nothing was changed.", v.Width)
	if next.Run == nil {
		return lines
	}
	return append(lines, "Run it:  "+v.Hint(next.Run...))
}

// checkConclusion says whether the upgrade, or the restart into the installed files, can start.
func checkConclusion(v term.View, r api.CheckReport, next Commands) []string {
	if !r.Ready {
		return conclusion(v, "", r.Checks, next)
	}

	ready := "Ready."
	if len(notAsked(r)) > 0 {
		ready = readyMembers(r) + "."
	}
	if !r.Installed {
		return conclusion(v, ready, nil, next)
	}
	restart := "To start an installed package:  " + v.Hint("restart", "--installed")
	return slices.Concat(installedFileLines(v, r), conclusion(v, ready, nil, Commands{}), []string{restart})
}

// installedFileLines says what each member would do in a restart into the installed files.
func installedFileLines(v term.View, r api.CheckReport) (lines []string) {
	files := slices.DeleteFunc(slices.Clone(r.Checks), func(c api.Check) bool {
		return c.ID != api.CheckInstalledFile
	})
	for _, c := range mergeIdentical(files) {
		text := term.Clean(c.Title)
		if len(r.Members) > 1 {
			text = Abridged(strings.Fields(c.Member)) + ": " + text
		}
		lines = append(lines, term.Wrap("", "  ", text, v.Width)...)
	}
	return lines
}

// notAsked returns the cluster members that have not run their own checks for the report r.
func notAsked(r api.CheckReport) (ids []string) {
	asked := selfChecked(r.Checks)
	for _, m := range r.Members {
		if len(r.Members) > 1 && !asked[m.ID] {
			ids = append(ids, term.Clean(m.ID))
		}
	}
	return ids
}

// readyMembers says which members of r are ready, and which run their checks only when the upgrade starts. It counts
// those of a large cluster.
func readyMembers(r api.CheckReport) string {
	later := notAsked(r)
	ready := humanize.Count(len(r.Members)-len(later), "member", "members")
	unchecked := fmt.Sprint(len(later))
	if len(r.Members) <= situation.MaxListed {
		var ids []string
		for _, m := range r.Members {
			if id := term.Clean(m.ID); !slices.Contains(later, id) {
				ids = append(ids, id)
			}
		}
		ready = strings.Join(ids, " ")
		unchecked = strings.Join(later, " ")
	}

	if len(later) == 0 {
		return ready + " ready"
	}
	return ready + " ready, " + unchecked + " checked at start"
}

// ReadyText summarizes a report whose checks allow the upgrade, and lists its warnings as "MEMBER: CHECK".
func ReadyText(r api.CheckReport) (text string, warnings []string) {
	problems := Problems(r.Checks)
	if len(problems) == 0 {
		return readyMembers(r), nil
	}

	for _, c := range problems {
		warnings = append(warnings, strings.TrimPrefix(term.Clean(c.Member+": "+c.ID), ": "))
	}
	listed := strings.Join(warnings, ", ")
	if len(r.Members) > situation.MaxListed {
		listed = andMore(findingParts(problems), maxParts, ", ")
	}
	return readyMembers(r) + ", " + humanize.Count(len(warnings), "warning", "warnings") + " (" + listed + ")", warnings
}

// NotReadyLines returns the closing summary for checks that block an upgrade.
func NotReadyLines(v term.View, checks []api.Check) []string {
	return term.Wrap("", "  ", NotReadyText(checks)+" Nothing was changed.", v.Width)
}

// NotReadyText returns a sentence with the number of blocking checks, and the members on which they fail.
func NotReadyText(checks []api.Check) string {
	blocking := slices.DeleteFunc(slices.Clone(checks), func(c api.Check) bool { return !blocks(c) })
	text := "Not ready: " + humanize.Count(len(blocking), "check fails", "checks fail")

	var members []string
	for _, f := range groupChecks(blocking, func(c api.Check) api.Check { return api.Check{Member: c.Member} }) {
		if f.Member != "" {
			members = append(members, term.Clean(f.Member))
		}
	}
	if len(members) == 0 {
		return text + "."
	}
	return text + ", on " + Abridged(members) + "."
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
