package upgradecmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) plan() *cobra.Command {
	cmd := leaf("plan [FILE]", "See what an upgrade would do, in which order, and what it costs",
		`Show the order of the members and why, what has to hold before each step, the
limits, what clients will notice, and the way back. The plan has an id: with
--plan ID an upgrade is refused if archive, members or policy changed since.
Nothing is changed. Exit code 3 means that checks fail, 6 that the archive
is not trusted.`)
	addChecks(cmd)
	addOutage(cmd)
	t.addForget(cmd)
	addBake(cmd)
	addRollout(cmd)
	cmd.ValidArgsFunction = completeArchive
	cmd.RunE = t.verb(false, runPlan)
	return cmd
}

func runPlan(ctx context.Context, s *session, args []string) error {
	plan, file, err := askAbout(ctx, s, args, "planning", client.Plan)
	if err != nil {
		return err
	}
	s.document(plan, func() []string { return planText(s.outView(0), plan, file) })
	if !plan.Ready {
		no := refusalOf(plan.Problems)
		return &ExitError{Code: codeOfRefusal(no), Err: no}
	}
	return nil
}

// planText is what `plan` prints.
func planText(v term.View, p api.PlanReport, file string) []string {
	single := len(p.Steps) <= 1
	head := "Plan " + term.Clean(p.ID) + "   " + strings.TrimSpace(term.Clean(p.Product)+" "+versions(p.From, p.To))
	if single {
		head += "   one server, alone"
	} else if p.Fleet {
		head += fmt.Sprintf("   %s, one at a time", humanize.Count(p.Voters, "server", "servers"))
	} else {
		head += fmt.Sprintf("   %s, quorum %d, one at a time", humanize.Count(p.Voters, "voter", "voters"), p.Quorum)
	}
	lines := []string{head, ""}
	if single {
		lines = append(lines, planAlone(v, p)...)
	} else {
		lines = append(lines, planTable(v, p)...)
	}
	say := func(word, text string) {
		lines = append(lines, term.Wrap(term.Pad(word, 9)+"  ", "           ", text, v.Width)...)
	}
	lines = append(lines, "")
	steady := term.LimitText(p.Limits.MinHealthy)
	if single {
		say("Gates", "done when         restarted, new program runs, ready for "+steady)
		say("Limits", term.LimitText(p.Limits.Member)+" (then: the run fails)")
	} else if p.Fleet {
		say("Gates", "start a member    it answers and is ready, nobody else in flight")
		say("", fmt.Sprintf("restart it        it does not lead, %s without it", humanize.Count(p.Quorum, "server serves", "servers serve")))
		say("", "done when         restarted, new program runs, ready for "+steady)
		say("Limits", term.LimitText(p.Limits.Member)+" a member (then: the run fails)")
	} else {
		say("Gates", "start a member    all others healthy, nobody else in flight")
		say("", fmt.Sprintf("restart it        it does not lead, %s up without it", humanize.Count(p.Quorum, "voter", "voters")))
		say("", "done when         restarted, new program runs, caught up, ready for "+steady)
		say("Limits", term.LimitText(p.Limits.Member)+" a member (then: the run fails)")
	}
	if len(p.Cost) > 0 {
		lines = append(lines, "")
	}
	for i, c := range p.Cost {
		word := ""
		if i == 0 {
			word = "Cost"
		}
		say(word, term.Clean(c))
	}
	if p.WayBack != "" {
		say("Way back", term.Clean(p.WayBack))
	}
	word := "Data"
	for _, text := range plannedData(p) {
		say(word, term.Clean(text))
		word = ""
	}
	word = "Bake"
	for _, text := range p.Bake {
		say(word, term.Clean(text))
		word = ""
	}
	lines = append(lines, problemLines(v, p.Problems)...)
	lines = append(lines, "")
	again := []string{"plan"}
	next := []string{"start"}
	if file != "" {
		again = append(again, fileWord(file))
		next = []string{fileWord(file)}
	}
	if !p.Ready {
		return append(lines, "Not ready. Nothing was changed.", againLine(v, p.Problems, again...))
	}
	return append(lines, "Ready. Nothing was changed.", "Run it:  "+v.Hint(append(next, "--plan", p.ID)...))
}

func planAlone(v term.View, p api.PlanReport) []string {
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
	if step.Because != "" && step.Because != "it is alone" {
		lines = append(lines, term.Wrap("Because    ", "           ", term.Clean(step.Because), v.Width)...)
	}
	return lines
}

func planTable(v term.View, p api.PlanReport) []string {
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
		row = append(row, term.Clean(step.From), versionText(step.To))
		if wide {
			row = append(row, term.ShortDigest(step.Now, 4, 2)+" -> "+term.ShortDigest(step.Then, 4, 2))
		}
		t.Add(append(row, term.Clean(step.Because), lastTime(step))...)
	}
	return append(t.Lines(), "   Whoever leads at that moment goes last, not "+term.Clean(p.Steps[len(p.Steps)-1].Member)+" by name.")
}

// lastTime is measured or unknown, never guessed.
func lastTime(step api.PlanStep) string {
	if step.Last <= 0 {
		return "unknown"
	}
	return term.SpanText(step.Last)
}
