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

// subjectOf returns the ID of the member that c concerns, or "--" for a check of the archive or the whole cluster.
func subjectOf(c api.Check) string {
	return cmp.Or(term.Clean(c.Member), "--")
}

// blocks reports whether c has failed and prevents the upgrade.
func blocks(c api.Check) bool { return c.Result == api.Fail && c.Severity == api.Blocker }

// A tally counts the pre-upgrade checks that passed, that only warn, and that block the upgrade.
type tally struct{ pass, warn, fail int }

// plus returns t with c counted, unless c was not run.
func (t tally) plus(c api.Check) tally {
	switch {
	case c.Result == api.NotRun:
	case c.Result == api.Pass:
		t.pass++
	case blocks(c):
		t.fail++
	default:
		t.warn++
	}
	return t
}

// tallyOf counts all of checks.
func tallyOf(checks []api.Check) tally {
	var total tally
	for _, c := range checks {
		total = total.plus(c)
	}
	return total
}

// talliesByMember counts the checks of each member.
func talliesByMember(checks []api.Check) map[string]tally {
	tallies := map[string]tally{}
	for _, c := range checks {
		tallies[c.Member] = tallies[c.Member].plus(c)
	}
	return tallies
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

// A finding is the first of some like checks, and the members of them all.
type finding struct {
	api.Check
	on []string
}

// groupChecks groups the checks for which key has the same result, in order of first appearance.
func groupChecks(checks []api.Check, key func(api.Check) api.Check) (groups []finding) {
	indexOf := map[api.Check]int{}
	for _, c := range checks {
		i, seen := indexOf[key(c)]
		if !seen {
			i = len(groups)
			indexOf[key(c)] = i
			groups = append(groups, finding{Check: c})
		}
		groups[i].on = append(groups[i].on, subjectOf(c))
	}
	return groups
}

// findings groups checks by ID, result and severity, ignoring each member's details.
func findings(checks []api.Check) []finding {
	return groupChecks(checks, func(c api.Check) api.Check {
		return api.Check{ID: c.ID, Result: c.Result, Severity: c.Severity}
	})
}

// mergeIdentical merges checks that differ only in member and time into one that lists all their members.
func mergeIdentical(checks []api.Check) (merged []api.Check) {
	withoutMember := func(c api.Check) api.Check {
		c = withMembers(c, "any")
		c.At = time.Time{}
		return c
	}
	for _, f := range groupChecks(checks, withoutMember) {
		merged = append(merged, withMembers(f.Check, strings.Join(f.on, " ")))
	}
	return merged
}

// withMembers returns c with members wherever it names its own member.
func withMembers(c api.Check, members string) api.Check {
	if c.Member == "" {
		return c
	}
	if c.Fix.Where == c.Member {
		c.Fix.Where = members
	}
	c.Member = members
	return c
}

// Problems returns the checks that failed or were skipped, with the blocking ones first.
func Problems(checks []api.Check) []api.Check {
	var blocking, rest []api.Check
	for _, c := range checks {
		switch {
		case c.Result == api.Pass, c.Result == api.NotRun:
		case blocks(c):
			blocking = append(blocking, c)
		default:
			rest = append(rest, c)
		}
	}
	return append(blocking, rest...)
}

// AgainLine suggests repeating the command in words after a fix. It suggests another release if this one can never
// pass, because its counter is too low or it has failed before.
func AgainLine(v term.View, checks []api.Check, words ...string) string {
	neverPasses := slices.ContainsFunc(checks, func(c api.Check) bool {
		return c.Result == api.Fail && (c.ID == api.CheckCounter || c.ID == api.CheckFailedBefore)
	})
	if !neverPasses {
		return "Then try again:  " + v.Hint(words...)
	}
	if command := words[0]; command == "check" || command == "plan" {
		return "With another release:  " + v.Hint(command, "FILE")
	}
	return "With another release:  " + v.Hint("FILE")
}

// ProblemLines formats failed checks, starting with a blank line.
func ProblemLines(v term.View, checks []api.Check) []string {
	if v.Brief && len(checks) > 0 {
		return append([]string{""}, briefProblems(v, checks)...)
	}
	var lines []string
	for _, c := range mergeIdentical(checks) {
		lines = append(lines, "")
		lines = append(lines, CheckLines(v, c)...)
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
			label = "Note on " + subjectOf(f.Check) + ": "
		}
		text := term.Clean(strings.TrimSpace(f.Title + " " + f.Fix.Text))
		lines = append(lines, "")
		lines = append(lines, term.Wrap("", "  ", label+text, v.Width)...)
	}
	return lines
}

// checkVerdict returns the symbol and the consequence to display for a check that did not pass.
func checkVerdict(v term.View, c api.Check) (sign, verdict string) {
	switch {
	case c.Result == api.NotRun:
		return v.Yellow("?"), "could not be checked"
	case c.Result == api.Skipped && c.Severity == api.Warning:
		return v.Yellow("!"), "would be a warning; skipped at your request"
	case c.Result == api.Skipped:
		return v.Yellow("!"), "would block; skipped at your request"
	case c.ID == api.CheckRestartAllowed, c.ID == api.CheckInstalledFile:
		return v.Failed(), "blocks the restart"
	case c.Severity == api.Blocker:
		return v.Failed(), "blocks the upgrade"
	}
	return v.Yellow("!"), "does not block"
}

// CheckLines formats one check that did not pass, with its finding, explanation and fix.
func CheckLines(v term.View, c api.Check) []string {
	const indent = "      "
	sign, verdict := checkVerdict(v, c)
	lines := []string{sign + " " + subjectOf(c) + "  " + term.Clean(c.ID) + "  " + verdict}
	lines = append(lines, term.Wrap(indent, indent, term.Clean(c.Title), v.Width)...)

	addDetail := func(label, text string) {
		if text != "" {
			lines = append(lines, term.Wrap(indent+term.Pad(label, 6), indent+indent, term.Clean(text), v.Width)...)
		}
	}
	addDetail("seen", c.Seen)
	addDetail("why", c.Why)

	where := ""
	if c.Fix.Where != "" {
		where = "on " + c.Fix.Where + ":  "
	}
	if c.Fix.Command != "" {
		// The command is not wrapped, so that it can be pasted.
		lines = append(lines, indent+"fix   "+term.Clean(where+c.Fix.Command))
		addDetail("", c.Fix.Text)
	} else {
		addDetail("fix", strings.TrimSpace(where+c.Fix.Text))
	}

	if c.ID == api.CheckCounter && c.Result == api.Fail {
		addDetail("or", "to downgrade, pack the old version again with a higher --counter")
	}
	if blocks(c) && c.Skippable {
		addDetail("or", "skip it: --skip-check "+c.ID)
	}
	return lines
}
