package screen

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// Product returns the escaped product name, or "the server" if it is unknown.
func Product(s *api.Status) string {
	return cmp.Or(term.Clean(s.Product), "the server")
}

// headline returns one line with the run's versions and progress.
func headline(v term.View, s *api.Status) string {
	if s.Run == nil {
		return Product(s)
	}
	return title(s) + "   " + howFar(v, *s)
}

// howFar describes the run's state, duration and progress for the headline.
func howFar(v term.View, s api.Status) string {
	run := s.Run
	working := s.Status == string(tracking.Working)

	text := term.Clean(s.Status)
	if working {
		text = "running"
	}
	switch {
	case run.StartedAt != nil && run.FinishedAt != nil:
		text += " after " + term.SpanText(run.FinishedAt.Sub(*run.StartedAt))
	case run.StartedAt != nil && working:
		text += " for " + term.SpanText(v.Now.Sub(*run.StartedAt))
	}

	if working && !situation.Single(&s) {
		text += "   " + progressAndEstimateText(v, s)
	}

	switch {
	case deref(s.Phase) == "cancelling":
		text += "   " + v.Yellow("CANCELLING")
	case s.Paused != nil:
		text += "   " + v.Yellow("PAUSED")
	case s.Waiting != nil && !situation.Soaking(&s):
		text += "   " + v.Yellow("WAITING")
	}
	return text
}

// progressAndEstimateText describes the run's progress, and the time that remains from now. A run in waves gets no
// estimate here, because the line about the waves has it.
func progressAndEstimateText(v term.View, s api.Status) string {
	text := progressText(&s)
	if s.Waves != nil {
		return text
	}
	s.ObservedAt = v.Now // leftSuffix estimates from this time
	return text + leftSuffix(&s)
}

// title returns the run's product and versions, and marks a rollback as such.
func title(s *api.Status) string {
	text := Product(s) + " " + versions(s.Run.From, s.Run.To)
	if situation.IsRollback(s.Run) && s.Run.From == s.Run.To { // the preceding run was cancelled
		text = Product(s) + " back to " + VersionText(s.Run.To)
	}
	if situation.IsRollback(s.Run) {
		text += ", rollback"
	}
	return text
}

// progressText returns a text such as "3 of 5 done". Skipped members count as done.
func progressText(s *api.Status) string {
	skipped := skippedCount(s)
	text := fmt.Sprintf("%d of %d done", s.Progress.Done+skipped, s.Progress.Total)
	if skipped > 0 {
		text += fmt.Sprintf(" (%d skipped)", skipped)
	}
	if failed := len(failedIDs(s)); failed > 0 && s.Waves != nil {
		text += fmt.Sprintf(", %d failed", failed)
	}
	return text
}

// versions formats a version change as "from -> to".
func versions(from, to string) string {
	if from == "" {
		return term.Clean(to)
	}
	return term.Clean(from) + " -> " + VersionText(to)
}

// VersionText returns the escaped version, or "?" if it is unknown. An archive without manifest.json has no version
// until its binary is probed at the start of the run.
func VersionText(version string) string {
	return cmp.Or(term.Clean(version), "?")
}

// memberLines returns the table of members, or the current step of a standalone server,
// in at most limit lines; 0 is no limit.
func memberLines(v term.View, s *api.Status, limit int) []string {
	if len(s.Members) == 0 {
		return nil
	}
	if situation.Single(s) {
		return standaloneLines(v, s, s.Members[0])
	}
	if s.Status == string(tracking.Staging) {
		return stagingLines(v, s)
	}

	members := inUpgradeOrder(s.Members)
	if limit <= 0 {
		return append(memberTable(v, s, members), messages(v, s, members)...)
	}

	tableHeight, maxNotes := divideMemberLines(v, s, limit)
	shown, rest := fit(members, tableHeight-1) // one line is the heading
	lines := memberTable(v, s, shown)
	if len(rest) > 0 {
		lines = append(lines, "   ... and "+restText(rest))
	}

	notes := messages(v, s, shown)
	return append(lines, notes[:min(len(notes), maxNotes)]...)
}

