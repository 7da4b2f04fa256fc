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
	if len(lines) > 0 {
		lines = append(lines, "")
	}
	if len(r.Members) == 1 {
		m := r.Members[0]
		pass, warn, fail := tally(r.Checks)
		lines = append(lines, fmt.Sprintf("Server    %s %s  %s   %d pass  %d warn  %d fail",
			term.Clean(r.Product), term.Clean(m.Version), term.Clean(r.Platform.String()), pass, warn, fail))
	} else if v.Brief {
		lines = append(lines, checkedLines(v, r)...)
	} else {
		by := talliesOf(r.Checks)
		asked := selfChecked(r.Checks)
		t := term.Table{Min: []int{6, 6, 7}, Right: map[int]bool{3: true, 4: true, 5: true}}
		t.Add("MEMBER", "ROLE", "VERSION", "PASS", "WARN", "FAIL")
		for _, m := range r.Members {
			cells := []string{"-", "-", "-"}
			if n := by[m.ID]; asked[m.ID] || n[1]+n[2] > 0 {
				for i := range n {
					cells[i] = fmt.Sprint(n[i])
				}
			}
			t.Add(append([]string{term.Clean(m.ID), term.Clean(m.Role), VersionText(m.Version)}, cells...)...)
		}
		lines = append(lines, t.Lines()...)
		for _, c := range r.Checks {
			if c.ID == api.CheckOwn && c.Result == api.NotRun && c.Seen != "" {
				lines = append(lines, term.Wrap("", "  ", "Not asked: "+term.Clean(c.Seen)+".", v.Width)...)
			}
		}
	}
	for _, c := range r.Checks {
		if c.ID == api.CheckServing && c.Result == api.Pass {
			lines = append(lines, term.Wrap("", "  ", ServerText(v, c.Title+" "+c.Seen), v.Width)...)
		}
	}
	lines = append(lines, ProblemLines(v, Problems(r.Checks))...)
	lines = append(lines, noteLines(v, r)...)
	if all {
		lines = append(lines, "")
		for _, c := range r.Checks {
			if c.Result == api.Pass {
				lines = append(lines, term.Wrap(v.OK()+" "+member(c)+"  "+term.Clean(c.ID)+"  ", "      ", term.Clean(c.Title), v.Width)...)
			}
		}
	}
	lines = append(lines, "")
	again := []string{"check"}
	if file != "" {
		again = append(again, file)
	}
	if !r.Ready {
		return append(append(lines, NotReadyLines(v, r.Checks)...), AgainLine(v, r.Checks, again...))
	}
	ready := "Ready."
	if later := notAsked(r); len(later) > 0 {
		ready = later.text(r)
	}
	lines = append(lines, term.Wrap("", "  ", ready+" Nothing was changed.", v.Width)...)
	switch {
	case file != "":
		lines = append(lines, "Run it:  "+v.Hint(file))
	case r.Archive != nil:
		lines = append(lines, "Run it:  "+v.Hint("start"))
	}
	return lines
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
func ReadyText(r api.CheckReport) (text string, warned []string) {
	later := notAsked(r)
	for _, c := range Problems(r.Checks) {
		warned = append(warned, strings.TrimPrefix(member(c)+": ", "--: ")+term.Clean(c.ID))
	}
	if len(r.Members) > situation.MaxListed {
		return briefReadyText(r, later), warned
	}
	var ids []string
	for _, m := range r.Members {
		if id := term.Clean(m.ID); !slices.Contains(later, id) {
			ids = append(ids, id)
		}
	}
	text = strings.Join(ids, " ") + " ready"
	if len(later) > 0 {
		text += ", " + strings.Join(later, " ") + " checked at start"
	}
	if len(warned) > 0 {
		text += ", " + humanize.Count(len(warned), "warning", "warnings") + " (" + strings.Join(warned, ", ") + ")"
	}
	return text, warned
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
	n := 0
	on := []string(nil)
	seen := map[string]bool{}
	for _, c := range Problems(checks) {
		if c.Result != api.Fail || c.Severity != api.Blocker {
			continue
		}
		n++
		if c.Member != "" && !seen[c.Member] {
			seen[c.Member] = true
			on = append(on, term.Clean(c.Member))
		}
	}
	text := fmt.Sprintf("Not ready: %d checks fail", n)
	if n == 1 {
		text = "Not ready: 1 check fails"
	}
	if len(on) > situation.MaxListed || brief && len(on) > 0 {
		text += ", on " + Abridged(on)
	} else if len(on) > 0 {
		text += ", on " + strings.Join(on, " ")
	}
	return text + "."
}

// CheckPlain returns the output of the check command for scripts, with one line per check.
func CheckPlain(v term.View, r api.CheckReport) []string {
	t := term.Table{}
	checks := r.Checks
	more := []string(nil)
	if v.Brief {
		checks, more = briefChecks(v, checks)
	}
	for _, c := range checks {
		word := string(c.Result)
		if c.Result == api.Fail && c.Severity == api.Warning {
			word = "warn"
		}
		text := term.Clean(c.Title)
		switch {
		case c.Seen == "" || c.Result == api.Pass:
		case c.Result == api.NotRun:
			text = term.Clean(c.Seen)
		default: // the title has the finding and, for a cluster check, the members
			text += "  seen=" + term.Quote(c.Seen)
		}
		if c.Result == api.Fail {
			text += "  fix=" + term.Quote(cmp.Or(c.Fix.Command, c.Fix.Text))
		} else if isNote(c) && c.Fix.Text != "" {
			text += "  note=" + term.Quote(c.Fix.Text)
		}
		t.Add(member(c), term.Clean(word), term.Clean(c.ID), text)
	}
	_, warn, fail := tally(r.Checks)
	word := "ready"
	if !r.Ready {
		word = "not ready"
	}
	result := fmt.Sprintf("result: %s, %d fail, %d warn", word, fail, warn)
	if later := notAsked(r); len(later) > 0 && v.Brief {
		result += "; not asked: " + Abridged(later)
	} else if len(later) > 0 {
		result += "; not asked: " + strings.Join(later, " ")
	}
	return slices.Concat(t.Lines(), more, []string{result})
}
