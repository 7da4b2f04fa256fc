package screen

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/stable"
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
	var troubled, busy []notable
	listed := map[string]bool{}
	for _, t := range situation.Troubles(s, v.Now) {
		if note := strings.TrimSuffix(t.Headline+": "+t.Detail, ": "); !listed[t.Member.ID] {
			if t.Topic == situation.Failed { // the state column already shows the failure
				note = t.Detail
			}
			troubled = append(troubled, notable{t.Member, t.Topic, note})
			listed[t.Member.ID] = true
		}
	}
	for i, m := range s.Members {
		if situation.InFlight(m.State) && !situation.Idle(*s) && !listed[m.ID] {
			busy = append(busy, notable{&s.Members[i], "in flight", deref(m.Message)})
		}
	}
	stable.Sort(busy, func(a, b notable) int { return cmp.Or(a.Since, &v.Now).Compare(*cmp.Or(b.Since, &v.Now)) })
	failing := min(len(troubled), max(n-len(busy), (n+1)/2))
	working := min(len(busy), n-failing)
	rest = counts{}
	for _, m := range slices.Concat(troubled[failing:], busy[working:]) {
		rest[m.kind]++
	}
	return slices.Concat(troubled[:failing], busy[:working]), rest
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
	shown, rest := notables(v, s, max(height-1, minRows))
	if len(rest) > 0 {
		shown, rest = notables(v, s, max(height-2, minRows))
	}
	if len(shown) == 0 {
		return nil
	}
	// Long names leave no space for zones, which are counted above the table.
	zones := hasZones(s) && (v.Width >= 120 || !slices.ContainsFunc(shown, func(m notable) bool { return len(m.ID)+len(m.Zone) > idWidth }))
	t := term.Table{Min: []int{1}}
	add := func(sign, id, zone string, cells ...string) {
		if zones {
			cells = append([]string{zone}, cells...)
		}
		t.Add(append([]string{sign, id}, cells...)...)
	}
	add("", "MEMBER", "ZONE", "VERSION", "STATE", "FOR", "NOTE")
	for _, m := range shown {
		sign := v.Yellow("!")
		id := term.Clean(m.ID)
		switch m.kind {
		case "failed":
			sign = v.Failed()
		case "in flight":
			sign = ">"
		}
		note := strings.TrimPrefix(strings.TrimSuffix(term.Clean(m.note), "."), id+" ")
		add(sign, shortID(id), shortID(term.Clean(m.Zone)), shortID(startedVersion(s, m.StatusMember)), stateWord(s, m.StatusMember),
			memberFor(v, m.StatusMember), note)
	}
	lines := t.Lines()
	if len(rest) > 0 {
		lines = append(lines, moreLine(v, rest))
	}
	for i := range lines {
		lines[i] = term.Cut(lines[i], v.Width)
	}
	return lines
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