// divideMemberLines divides limit lines between the table of members and their messages below it.
func divideMemberLines(v term.View, s *api.Status, limit int) (tableLines, messageLines int) {
	if s.Waves == nil { // few members have a message, so all are shown
		return limit, math.MaxInt
	}

	// In waves, many members have a message. Those get only the lines that the table leaves, but at least maxParts.
	leftByTable := limit - 1 - len(s.Members)
	messageLines = min(len(messages(v, s, s.Members)), max(leftByTable, maxParts))
	const minTable = minRows + 2 // with the heading, and the line that counts the others
	return max(limit-messageLines, minTable), messageLines
}

// wideScreen is the width from which tables have additional columns.
const wideScreen = 120

// memberTable returns a heading, and a row for each of members.
func memberTable(v term.View, s *api.Status, members []api.StatusMember) []string {
	wide := v.Width >= wideScreen

	// If zones are shown, they take the column of the role, which is the same for nearly all members.
	zonesMatter := situation.Large(s) || situation.Rollout(s).ByZone
	showZones := zonesMatter && hasZones(s)
	const roleColumn = 2

	// The minimum widths keep the columns still while the live display changes.
	table := term.Table{Min: []int{1, 6, 6, 7, 20, 3}}
	heading := []string{"", "MEMBER", "ROLE", "VERSION", "STEP", "FOR", "UNTIL"}
	if showZones {
		heading[roleColumn] = "ZONE"
	}
	if wide {
		heading = append(heading, "PROCESS", "TRY", "REASON")
		table.Min = append(table.Min, 8)
	}
	table.Add(heading...)

	for _, m := range members {
		row := []string{
			memberSign(v, s, &m), term.Clean(m.ID), term.Clean(m.Role), startedVersion(s, &m),
			stepBar(v.Style, m.State), memberFor(v, &m), memberUntil(v, s, &m),
		}
		if showZones {
			row[roleColumn] = term.Clean(m.Zone)
		}
		if wide {
			process := "old"
			if m.NewBoot {
				process = "new"
			}
			row = append(row, process, fmt.Sprint(m.Attempt), term.Clean(deref(m.Reason)))
		}
		table.Add(row...)
	}
	return table.Lines()
}

// stagingLines describes which members have the archive.
func stagingLines(v term.View, s *api.Status) []string {
	parts := make([]string, len(s.Members))
	for i, m := range s.Members {
		switch {
		case m.Holds:
			parts[i] = term.Clean(m.ID) + " verified"
		case !m.Healthy:
			parts[i] = term.Clean(m.ID) + " does not respond"
		case deref(m.Message) != "":
			parts[i] = term.Clean(m.ID) + " " + term.Clean(*m.Message)
		default:
			parts[i] = term.Clean(m.ID) + " is fetching it"
		}
	}
	return term.Wrap("  staging   ", "            ", strings.Join(parts, ", "), v.Width)
}

// messages formats the latest message of each member that is being upgraded.
func messages(v term.View, s *api.Status, members []api.StatusMember) []string {
	var lines []string
	for _, m := range members {
		message := deref(m.Message)
		repeatsWait := s.Waiting != nil && message == s.Waiting.Message
		if repeatsWait || situation.Restarting(&m) {
			continue // shown in full elsewhere
		}
		if situation.InFlight(m.State) && message != "" {
			lines = append(lines, term.Wrap(term.Clean(m.ID)+": ", "  ", term.Clean(message), v.Width)...)
		}
	}
	return lines
}

// standaloneLines shows the current upgrade step of a standalone server.
func standaloneLines(v term.View, s *api.Status, m api.StatusMember) []string {
	if s.Run == nil || s.Status == string(tracking.Staged) || s.Status == string(tracking.Staging) {
		return nil
	}
	line := "  " + term.Pad("step", 9) + " " + stepBar(v.Style, m.State)
	if m.Since != nil && situation.InFlight(m.State) {
		line += " for " + term.SpanText(v.Now.Sub(*m.Since))
	}
	if until := untilOf(v, s, &m); until != nil {
		line += ", until " + v.Clock(*until)
	}
	return append([]string{line}, messages(v, s, []api.StatusMember{m})...)
}

