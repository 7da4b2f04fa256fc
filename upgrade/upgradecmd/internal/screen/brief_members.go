package screen

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A notable is a member that a brief screen has a row for.
type notable struct {
	*api.StatusMember
	kind string // the topic of its trouble, or "in flight"
	note string
}

// notables selects up to n members for the abridged table of a large cluster: those with problems, and those being
// upgraded. Each group gets half of the rows if it needs them. The worst problems come first, as do the members that
// have been in their step the longest. rest counts those that did not fit, by kind.
func notables(v term.View, s *api.Status, n int) (shown []notable, rest counts) {
	troubled := troubledMembers(v, s)
	busy := busyMembers(v, s, troubled)

	// Troubled members get half of the rows, and any that the busy ones do not need.
	troubledRows := min(len(troubled), max((n+1)/2, n-len(busy)))
	busyRows := min(len(busy), n-troubledRows)

	rest = counts{}
	for _, m := range slices.Concat(troubled[troubledRows:], busy[busyRows:]) {
		rest[m.kind]++
	}
	return slices.Concat(troubled[:troubledRows], busy[:busyRows]), rest
}

// troubledMembers returns the members that have problems, each once and with its worst.
func troubledMembers(v term.View, s *api.Status) []notable {
	var troubled []notable
	listed := map[string]bool{}
	for _, trouble := range situation.Troubles(s, v.Now) {
		if listed[trouble.Member.ID] {
			continue
		}
		listed[trouble.Member.ID] = true

		note := strings.TrimSuffix(trouble.Headline+": "+trouble.Detail, ": ")
		if trouble.Topic == situation.Failed { // the state column already shows the failure
			note = trouble.Detail
		}
		troubled = append(troubled, notable{StatusMember: trouble.Member, kind: trouble.Topic, note: note})
	}
	return troubled
}

// busyMembers returns the members that are being upgraded and are not among except. Those that have been in their step
// the longest come first.
func busyMembers(v term.View, s *api.Status, except []notable) []notable {
	listed := map[string]bool{}
	for _, m := range except {
		listed[m.ID] = true
	}

	var busy []notable
	for i, m := range s.Members {
		// An idle cluster upgrades no member, whatever state the member has.
		if situation.InFlight(m.State) && !situation.Idle(*s) && !listed[m.ID] {
			busy = append(busy, notable{StatusMember: &s.Members[i], kind: "in flight", note: deref(m.Message)})
		}
	}

	since := func(m notable) time.Time {
		if m.Since == nil {
			return v.Now
		}
		return *m.Since
	}
	slices.SortStableFunc(busy, func(a, b notable) int { return since(a).Compare(since(b)) })
	return busy
}

func (c counts) sum() (n int) {
	for _, count := range c {
		n += count
	}
	return n
}

// minRows is the minimum number of member rows on a brief screen.
const minRows = 2

// rowLines returns a table of the members that are upgrading or have problems, fitted to height lines, or nil if there
// are none.
func rowLines(v term.View, s *api.Status, height int) []string {
	// The heading takes a line. If not all members fit, the count of the others takes another.
	shown, rest := notables(v, s, max(height-1, minRows))
	if len(rest) > 0 {
		shown, rest = notables(v, s, max(height-2, minRows))
	}
	if len(shown) == 0 {
		return nil
	}

	lines := notableTable(v, s, shown)
	if len(rest) > 0 {
		lines = append(lines, moreLine(v, rest))
	}
	for i := range lines {
		lines[i] = term.Cut(lines[i], v.Width)
	}
	return lines
}

// notableTable returns a heading, and a row for each of members.
func notableTable(v term.View, s *api.Status, members []notable) []string {
	showZones := zoneColumnFits(v, members) && hasZones(s)

	table := term.Table{Min: []int{1}}
	heading := []string{"", "MEMBER"}
	if showZones {
		heading = append(heading, "ZONE")
	}
	heading = append(heading, "VERSION", "STATE", "FOR", "NOTE")
	table.Add(heading...)

	for _, m := range members {
		id := term.Clean(m.ID)
		version := shortID(startedVersion(s, m.StatusMember))
		note := strings.TrimSuffix(term.Clean(m.note), ".")
		note = strings.TrimPrefix(note, id+" ") // the row already names the member

		row := []string{m.sign(v), shortID(id)}
		if showZones {
			row = append(row, shortID(term.Clean(m.Zone)))
		}
		row = append(row, version, stateWord(s, m.StatusMember), memberFor(v, m.StatusMember), note)
		table.Add(row...)
	}
	return table.Lines()
}

// zoneColumnFits reports whether a table of members has space for their zones. Long names leave none on a narrow
// screen, where the counts by zone above the table have to do.
func zoneColumnFits(v term.View, members []notable) bool {
	longNames := slices.ContainsFunc(members, func(m notable) bool { return len(m.ID)+len(m.Zone) > idWidth })
	return v.Width >= wideScreen || !longNames
}

// sign returns the symbol that begins the row of m.
func (m notable) sign(v term.View) string {
	switch m.kind {
	case "failed":
		return v.Failed()
	case "in flight":
		return ">"
	}
	return v.Yellow("!")
}

// moreLine returns the last line of an abridged member table, such as "... and 7 more: 4 failed, 3 in flight; see
// --all". rest counts the omitted members by kind.
func moreLine(v term.View, rest counts) string {
	const all = "; see --all"
	head := fmt.Sprintf("   ... and %d more: ", rest.sum())
	parts := rest.parts("%d %s")
	if len(parts) == 1 {
		return fmt.Sprintf("   ... and %d more %s%s", rest.sum(), rest.keys()[0], all)
	}
	if n := fitting(parts, 2, v.Width-len(head+all+", ...")); n < len(parts) {
		parts = append(parts[:n], "...")
	}
	return head + strings.Join(parts, ", ") + all
}
