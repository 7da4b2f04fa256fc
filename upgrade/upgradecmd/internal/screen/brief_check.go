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

// A finding is the first check of a kind, and all members on which that check has the same result.
type finding struct {
	api.Check
	on []string
}

// findings groups checks by ID, result and severity, ignoring each member's details. A problem that many members share
// can then be printed once.
func findings(checks []api.Check) []finding {
	var list []finding
	at := map[[3]string]int{}
	for _, c := range checks {
		key := [3]string{c.ID, string(c.Result), string(c.Severity)}
		i, seen := at[key]
		if !seen {
			i, at[key], list = len(list), len(list), append(list, finding{Check: c})
		}
		list[i].on = append(list[i].on, member(c))
	}
	return list
}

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
		c := f.Check
		sign, verdict := checkVerdict(v, c)
		head := sign + " " + Abridged(f.on) + "  " + term.Clean(c.ID) + "  "
		if i > 0 || c.Result != api.Fail || c.Severity != api.Blocker {
			lines = append(lines, term.Cut(head+term.Clean(c.Title), v.Width))
			continue
		}
		c.Title, c.Seen, c.Fix.Text = ServerText(v, c.Title), ServerText(v, c.Seen), ServerText(v, c.Fix.Text)
		c.Fix.Where = shortID(term.Clean(c.Fix.Where))
		c.Why = ""
		lines = append(append(lines, term.Cut(head+verdict, v.Width)), CheckLines(v, c)[1:]...)
	}
	if more := len(all) - maxFindings; more > 0 {
		lines = append(lines, "  ... and "+humanize.Count(more, "more check", "more checks")+"; see check --all")
	}
	return lines
}

// checkedLines returns two lines that count the members of a large report by result and by version.
func checkedLines(v term.View, r api.CheckReport) []string {
	by := talliesOf(r.Checks)
	asked := selfChecked(r.Checks)
	results := counts{}
	versions := counts{}
	for _, m := range r.Members {
		versions[VersionText(m.Version)]++
		switch n := by[m.ID]; {
		case n[2] > 0:
			results["not ready"]++
		case !asked[m.ID]:
			results["not asked"]++
		case n[1] > 0:
			results["ready with warnings"]++
		default:
			results["ready"]++
		}
	}
	return []string{"Members   " + strings.Join(results.parts("%d %s"), ", "), "Versions  " + oneLine(v, versions.parts("%d on %s"))}
}

// briefReadyText summarizes the passed pre-upgrade checks of a large cluster, with counts instead of names. later lists
// the members that will run their checks only when the upgrade starts.
func briefReadyText(r api.CheckReport, later unasked) string {
	text := humanize.Count(len(r.Members)-len(later), "member", "members") + " ready"
	if len(later) > 0 {
		text += fmt.Sprintf(", %d checked at start", len(later))
	}
	warned := Problems(r.Checks)
	if len(warned) == 0 {
		return text
	}
	return text + ", " + humanize.Count(len(warned), "warning", "warnings") + " (" + andMore(findingParts(warned), maxParts, ", ") + ")"
}

// briefChecks abridges the check results of a large cluster for scripts. It returns one example for each of the first
// few distinct problems, and a line that counts the omitted results.
func briefChecks(v term.View, checks []api.Check) (shown []api.Check, more []string) {
	all := findings(Problems(checks))
	for _, f := range all[:min(len(all), plainRows)] {
		f.Title, f.Seen = ServerText(v, f.Title), ServerText(v, f.Seen)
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
	var ways [][3]string
	who := map[[3]string][]string{}
	for _, step := range p.Steps {
		way := [3]string{VersionText(step.From), VersionText(step.To), term.Clean(step.Because)}
		if who[way] == nil {
			ways = append(ways, way)
		}
		who[way] = append(who[way], term.Clean(step.Member))
	}
	const most = 4 // rows; the last is the leader's
	hidden := 0
	t := term.Table{}
	t.Add("MEMBERS", "NOW", "THEN", "BECAUSE")
	for i, way := range ways {
		name := fmt.Sprintf("%d x", len(who[way]))
		if len(who[way]) == 1 {
			name = shortID(who[way][0])
		}
		if len(ways) > most+1 && i >= most-1 && i < len(ways)-1 {
			hidden += len(who[way])
			continue
		}
		t.Add(name, shortID(way[0]), shortID(way[1]), way[2])
	}
	lines := t.Lines()
	if hidden > 0 {
		lines = slices.Insert(lines, most, fmt.Sprintf("... and %d more; see --all", hidden))
	}
	for i := range lines {
		lines[i] = term.Cut(lines[i], v.Width)
	}
	return lines
}

// plannedZones returns a line that counts the members of an upgrade plan by availability zone. It returns "" for a
// small cluster, or if no member has a zone.
func plannedZones(v term.View, p *api.PlanReport) string {
	if len(p.Steps) <= situation.MaxListed || !slices.ContainsFunc(p.Steps, func(step api.PlanStep) bool { return step.Zone != "" }) {
		return ""
	}
	zones := counts{}
	for _, step := range p.Steps {
		zones[zoneText(step.Zone)]++
	}
	return oneLine(v, zones.parts("%d in %s"))
}
