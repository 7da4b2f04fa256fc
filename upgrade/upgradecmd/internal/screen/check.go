package screen

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/filekind"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// archiveLines describes a release archive: its version, size, counter, signers and expiry.
func archiveLines(v term.View, r *archive.Release) []string {
	if r == nil {
		return nil
	}
	head := "Archive   " + ReleaseText(*r)
	if r.Size > 0 {
		head += "  " + term.SizeText(r.Size)
	}
	if r.Manifest.Counter > 0 {
		head += fmt.Sprintf("  counter %d", r.Manifest.Counter)
	}
	signed := SignedText(r.SignedBy, r.Unsigned)
	if r.Unsigned {
		signed = v.Yellow(signed)
	}
	return []string{head, "          " + signed + ", " + ValidText(r.Manifest)}
}

// ReleaseText returns the product, version and platforms of r.
func ReleaseText(r archive.Release) string {
	version := cmp.Or(term.Clean(r.Manifest.Version), "without manifest.json")
	return strings.TrimSpace(term.Clean(r.Manifest.Product)+" "+version) + "  " + PlatformsText(r)
}

// PlatformsText lists the platforms for which r has binaries, such as "linux/amd64 linux/arm64".
func PlatformsText(r archive.Release) string {
	var names []string
	for _, f := range r.Files {
		names = append(names, f.Name)
	}
	return term.Clean(strings.Join(filekind.Of(names, []string{r.Manifest.Product}).Platforms, " "))
}

// ValidText describes when the archive with the manifest m expires.
func ValidText(m archive.Manifest) string {
	if m.Expires.IsZero() {
		return "no expiry date"
	}
	return "valid until " + ExpiryText(m.Expires)
}

// ExpiryText formats an expiry date, with the time of day if it is within 24 hours.
func ExpiryText(at time.Time) string {
	if time.Until(at).Abs() < 24*time.Hour {
		return at.UTC().Format("2006-01-02 15:04 UTC")
	}
	return at.UTC().Format(time.DateOnly)
}

// member returns the ID of the member that c concerns, or "--" for a check of the archive or the whole cluster.
func member(c api.Check) string {
	return cmp.Or(term.Clean(c.Member), "--")
}

// tally counts the pre-upgrade checks that passed, that only warn, and that block the upgrade. It ignores those that
// were not run.
func tally(checks []api.Check) (pass, warn, fail int) {
	for _, c := range checks {
		switch {
		case c.Result == api.NotRun:
		case c.Result == api.Pass:
			pass++
		case c.Result == api.Fail && c.Severity == api.Blocker:
			fail++
		default:
			warn++
		}
	}
	return pass, warn, fail
}

// talliesOf returns the numbers of passed, warning and failed checks for each member.
func talliesOf(checks []api.Check) map[string][3]int {
	by := map[string][3]int{}
	for i, c := range checks {
		n := by[c.Member]
		pass, warn, fail := tally(checks[i : i+1])
		by[c.Member] = [...]int{n[0] + pass, n[1] + warn, n[2] + fail}
	}
	return by
}

// remoteChecks lists the checks that one member performs about another.
var remoteChecks = [...]string{"server-ready", "journal", api.CheckCertificate, api.CheckOlder}

// selfChecked returns the set of members that have run checks on their own machines. It ignores remoteChecks, which one
// member performs about another. Output shows the other members as not asked, rather than ready.
func selfChecked(checks []api.Check) map[string]bool {
	ids := map[string]bool{}
	for _, c := range checks {
		if !slices.Contains(remoteChecks[:], c.ID) {
			ids[c.Member] = true
		}
	}
	return ids
}

// mergeIdentical merges checks that differ only in member and time into one that lists all their members.
func mergeIdentical(checks []api.Check) []api.Check {
	var list []api.Check
	var who, where [][]string
	at := map[api.Check]int{}
	for _, c := range checks {
		same := c
		same.Member = ""
		same.Fix.Where = ""
		same.At = time.Time{}
		i, seen := at[same]
		if !seen || c.Member == "" {
			i = len(list)
			at[same] = len(list)
			list = append(list, c)
			who = append(who, nil)
			where = append(where, nil)
		}
		if who[i] = append(who[i], c.Member); c.Fix.Where != "" {
			where[i] = append(where[i], c.Fix.Where)
		}
	}
	for i := range list {
		list[i].Member, list[i].Fix.Where = strings.Join(who[i], " "), strings.Join(where[i], " ")
	}
	return list
}

