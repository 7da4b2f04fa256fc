package screen

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// PlanText returns the output of the plan command.
func PlanText(v term.View, p *api.PlanReport, next Commands) []string {
	lines := []string{planHead(p), ""}
	switch {
	case isStandalone(p):
		lines = append(lines, planStandalone(v, p)...)
	case v.Brief:
		lines = append(lines, briefSteps(v, p)...)
	default:
		lines = append(lines, planTable(v, p)...)
	}

	// The details need space. A ready plan has it, as no blocking checks follow, and so has a screen that is not brief.
	if p.Ready || !v.Brief {
		lines = slices.Concat(lines, []string{""}, planWaves(v, p), planGates(v, p), planCost(v, p))
	}

	onlyWarnings := p.Ready && len(p.Problems) > 0
	if v.Brief && onlyWarnings {
		lines = append(lines, term.Pad("Warnings", 11)+oneLine(v, findingParts(p.Problems)))
	} else {
		lines = append(lines, ProblemLines(v, p.Problems)...)
	}

	ready := ""
	if p.Ready {
		ready = "Ready."
	}
	return slices.Concat(lines, []string{""}, conclusion(v, ready, p.Problems, next))
}

// isStandalone reports whether p is the plan of a standalone server.
func isStandalone(p *api.PlanReport) bool {
	return len(p.Steps) == 0 || len(p.Steps)+len(p.Excluded) == 1
}

// planHead returns the heading of a plan: its ID, its versions, and the size and pace of the cluster.
func planHead(p *api.PlanReport) string {
	head := "Plan " + term.Clean(p.ID) + "   " + strings.TrimSpace(term.Clean(p.Product)+" "+versions(p.From, p.To))
	switch {
	case isStandalone(p):
		return head + "   standalone server"
	case p.Fleet:
		return head + fmt.Sprintf("   %s, %s", humanize.Count(p.Voters, "server", "servers"), paceText(p.Waves))
	}
	voters := humanize.Count(p.Voters, "voter", "voters")
	return head + fmt.Sprintf("   %s, quorum %d, %s", voters, p.Quorum, paceText(p.Waves))
}

// planRows wraps texts as paragraphs under the label word. On an abridged screen, it merges them into one.
func planRows(v term.View, word string, texts ...string) (lines []string) {
	texts = slices.Clone(texts)
	for i, text := range texts {
		texts[i] = ServerText(v, text)
	}
	if v.Brief {
		texts = []string{andMore(texts, maxParts, "; ")}
	}
	for _, text := range texts {
		if text != "" {
			lines = append(lines, term.Wrap(term.Pad(word, 9)+"  ", "           ", text, v.Width)...)
			word = ""
		}
	}
	return lines
}

// planWaves returns the lines of the plan command about how members are batched: their zones, the sizes of the batches
// (waves), and the limits on failures.
func planWaves(v term.View, p *api.PlanReport) []string {
	lines := planRows(v, "Zones", plannedZones(v, p))
	waves := p.Waves
	if waves == nil {
		return lines
	}

	text := wavesText(waves) + ", " + paceText(waves)
	if waves.Left > 0 {
		text += ", about " + leftSpan(waves.Left)
	}
	return slices.Concat(lines,
		planRows(v, "Waves", text),
		planRows(v, "", limitsText(waves, 0)),
		planRows(v, "Note", waves.Notes...))
}

// planGates describes the preconditions of each upgrade step, and the time limit for a member.
func planGates(v term.View, p *api.PlanReport) []string {
	minHealthy := humanize.Span(p.Limits.MinHealthy)
	timeLimit := humanize.Span(p.Limits.Member)

	if isStandalone(p) {
		return slices.Concat(
			planRows(v, "Rules", "done when         restarted, new binary runs, ready for "+minHealthy+" or more"),
			planRows(v, "Limits", timeLimit+" (then: the run fails)"))
	}

	onTimeout := "the run fails"
	toleratesFailures := p.Fleet && p.Waves != nil && p.Waves.Rollout.MaxFailures > 0
	if toleratesFailures { // a timeout fails the member, but the run may go on
		onTimeout = "it has failed"
	}
	limits := timeLimit + " a member (then: " + onTimeout + ")"

	if v.Brief {
		return planRows(v, "Limits", limits+", done when ready for "+minHealthy)
	}
	return append(clusterRules(v, p), planRows(v, "Limits", limits)...)
}

