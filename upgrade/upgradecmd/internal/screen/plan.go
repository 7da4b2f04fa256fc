package screen

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// PlanText returns the output of the plan command. file is the archive argument, or "".
func PlanText(v term.View, p *api.PlanReport, file string) []string {
	single := len(p.Steps) <= 1
	head := "Plan " + term.Clean(p.ID) + "   " + strings.TrimSpace(term.Clean(p.Product)+" "+versions(p.From, p.To))
	if single {
		head += "   standalone server"
	} else if p.Fleet {
		head += fmt.Sprintf("   %s, %s", humanize.Count(p.Voters, "server", "servers"), paceText(p.Waves))
	} else {
		head += fmt.Sprintf("   %s, quorum %d, %s", humanize.Count(p.Voters, "voter", "voters"), p.Quorum, paceText(p.Waves))
	}
	lines := []string{head, ""}
	switch {
	case single:
		lines = append(lines, planStandalone(v, p)...)
	case v.Brief:
		lines = append(lines, briefSteps(v, p)...)
	default:
		lines = append(lines, planTable(v, p)...)
	}
	if p.Ready || !v.Brief { // a brief screen needs the space for the blocking checks
		lines = slices.Concat(lines, []string{""}, planWaves(v, p), planGates(v, p), planCost(v, p))
	}
	if v.Brief && p.Ready && len(p.Problems) > 0 {
		lines = append(lines, term.Pad("Warnings", 11)+oneLine(v, findingParts(p.Problems)))
	} else {
		lines = append(lines, ProblemLines(v, p.Problems)...)
	}
	lines = append(lines, "")
	again := []string{"plan"}
	next := []string{"start"}
	if file != "" {
		again = append(again, file)
		next = []string{file}
	}
	if !p.Ready {
		return append(lines, "Not ready. Nothing was changed.", AgainLine(v, p.Problems, again...))
	}
	return append(lines, "Ready. Nothing was changed.", "Run it:  "+v.Hint(append(next, "--plan", p.ID)...))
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
	if w := p.Waves; w != nil {
		text := wavesText(w) + ", " + paceText(w)
		if w.Left > 0 {
			text += ", about " + leftSpan(w.Left)
		}
		lines = slices.Concat(lines, planRows(v, "Waves", text), planRows(v, "", limitsText(w, 0)), planRows(v, "Note", w.Notes...))
	}
	return lines
}

// planGates describes the preconditions of each upgrade step, and the time limit for a member.
func planGates(v term.View, p *api.PlanReport) []string {
	steady := term.LimitText(p.Limits.MinHealthy)
	limit := term.LimitText(p.Limits.Member)
	if len(p.Steps) <= 1 {
		return append(planRows(v, "Rules", "done when         restarted, new binary runs, ready for "+steady+" or more"),
			planRows(v, "Limits", limit+" (then: the run fails)")...)
	}
	admission := "no other member upgrading"
	then := "the run fails"
	if p.Waves != nil && p.Waves.AtOnce > 1 {
		admission = "its wave has room"
	}
	if p.Waves != nil && p.Waves.Rollout.MaxFailures > 0 && p.Fleet {
		then = "it has failed"
	}
	limit += " a member (then: " + then + ")"
	if v.Brief {
		return planRows(v, "Limits", limit+", done when ready for "+steady)
	}
	start := "all others healthy"
	without := humanize.Count(p.Quorum, "voter", "voters") + " up"
	done := "caught up, ready"
	if p.Fleet {
		start = "it answers and is ready"
		without = humanize.Count(p.Quorum, "server serves", "servers serve")
		done = "ready"
	}
	return append(planRows(v, "Rules",
		"start a member    "+start+", "+admission,
		"restart it        it does not lead, "+without+" without it",
		"done when         restarted, new binary runs, "+done+" for "+steady+" or more"), planRows(v, "Limits", limit)...)
}

// planCost returns the lines of the plan command about an upgrade's impact on clients, the rollback target, the
// application's data, and the monitoring afterwards (bake time).
func planCost(v term.View, p *api.PlanReport) (lines []string) {
	if len(p.Cost) > 0 && !v.Brief {
		lines = []string{""}
	}
	return slices.Concat(lines, planRows(v, "Cost", p.Cost...), planRows(v, "Rollback", p.WayBack),
		planRows(v, "Data", plannedData(p)...), planRows(v, "After", p.Bake...))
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
	if v.Width >= 120 {
		lines[0] += "   digest " + term.ShortDigest(step.Now, 4, 2) + " -> " + term.ShortDigest(step.Then, 4, 2) + "   " + term.Clean(step.Addr)
	}
	if step.Because != "" && step.Now == step.Then {
		lines = append(lines, term.Wrap("Because    ", "           ", term.Clean(step.Because), v.Width)...)
	}
	return lines
}

// planTable formats the members of a plan as a table in upgrade order. A wide terminal also gets addresses and digests.
func planTable(v term.View, p *api.PlanReport) []string {
	wide := v.Width >= 120
	t := term.Table{Min: []int{1, 6, 6, 6}}
	if wide {
		t.Right = map[int]bool{7: true}
		t.Add("#", "MEMBER", "ADDRESS", "NOW", "THEN", "DIGEST NOW -> THEN", "BECAUSE", "LAST TIME")
	} else {
		t.Right = map[int]bool{5: true}
		t.Add("#", "MEMBER", "NOW", "THEN", "BECAUSE", "LAST TIME")
	}
	for i, step := range p.Steps {
		row := []string{fmt.Sprint(i + 1), term.Clean(step.Member)}
		if wide {
			row = append(row, term.Clean(step.Addr))
		}
		row = append(row, term.Clean(step.From), VersionText(step.To))
		if wide {
			row = append(row, term.ShortDigest(step.Now, 4, 2)+" -> "+term.ShortDigest(step.Then, 4, 2))
		}
		t.Add(append(row, term.Clean(step.Because), lastTime(step))...)
	}
	return append(t.Lines(),
		"   The leader at that time goes last, even if it is no longer "+term.Clean(p.Steps[len(p.Steps)-1].Member)+".")
}

// lastTime formats the measured duration of the member's previous upgrade, or returns "unknown".
func lastTime(step api.PlanStep) string {
	if step.Last <= 0 {
		return "unknown"
	}
	return term.SpanText(step.Last)
}
