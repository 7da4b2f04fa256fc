package screen

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// Product returns the escaped product name, or "the server" if it is unknown.
func Product(s *api.Status) string {
	return cmp.Or(term.Clean(s.Product), "the server")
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

// VersionOf returns the escaped version of m, or "?" if m has not reported one.
func VersionOf(m *api.StatusMember) string {
	return VersionText(m.Version)
}

// wideScreen is the width from which tables have additional columns.
const wideScreen = 120

// memberLines returns the table of members in at most height lines. If not all fit, or the cluster is large, it has
// those that are upgrading or have problems. A standalone server needs no table.
func memberLines(v term.View, s *api.Status, height int) []string {
	members := s.Members
	if v.Brief || len(members) >= height {
		members, _ = notables(s, height-2) // the heading and the count of the others take a line each
	}
	if len(members) == 0 || (situation.Single(s) && s.Members[0].Role == "single") {
		return nil
	}

	// Zones take the column of the role where that is the same for nearly all members.
	showZones := hasZones(s) && (situation.Large(s) || s.Fleet != nil)
	table := term.Table{Min: []int{1}}
	heading := "ROLE"
	if showZones {
		heading = "ZONE"
	}
	table.Add("", "MEMBER", heading, "VERSION", "STATE", "NOTE")

	for _, m := range members {
		sign, note := memberNote(v, s, &m)
		place := m.Role
		if showZones {
			place = m.Zone
		}
		table.Add(sign, shortID(term.Clean(m.ID)), shortID(term.Clean(place)), shortID(startedVersion(s, &m)),
			stateText(v, s, &m), note)
	}

	lines := table.Lines()
	for i := range lines {
		lines[i] = term.Cut(lines[i], v.Width)
	}
	if more := len(s.Members) - len(members); more > 0 {
		lines = append(lines, fmt.Sprintf("   ... and %d more", more))
	}
	return lines
}

// stateText returns the state of m, with its time in the current step or the duration of its turn.
func stateText(v term.View, s *api.Status, m *api.StatusMember) string {
	state := stateWord(s, m)
	switch {
	case situation.Idle(*s):
		return state
	case m.State == string(tracking.Done) && m.Took > 0:
		return state + " in " + term.SpanText(time.Duration(m.Took*float64(time.Second)))
	case situation.InFlight(m.State) && m.Since != nil:
		return state + " for " + term.SpanText(v.Now.Sub(*m.Since))
	}
	return state
}

// memberNote returns the symbol that begins the row of m, and the note that ends it.
func memberNote(v term.View, s *api.Status, m *api.StatusMember) (sign, note string) {
	message := term.Clean(strings.TrimPrefix(deref(m.Message), m.ID+" ")) // the row names the member
	restart := s.RollingRestart
	switch {
	case restart.InProgress() && restart.Turn != nil && restart.Turn.Member == m.ID:
		return ">", "has its turn in the " + situation.RestartKind(restart)
	case situation.Excluded(s, m):
		return "", "excluded"
	case situation.InFlight(m.State) && situation.Working(s):
		return ">", message
	case !m.Healthy:
		return v.Failed(), cmp.Or(term.Clean(m.Silent), "not responding")
	case m.NotServing != "":
		return v.Failed(), "not serving: " + term.Clean(situation.ReasonOf(m.NotServing).Summary)
	case m.State == string(tracking.TurnFailed) && !situation.Idle(*s):
		return v.Failed(), message
	case m.Expected != "":
		return v.Yellow("!"), "does not run " + term.Clean(m.Expected)
	case situation.Idle(*s):
		return "", ""
	}
	return "", message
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

// notables selects up to n members of a large cluster: those with problems, and those being upgraded. Each group gets
// half of the rows if it needs them. The worst problems come first, as do the members that have been in their step the
// longest. rest counts those that did not fit, by the topic of their problem or as "in flight".
func notables(s *api.Status, n int) (shown []api.StatusMember, rest counts) {
	var troubled, busy []api.StatusMember
	kindOf := map[string]string{}
	for _, trouble := range situation.Troubles(s, s.ObservedAt) {
		if kindOf[trouble.Member.ID] == "" {
			kindOf[trouble.Member.ID] = trouble.Topic
			troubled = append(troubled, *trouble.Member)
		}
	}
	for _, m := range s.Members {
		// An idle cluster upgrades no member, whatever state the member has.
		if situation.InFlight(m.State) && !situation.Idle(*s) && kindOf[m.ID] == "" {
			kindOf[m.ID] = "in flight"
			busy = append(busy, m)
		}
	}
	slices.SortStableFunc(busy, func(a, b api.StatusMember) int {
		return cmp.Or(a.Since, &s.ObservedAt).Compare(*cmp.Or(b.Since, &s.ObservedAt))
	})

	n = max(n, 0)
	troubledRows := min(len(troubled), max((n+1)/2, n-len(busy)))
	busyRows := min(len(busy), n-troubledRows)
	rest = counts{}
	for _, m := range slices.Concat(troubled[troubledRows:], busy[busyRows:]) {
		rest[kindOf[m.ID]]++
	}
	return slices.Concat(troubled[:troubledRows], busy[:busyRows]), rest
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
