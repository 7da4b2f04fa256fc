package screen

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// maxFindings is how many findings a brief screen names.
const maxFindings = 4

// findingParts returns a phrase such as "journal on 3 members" for each group of like checks.
func findingParts(checks []api.Check) (parts []string) {
	for _, f := range findings(checks) {
		part := term.Clean(f.ID)
		if f.Member != "" {
			part += " on " + humanize.Count(len(f.on), "member", "members")
		}
		parts = append(parts, part)
	}
	return parts
}

// briefProblems formats the failed checks of a large cluster: the first in full if it blocks, and the others on one
// line each.
func briefProblems(v term.View, checks []api.Check) (lines []string) {
	all := findings(checks)
	for i, f := range all[:min(len(all), maxFindings)] {
		check := f.Check
		sign, verdict := checkVerdict(v, check)
		head := sign + " " + Abridged(f.on) + "  " + term.Clean(check.ID) + "  "

		inFull := i == 0 && blocks(check)
		if !inFull {
			lines = append(lines, term.Cut(head+term.Clean(check.Title), v.Width))
			continue
		}

		// CheckLines starts with a heading. Drop it in favor of head, which covers all members with this finding.
		details := CheckLines(v, abridgeCheck(v, check))[1:]
		lines = append(lines, term.Cut(head+verdict, v.Width))
		lines = append(lines, details...)
	}

	if more := len(all) - maxFindings; more > 0 {
		lines = append(lines, "  ... and "+humanize.Count(more, "more check", "more checks")+"; see check --all")
	}
	return lines
}

// abridgeCheck returns c with shortened texts, and without its explanation.
func abridgeCheck(v term.View, c api.Check) api.Check {
	c.Title = ServerText(v, c.Title)
	c.Seen = ServerText(v, c.Seen)
	c.Fix.Text = ServerText(v, c.Fix.Text)
	c.Fix.Where = shortID(term.Clean(c.Fix.Where))
	c.Why = ""
	return c
}

// checkedLines returns two lines that count the members of a large report by result and by version.
func checkedLines(v term.View, r api.CheckReport) []string {
	tallies := talliesByMember(r.Checks)
	asked := selfChecked(r.Checks)

	results := counts{}
	versions := counts{}
	for _, m := range r.Members {
		versions[VersionText(m.Version)]++
		switch {
		case tallies[m.ID].fail > 0:
			results["not ready"]++
		case !asked[m.ID]:
			results["not asked"]++
		case tallies[m.ID].warn > 0:
			results["ready with warnings"]++
		default:
			results["ready"]++
		}
	}

	return []string{
		"Members   " + strings.Join(results.parts("%d %s"), ", "),
		"Versions  " + oneLine(v, versions.parts("%d on %s")),
	}
}

// briefChecks abridges the check results of a large cluster for scripts. It returns one example for each of the first
// few distinct problems, and a line that counts the omitted results.
func briefChecks(v term.View, checks []api.Check) (shown []api.Check, more []string) {
	all := findings(Problems(checks))
	for _, f := range all[:min(len(all), plainRows)] {
		f.Title = ServerText(v, f.Title)
		f.Seen = ServerText(v, f.Seen)
		if len(f.on) > 1 {
			f.Title += fmt.Sprintf("  also_on=%d", len(f.on)-1)
		}
		shown = append(shown, f.Check)
	}
	return shown, []string{fmt.Sprintf("more=%d  # --all lists them", len(checks)-len(shown))}
}

// briefSteps formats the upgrade plan of a large cluster as a short table. Members share a row if they have the same
// version change and the same reason for their place in the order.
func briefSteps(v term.View, p *api.PlanReport) []string {
	groups, hidden := withoutMiddleGroups(groupSteps(p.Steps))

	var table term.Table
	table.Add("MEMBERS", "NOW", "THEN", "BECAUSE")
	for _, group := range groups {
		name := fmt.Sprintf("%d x", len(group.members))
		if len(group.members) == 1 {
			name = shortID(group.members[0])
		}
		table.Add(name, shortID(group.from), shortID(group.to), group.because)
	}

	lines := table.Lines()
	if hidden > 0 {
		lines = slices.Insert(lines, len(lines)-1, fmt.Sprintf("... and %d more; see --all", hidden))
	}
	for i := range lines {
		lines[i] = term.Cut(lines[i], v.Width)
	}
	return lines
}

// withoutMiddleGroups shortens a long list of groups to its first few and its last, which is the leader's. hidden is
// the number of members in the groups that it has removed.
func withoutMiddleGroups(groups []stepGroup) (kept []stepGroup, hidden int) {
	const firstRows = 3
	if len(groups) <= firstRows+2 { // hiding a single row would save no line
		return groups, 0
	}

	last := len(groups) - 1
	for _, group := range groups[firstRows:last] {
		hidden += len(group.members)
	}
	return slices.Delete(groups, firstRows, last), hidden
}

// A stepKind is a version change, and the reason for its place in the order.
type stepKind struct{ from, to, because string }

// A stepGroup holds the members of a plan whose steps are of one kind.
type stepGroup struct {
	stepKind
	members []string
}

// groupSteps groups the steps of a plan by kind, in order of first appearance.
func groupSteps(steps []api.PlanStep) []stepGroup {
	var groups []stepGroup
	indexOf := map[stepKind]int{}
	for _, step := range steps {
		kind := stepKind{from: VersionText(step.From), to: VersionText(step.To), because: term.Clean(step.Because)}
		i, seen := indexOf[kind]
		if !seen {
			i = len(groups)
			indexOf[kind] = i
			groups = append(groups, stepGroup{stepKind: kind})
		}
		groups[i].members = append(groups[i].members, term.Clean(step.Member))
	}
	return groups
}

// plannedZones returns a line that counts the members of an upgrade plan by availability zone. It returns "" for a
// small cluster, or if no member has a zone.
func plannedZones(v term.View, p *api.PlanReport) string {
	hasZone := func(step api.PlanStep) bool { return step.Zone != "" }
	if len(p.Steps) <= situation.MaxListed || !slices.ContainsFunc(p.Steps, hasZone) {
		return ""
	}

	zones := counts{}
	for _, step := range p.Steps {
		zones[zoneText(step.Zone)]++
	}
	return oneLine(v, zones.parts("%d in %s"))
}
