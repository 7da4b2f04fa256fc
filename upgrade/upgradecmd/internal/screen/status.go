package screen

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// statusRows is the height of the status without --all. A terminal of 24 rows also needs one for the prompt.
const statusRows = 23

// StatusText returns the output of the status command. On a terminal it begins with the answer: which version runs,
// whether it serves, why, and what to do. Evidence follows as far as the screen has space, or in full if all is set.
func StatusText(v term.View, s *api.Status, sit situation.Situation, all bool) []string {
	if v.Plain {
		return statusPlain(v, s, sit)
	}

	page := &page{width: v.Width, rows: statusRows - 2} // the footer and a blank line take the others
	if all {
		page.rows = math.MaxInt
	}

	// The sections claim their space in the order of their importance. The first command must not be left out.
	answer := page.force(answerLines(v, s, sit, all))
	next := sit.Next
	if len(next) > 0 && next[0].Optional { // whoever follows the first step must not undo a good release
		next = slices.Insert(slices.Clone(next), 0, situation.Step{Text: "no command is needed now", Optional: true})
	}
	blocks := stepBlocks(v, s, next)
	essential := slices.IndexFunc(next, func(step situation.Step) bool { return step.Command != nil }) + 1
	steps := slices.Concat(page.force(slices.Concat(blocks[:essential]...)), page.fit(blocks[essential:]...))
	problems := page.fit(problemBlocks(v, sit, all)...)
	incomplete := page.overflowed
	evidence := page.fit(memberErrorLines(v, s, situation.Failure(s)), outputLines(v, s, all), alarmFigures(v, s))

	detail := page.fit(wavesLines(v, s), countLines(v, s))
	detail = append(detail, page.fit(memberLines(v, s, page.rows))...)
	detail = append(detail, page.fit(noteBlocks(v, s, all)...)...)
	if len(detail) > 0 {
		detail = slices.Insert(detail, 0, "")
	}

	lines := slices.Concat(answer, problems, evidence, steps, detail)
	footer := "More:  " + v.Hint("status", "--all")
	switch {
	case all:
		return lines
	case incomplete:
		footer += "  # has further findings or steps"
	}
	return append(lines, footer)
}

// A page counts the free rows of a screen.
type page struct {
	width, rows int
	overflowed  bool // a block was left out
}

// force returns lines, and uses up their rows even if there are too few.
func (p *page) force(lines []string) []string {
	for _, line := range lines {
		p.rows -= 1 + max(term.Width(line)-1, 0)/max(p.width, 1)
	}
	return lines
}

// fit returns the lines of blocks, up to the first block for which too few rows are left.
func (p *page) fit(blocks ...[]string) (lines []string) {
	for _, block := range blocks {
		before := p.rows
		p.force(block)
		if p.rows < 0 {
			p.rows = before
			p.overflowed = true
			break
		}
		lines = append(lines, block...)
	}
	return lines
}

// answerLines says which versions run and whether they serve, followed by the server's worst finding.
func answerLines(v term.View, s *api.Status, sit situation.Situation, all bool) []string {
	// Green is only for a cluster in which all members serve.
	severity := sit.Severity
	if severity == situation.Info || severity == situation.OK {
		severity = situation.OK
		if sit.Serving.Count < sit.Serving.Total {
			severity = situation.Info
		}
	}

	finding := sit.Findings[0]
	if finding.Topic == situation.TopicRun && endedInFailure(s) && deref(s.Run.Reason) != "" {
		finding.Headline += " (" + *s.Run.Reason + ")"
	}
	worst := term.OneLine(findingText(v, finding))
	if !all {
		worst = term.CutMiddle(worst, maxFindingWidth)
	}
	return append(withSeveritySign(v, severity, servingText(s, sit.Serving)), term.Wrap("  ", "  ", worst, v.Width)...)
}

// maxFindingWidth is the length to which the status shortens its worst finding, so that the next steps stay in view.
const maxFindingWidth = 600

// servingText says which versions run, and whether they serve.
func servingText(s *api.Status, serving situation.Serving) string {
	alarm := "."
	if len(s.Alarms) > 0 {
		alarm = ", under an alarm."
	}

	switch {
	case serving.Total == 1:
	case s.Stale: // nothing is known of the members that do not respond
		return RunningText(s) + ", as far as " + term.Clean(s.ObservedBy) + " knows."
	case len(s.Members) == 1: // --member has removed the others
		return term.Clean(s.Members[0].ID) + ": " + RunningText(s) + "; " + serving.String() + alarm
	default:
		return RunningText(s) + "; " + serving.String() + alarm
	}

	member := &s.Members[0]
	name := strings.TrimSpace(Product(s) + " " + term.Clean(servedVersion(member)))
	if serving.Count == 0 {
		return name + " is not serving."
	}
	return name + " is serving" + alarm
}

// servedVersion returns the version that has the clients of m. After a hand-over, that may be the old process.
func servedVersion(m *api.StatusMember) string {
	for _, old := range m.Old {
		if old.Accepting {
			return old.Version
		}
	}
	return m.Version
}