// memberSign returns the symbol for m in the table: failed, done, in progress, or none.
func memberSign(v term.View, s *api.Status, m *api.StatusMember) string {
	switch {
	// The operator has excluded m from the upgrade.
	case deref(m.Reason) == reasons.Forgotten:
		return ""
	case m.State == string(tracking.TurnFailed), m.State == "reverted":
		return v.Failed()
	// The running binary was replaced or deleted on disk.
	case m.AtPath != "":
		return v.Failed()
	case !situation.InFlight(m.State) && m.NotServing != "":
		return v.Failed()
	case m.State == string(tracking.Done), m.State == string(tracking.Skipped):
		return v.OK()
	case situation.InFlight(m.State):
		return ">"
	}
	return ""
}

// steps are the cells of the bar: each is one committed transition.
var steps = [...]tracking.State{
	tracking.Pending, tracking.Granted, tracking.Claimed, tracking.Prepared,
	tracking.Restarting, tracking.Rejoining, tracking.Accepted, tracking.Done,
}

const preparing = "preparing"

// TurnWord returns the display name of a member's upgrade state. The first two steps, being allowed to upgrade
// (Granted) and taking that up (Claimed), are both shown as "preparing".
func TurnWord(state string) string {
	if state == string(tracking.Granted) || state == string(tracking.Claimed) {
		return preparing
	}
	return term.Clean(state)
}

// stepBar returns a progress bar and a label for a member's upgrade state.
func stepBar(st term.Style, state string) string {
	word := TurnWord(state)
	position := slices.Index(steps[:], tracking.State(state))

	switch {
	case st.Plain:
		return word
	case state == string(tracking.TurnFailed):
		return "[=====x-] " + word
	case state == "reverted":
		return "[<------] rolled back"
	case state == string(tracking.Skipped):
		return "[skipped]"
	case position < 0: // not one of the steps
		return word
	case position == 0:
		return "[-------] " + word
	case position == len(steps)-1:
		return "[=======] " + word
	}
	return "[" + strings.Repeat("=", position) + ">" + strings.Repeat("-", 6-position) + "] " + word
}

// memberFor returns the FOR column of m: its time in the current step, or the duration of its completed upgrade.
func memberFor(v term.View, m *api.StatusMember) string {
	switch {
	case !m.Healthy && !situation.InFlight(m.State):
		return "" // its current health matters more than its past turn
	case m.State == string(tracking.Done) && m.Took > 0:
		return term.SpanText(time.Duration(m.Took * float64(time.Second)))
	case situation.InFlight(m.State) && m.Since != nil:
		return term.SpanText(v.Now.Sub(*m.Since))
	}
	return ""
}

// untilOf returns the next deadline to display for an upgrading member: its automatic rollback if it is restarting, or
// else the end of its current wait. It returns nil if there is neither. It ignores the time limit of the member's whole
// upgrade, which is an hour away and would be replaced by a nearer one a second later.
func untilOf(v term.View, s *api.Status, m *api.StatusMember) *time.Time {
	if situation.Restarting(m) && m.PutBackAt != nil {
		return m.PutBackAt
	}

	w := s.Waiting
	waitsForMember := w != nil && w.Member == m.ID
	if waitsForMember && situation.InFlight(m.State) && !w.Until.IsZero() {
		return &w.Until
	}
	return nil
}

// memberUntil returns the UNTIL column of m: its next deadline, or a note on its order or health.
func memberUntil(v term.View, s *api.Status, m *api.StatusMember) string {
	if until := untilOf(v, s, m); until != nil {
		return v.Clock(*until)
	}

	switch {
	case situation.InFlight(m.State):
		return ""
	case m.State == string(tracking.Pending) && deref(m.Reason) == reasons.LeaderGoesLast:
		return "goes last"
	case !m.Healthy && m.Ill != nil:
		return v.Yellow("not healthy for " + term.SpanText(v.Now.Sub(*m.Ill)))
	case !m.Healthy:
		return v.Yellow("not healthy")
	case m.NotServing != "":
		return v.Yellow("not serving")
	}
	return ""
}

// VersionOf returns the escaped version of m, or "?" if m has not reported one.
func VersionOf(m *api.StatusMember) string {
	return VersionText(m.Version)
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