// Problems returns the checks that failed or were skipped, with the blocking ones first.
func Problems(checks []api.Check) []api.Check {
	var blocking, rest []api.Check
	for _, c := range checks {
		switch {
		case c.Result == api.Pass, c.Result == api.NotRun:
		case c.Result == api.Fail && c.Severity == api.Blocker:
			blocking = append(blocking, c)
		default:
			rest = append(rest, c)
		}
	}
	return append(blocking, rest...)
}

// needsOtherRelease reports whether a check has failed that this archive can never pass: its release counter is too
// low, or the release has failed before. The advice is then to use another release, rather than to try again.
func needsOtherRelease(checks []api.Check) bool {
	return slices.ContainsFunc(checks, func(c api.Check) bool {
		return c.Result == api.Fail && (c.ID == api.CheckCounter || c.ID == "failed-before")
	})
}

// AgainLine suggests repeating the command in words after a fix, or using another release if this one cannot pass.
func AgainLine(v term.View, checks []api.Check, words ...string) string {
	if needsOtherRelease(checks) {
		verb := []string{words[0], "FILE"}
		if words[0] != "check" && words[0] != "plan" {
			verb = verb[1:]
		}
		return "With another release:  " + v.Hint(verb...)
	}
	return "Then try again:  " + v.Hint(words...)
}

// ProblemLines formats failed checks, starting with a blank line.
func ProblemLines(v term.View, checks []api.Check) []string {
	if v.Brief && len(checks) > 0 {
		return append([]string{""}, briefProblems(v, checks)...)
	}
	var lines []string
	for _, c := range mergeIdentical(checks) {
		lines = append(append(lines, ""), CheckLines(v, c)...)
	}
	return lines
}

// isNote reports whether c is shown with its advice although it has passed.
func isNote(c api.Check) bool { return c.ID == "failed-start" && c.Result == api.Pass }

// noteLines formats the notes of r, each after a blank line. It shows like notes of several members only once.
func noteLines(v term.View, r api.CheckReport) (lines []string) {
	notes := slices.DeleteFunc(slices.Clone(r.Checks), func(c api.Check) bool { return !isNote(c) })
	for _, f := range findings(notes) {
		label := "Note: "
		if len(r.Members) > 1 {
			label = "Note on " + member(f.Check) + ": "
		}
		lines = append(lines, "")
		lines = append(lines, term.Wrap("", "  ", label+term.Clean(strings.TrimSpace(f.Title+" "+f.Fix.Text)), v.Width)...)
	}
	return lines
}

// checkVerdict returns the symbol and the consequence to display for a check that did not pass.
func checkVerdict(v term.View, c api.Check) (sign, verdict string) {
	sign = v.Yellow("!")
	verdict = "does not block"
	switch {
	case c.Result == api.NotRun:
		sign = v.Yellow("?")
		verdict = "could not be checked"
	case c.Result == api.Skipped && c.Severity == api.Warning:
		verdict = "would be a warning; skipped at your request"
	case c.Result == api.Skipped:
		verdict = "would block; skipped at your request"
	case c.Severity == api.Blocker:
		sign = v.Failed()
		verdict = "blocks the upgrade"
	}
	return sign, verdict
}

// CheckLines formats one check that did not pass, with its finding, explanation and fix.
func CheckLines(v term.View, c api.Check) []string {
	sign, verdict := checkVerdict(v, c)
	lines := []string{sign + " " + member(c) + "  " + term.Clean(c.ID) + "  " + verdict}
	lines = append(lines, term.Wrap("      ", "      ", term.Clean(c.Title), v.Width)...)
	say := func(word, text string) {
		if text != "" {
			lines = append(lines, term.Wrap("      "+term.Pad(word, 4)+"  ", "            ", term.Clean(text), v.Width)...)
		}
	}
	say("seen", c.Seen)
	say("why", c.Why)
	where := ""
	if c.Fix.Where != "" {
		where = "on " + c.Fix.Where + ":  "
	}
	if c.Fix.Command != "" {
		lines = append(lines, "      fix   "+term.Clean(where+c.Fix.Command)) // not wrapped, so that it can be pasted
		say("", c.Fix.Text)
	} else {
		say("fix", strings.TrimSpace(where+c.Fix.Text))
	}
	if c.ID == api.CheckCounter && c.Result == api.Fail {
		say("or", "to downgrade, pack the old version again with a higher --counter")
	}
	if c.Result == api.Fail && c.Severity == api.Blocker && c.Skippable {
		say("or", "skip it: --skip-check "+c.ID)
	}
	return lines
}
