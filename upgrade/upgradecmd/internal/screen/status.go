package screen

import (
	"maps"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// StatusText returns the output of the status command, with the findings first and the next steps last.
func StatusText(v term.View, s *api.Status, sit situation.Situation) []string {
	if v.Plain {
		return statusPlain(v, s, sit)
	}
	if situation.CutOff(s) {
		return cutOffText(v, s, sit)
	}

	head := FindingLines(v, sit)
	if len(head) > 0 && !v.Brief {
		head = append(head, "")
	}

	// The cluster counts as idle only if no rollback is about to start.
	var parts statusParts
	idle := situation.Idle(*s) && situation.PendingRollback(s) == nil
	if idle || s.Run == nil {
		parts = idleStatus(v, s)
	} else {
		parts = runStatus(v, s, sit)
	}
	head = slices.Concat(head, parts.head, servingLines(v, sit.Serving))

	tail := slices.Concat(waitingLines(v, *s), parts.tail, canaryLines(v, s))
	if !situation.Working(s) {
		tail = slices.Concat(tail, dataLines(v, s), dataFileLines(v, s), bakeLines(v, s), FeedLines(v, s.Feed))
	}
	tail = append(tail, StepLines(v, s, sit.Next)...)

	if v.Brief {
		return briefScreen(v, s, head, tail, screenRows(v))
	}
	lines := slices.Concat(head, wavesLines(v, s), countLines(v, s), parts.members, tail)

	// Adjacent sections may each bring a blank line. Keep only one of those.
	bothBlank := func(a, b string) bool { return a == "" && b == "" }
	return slices.CompactFunc(lines, bothBlank)
}

// statusParts holds the sections of the status screen that depend on whether there is a run.
type statusParts struct {
	head    []string // above the members
	members []string
	tail    []string // below them
}

// idleStatus returns the sections of the status screen when no upgrade is staged or running.
func idleStatus(v term.View, s *api.Status) statusParts {
	parts := statusParts{
		head:    term.Wrap("", "  ", "No upgrade is staged or running. "+RunningText(s)+".", v.Width),
		members: idleTable(v, s),
	}

	undecided := situation.Allows(s, "rollback") || situation.Allows(s, "commit")
	if kept := KeptPhrase(s); kept != "" && undecided {
		parts.tail = term.Wrap("Not committed: ", "  ", kept+".", v.Width)
	}
	return parts
}

// runStatus returns the sections of the status screen that describe a run.
func runStatus(v term.View, s *api.Status, sit situation.Situation) statusParts {
	parts := statusParts{
		head: runHead(v, s),
		tail: slices.Concat(pausedLines(v, s), cancelLines(v, s)),
	}
	if !v.Brief {
		parts.members = append([]string{""}, memberLines(v, s, 0)...)
		parts.tail = append(parts.tail, recentLines(v, s)...)
	}

	parts.tail = append(parts.tail, "")
	if situation.Ended(s) {
		parts.tail = append(parts.tail, resultLines(v, s, sit)...)
	}
	return parts
}

// runHead returns the heading of the status screen: the run's versions, ID, progress and origin.
func runHead(v term.View, s *api.Status) []string {
	head := title(s)
	if of := deref(s.Run.RollbackOf); of != "" {
		head += " of " + term.ShortRun(of)
	}
	lines := term.Flow(head+"   run "+term.ShortRun(s.Run.ID)+"   "+howFar(v, *s), v.Width)
	return append(lines, term.Wrap("", "  ", originText(s), v.Width)...)
}

// idleTable returns the member table that --all shows for a large cluster without a run.
func idleTable(v term.View, s *api.Status) []string {
	if !situation.Large(s) || v.Brief {
		return nil
	}
	var t term.Table
	t.Add("MEMBER", "ROLE", "VERSION", "STATE", "ZONE")
	for _, m := range s.Members {
		t.Add(term.Clean(m.ID), term.Clean(m.Role), VersionOf(&m), stateWord(s, &m), term.Clean(m.Zone))
	}
	return append([]string{""}, t.Lines()...)
}

// cancelLines describes a cancellation in progress, and the members that it waits for.
func cancelLines(v term.View, s *api.Status) []string {
	if situation.PendingRollback(s) != nil {
		return term.Wrap("", "  ", v.Yellow(PendingRollbackText(s)), v.Width)
	}
	if !situation.Working(s) || !situation.Cancelling(s) {
		return nil
	}

	text := "The " + situation.Kind(s.Run) + " is being cancelled."
	if busy := situation.InFlightIDs(s); len(busy) > 0 && !situation.Single(s) {
		text += " It ends when " + sentenceOf(s, Cleaned(busy)) + Verb(busy, " is done.", " are done.")
	}
	return term.Wrap("", "  ", term.Clean(text), v.Width)
}

// originText describes who started the run, with which archive and options.
func originText(s *api.Status) string {
	run := s.Run
	var parts []string
	if who := notedText(run.StartedBy, run.Note); who != "" {
		parts = append(parts, who)
	}
	if run.Plan != "" {
		parts = append(parts, "plan "+term.Clean(run.Plan))
	}
	if run.Archive != "" {
		parts = append(parts, "archive "+term.ShortDigest(run.Archive, 6, 4)+" "+SignedText(run.SignedBy, run.Unsigned))
	}
	if len(run.Overrides) > 0 {
		parts = append(parts, "skipping the checks "+term.Clean(strings.Join(run.Overrides, ", ")))
	}
	if run.AllowOutage {
		parts = append(parts, "outage allowed")
	}
	if len(run.Forgotten) > 0 {
		parts = append(parts, "excluding "+NamesOf(s, Cleaned(run.Forgotten), ", "))
	}
	if failed := deref(run.RetryOf); failed != "" {
		parts = append(parts, "retry of "+term.ShortRun(failed))
	}
	return strings.Join(parts, ", ")
}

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
			groups[VersionOf(&m)] = append(groups[VersionOf(&m)], term.Clean(m.ID))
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
		return Product(s) + " " + running[0] + " is running"
	}

	var parts []string
	for _, version := range running {
		parts = append(parts, version+" on "+CountOf(s, groups[version]))
	}
	return Product(s) + " " + PartsOf(s, parts, ", ")
}