// problemBlocks formats each finding after the first. Unless all is set, it omits those that report no problem.
func problemBlocks(v term.View, sit situation.Situation, all bool) (blocks [][]string) {
	for _, finding := range sit.Findings[1:] {
		if all || finding.Severity != situation.OK {
			blocks = append(blocks, findingLines(v, finding))
		}
	}
	return blocks
}

// noteBlocks returns the sections below the members. Unless all is set, it has only those that may affect a decision.
func noteBlocks(v term.View, s *api.Status, all bool) [][]string {
	if all && !situation.FromJournal(s) {
		return [][]string{
			runLines(v, s), waitingLines(v, s), canaryLines(v, s), keptLines(v, s), dataLines(v, s),
			dataFileLines(v, s), bakeLines(v, s), FeedLines(v, s.Feed), recentLines(v, s),
		}
	}

	var blocks [][]string
	lacksDatabase := s.Stale && s.Fleet != nil // the wait has the database's error
	if lacksDatabase || (situation.HeldUp(s) && situation.Working(s)) {
		blocks = append(blocks, waitingLines(v, s))
	}
	if slices.ContainsFunc(s.Members, hasDataAside) {
		blocks = append(blocks, dataFileLines(v, s))
	}
	blocks = append(blocks, bakeLines(v, s))
	if s.Analysis != nil && !failedByCanary(s) && !hasAlarm(s) { // the findings have any other verdict
		blocks = append(blocks, verdictLines(v, s))
	}
	if s.Run != nil && s.Run.Note.Reason != "" {
		blocks = append(blocks, runLines(v, s))
	}
	if s.Feed != nil && s.Feed.Latest != "" {
		blocks = append(blocks, FeedLines(v, s.Feed))
	}
	return blocks
}

// hasDataAside reports whether m keeps writes that a rollback has set aside.
func hasDataAside(m api.StatusMember) bool { return m.Data != nil && len(m.Data.Aside) > 0 }

// runLines describes the run: its versions, its ID, who started it, and with which archive and options.
func runLines(v term.View, s *api.Status) []string {
	run := s.Run
	if run == nil || situation.Idle(*s) {
		return nil
	}

	parts := []string{term.ShortRun(run.ID) + ": " + situation.Kind(run) + " " + versions(run.From, run.To)}
	add := func(applies bool, text string) {
		if applies {
			parts = append(parts, text)
		}
	}

	add(run.RollbackOf != nil, "undoes "+term.ShortRun(deref(run.RollbackOf)))
	add(run.RetryOf != nil, "retry of "+term.ShortRun(deref(run.RetryOf)))
	if run.StartedAt != nil {
		parts = append(parts, "started at "+v.Clock(*run.StartedAt))
	}
	if run.FinishedAt != nil {
		parts = append(parts, "ended at "+v.Clock(*run.FinishedAt))
	}
	add(run.StartedBy != "", notedText(run.StartedBy, run.Note))
	add(run.Plan != "", "plan "+term.Clean(run.Plan))
	add(run.Archive != "", "archive "+term.ShortDigest(run.Archive, 6, 4)+" "+SignedText(run.SignedBy, run.Unsigned))
	add(len(run.Overrides) > 0, "skipping the checks "+term.Clean(strings.Join(run.Overrides, ", ")))
	add(run.AllowOutage, "outage allowed")
	add(len(run.Forgotten) > 0, "excluding "+NamesOf(s, Cleaned(run.Forgotten), ", "))
	return labelled(v, "Run", strings.Join(parts, ", "))
}

// keptLines names the previous binaries that the members keep for a rollback.
func keptLines(v term.View, s *api.Status) []string {
	if kept := KeptPhrase(s); kept != "" {
		return labelled(v, "Previous", kept)
	}
	return nil
}

// SignedText names the keys that have signed an archive.
func SignedText(by []string, unsigned bool) string {
	if unsigned || len(by) == 0 {
		return "NOT signed"
	}
	return "signed by " + term.Clean(strings.Join(by, ", "))
}

// RunningText describes which versions run on the members that respond.
func RunningText(s *api.Status) string {
	groups := map[string][]string{}
	for _, m := range s.Members {
		if m.Healthy {
			version := VersionText(servedVersion(&m))
			groups[version] = append(groups[version], term.Clean(m.ID))
		}
	}
	running := slices.Sorted(maps.Keys(groups))

	switch {
	case len(running) == 0 && len(s.Members) == 1:
		// The --member flag may have hidden other members that do respond, so the text names this one.
		return term.Clean(s.Members[0].ID) + " is not responding"
	case len(running) == 0:
		return "No member is responding"
	case situation.Single(s):
		return fmt.Sprintf("%s %s is running", Product(s), running[0])
	}

	var parts []string
	for _, version := range running {
		parts = append(parts, version+" on "+CountOf(s, groups[version]))
	}
	return Product(s) + " " + PartsOf(s, parts, ", ")
}