// clusterRules describes when a member of a cluster may begin, when it may restart, and when it is done.
func clusterRules(v term.View, p *api.PlanReport) []string {
	admission := "no other member upgrading"
	if p.Waves != nil && p.Waves.AtOnce > 1 {
		admission = "its wave has room"
	}

	health := "all others healthy"
	quorum := humanize.Count(p.Quorum, "voter", "voters") + " up"
	done := "caught up, ready"
	if p.Fleet {
		health = "it answers and is ready"
		quorum = humanize.Count(p.Quorum, "server serves", "servers serve")
		done = "ready"
	}

	return planRows(v, "Rules",
		"start a member    "+health+", "+admission,
		"restart it        it does not lead, "+quorum+" without it",
		"done when         restarted, new binary runs, "+done+" for "+humanize.Span(p.Limits.MinHealthy)+" or more")
}

// planCost returns the lines of the plan command about an upgrade's impact on clients, the rollback target, the
// application's data, and the monitoring afterwards (bake time).
func planCost(v term.View, p *api.PlanReport) (lines []string) {
	if len(p.Cost) > 0 && !v.Brief {
		lines = []string{""}
	}
	return slices.Concat(lines, planRows(v, "Cost", p.Cost...), planRows(v, "Rollback", p.WayBack),
		planRows(v, "Data", p.Data...), planRows(v, "After", p.Bake...))
}

// planStandalone formats the planned version change of a standalone server.
func planStandalone(v term.View, p *api.PlanReport) []string {
	if len(p.Steps) == 0 {
		return []string{"Server     nothing to do"}
	}
	step := p.Steps[0]
	lines := []string{"Server     " + term.Clean(step.Member) + "  " + versions(step.From, step.To)}
	if step.Last > 0 {
		lines[0] += "   last time " + lastTime(step)
	}
	if v.Width >= wideScreen {
		lines[0] += "   digest " + digestChange(step) + "   " + term.Clean(step.Addr)
	}
	if step.Because != "" && step.Now == step.Then {
		lines = append(lines, term.Wrap("Because    ", "           ", term.Clean(step.Because), v.Width)...)
	}
	return lines
}

// planTable formats the members of a plan as a table in upgrade order. A wide terminal also gets addresses and digests.
func planTable(v term.View, p *api.PlanReport) []string {
	wide := v.Width >= wideScreen
	table := term.Table{Min: []int{1, 6, 6, 6}}
	if wide {
		table.Add("#", "MEMBER", "ADDRESS", "NOW", "THEN", "DIGEST NOW -> THEN", "BECAUSE", "LAST TIME")
	} else {
		table.Add("#", "MEMBER", "NOW", "THEN", "BECAUSE", "LAST TIME")
	}

	for i, step := range p.Steps {
		row := []string{fmt.Sprint(i + 1), term.Clean(step.Member)}
		if wide {
			row = append(row, term.Clean(step.Addr))
		}
		row = append(row, term.Clean(step.From), VersionText(step.To))
		if wide {
			row = append(row, digestChange(step))
		}
		row = append(row, term.Clean(step.Because), lastTime(step))
		table.Add(row...)
	}

	leader := term.Clean(p.Steps[len(p.Steps)-1].Member)
	return append(table.Lines(), "   The leader at that time goes last, even if it is no longer "+leader+".")
}

// digestChange formats the digests of a member's binary before and after step.
func digestChange(step api.PlanStep) string {
	return term.ShortDigest(step.Now, 4, 2) + " -> " + term.ShortDigest(step.Then, 4, 2)
}

// lastTime formats the measured duration of the member's previous upgrade, or returns "unknown".
func lastTime(step api.PlanStep) string {
	if step.Last <= 0 {
		return "unknown"
	}
	return term.SpanText(step.Last)
}
