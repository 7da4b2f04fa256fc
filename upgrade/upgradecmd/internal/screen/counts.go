package screen

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// counts maps a version, state or zone to its number of members.
type counts map[string]int

// keys returns the counted names, such as versions or zones, in display order: most members first, and then by name.
func (c counts) keys() []string {
	return slices.SortedFunc(maps.Keys(c), func(a, b string) int { return cmp.Or(c[b]-c[a], strings.Compare(a, b)) })
}

// parts returns a phrase such as "3 on 1.2.0" for each entry, the largest count first. format takes the count and then
// the key.
func (c counts) parts(format string) []string {
	parts := c.keys()
	for i, key := range parts {
		parts[i] = fmt.Sprintf(format, c[key], shortID(key))
	}
	return parts
}

// oneLine joins parts with commas. On an abridged screen, it keeps only those that fit after a label, and counts the
// rest.
func oneLine(v term.View, parts []string) string {
	const label, more = 11, len(" and 1000 more")
	if !v.Brief || fitting(parts, 2, v.Width-label) == len(parts) {
		return strings.Join(parts, ", ")
	}
	return andMore(parts, fitting(parts, 2, v.Width-label-more), ", ")
}

func zoneText(zone string) string { return cmp.Or(term.Clean(zone), "(none)") }

func hasZones(s *api.Status) bool {
	return slices.ContainsFunc(s.Members, func(m api.StatusMember) bool { return m.Zone != "" })
}

// stateWord returns the one-word state under which m is listed and counted. That is its health if there is no upgrade
// ("silent" if it does not respond), whether it has the archive if a release is staged, and otherwise its upgrade step.
func stateWord(s *api.Status, m *api.StatusMember) string {
	switch {
	case situation.Idle(*s) && m.Healthy && m.NotServing != "":
		return "unavailable"
	case situation.Idle(*s) && m.Healthy:
		return "healthy"
	case situation.Idle(*s):
		return "silent"
	case situation.Staged(s) && m.Holds:
		return "verified"
	case situation.Staged(s):
		return "unverified"
	}
	return TurnWord(m.State)
}

// A census counts the members of a status.
type census struct {
	versions, states, zones counts
	doneIn, busyIn          counts // by zone
	inFlight, silent        int    // unresponsive members are not in flight
}

// censusOf counts the members of s by version, state and zone, for the summary that replaces a large cluster's member
// list.
func censusOf(s *api.Status) census {
	c := census{versions: counts{}, states: counts{}, zones: counts{}, doneIn: counts{}, busyIn: counts{}}
	for _, m := range s.Members {
		zone := zoneText(m.Zone)
		c.versions[VersionOf(&m)]++
		c.states[stateWord(s, &m)]++
		c.zones[zone]++
		c.countProgress(s, &m, zone)
	}

	if !hasZones(s) {
		c.zones = nil
	}
	return c
}

// countProgress counts m, a member in zone, as in flight while it is being upgraded, or else as silent if it is
// unhealthy. It also counts m as done if it runs the new version and its turn is over.
func (c *census) countProgress(s *api.Status, m *api.StatusMember, zone string) {
	hasTurn := situation.InFlight(m.State)
	switch {
	case hasTurn && !situation.Idle(*s):
		c.inFlight++
		c.busyIn[zone]++
	case !m.Healthy:
		c.silent++
	}

	onTarget := s.Run != nil && m.Version == s.Run.To
	if onTarget && !hasTurn {
		c.doneIn[zone]++
	}
}

// statesText formats the number of members in each state, such as "3 done, 1 in flight, 5 pending".
func (c census) statesText() string {
	states := c.mergedStates()

	// The usual states come first, in a fixed order.
	usual := []string{"done", "in flight", "pending", "skipped", "failed"}
	others := slices.DeleteFunc(states.keys(), func(state string) bool { return slices.Contains(usual, state) })
	var parts []string
	for _, state := range slices.Concat(usual, others) {
		if states[state] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", states[state], state))
		}
	}

	text := strings.Join(parts, ", ")
	if c.silent > 0 {
		text += fmt.Sprintf("; %d not answering", c.silent)
	}
	return strings.TrimPrefix(text, "; ")
}

// mergedStates returns the number of members in each state, with all steps of a member's turn as the one state "in
// flight". It omits the state "silent", for which c.silent stands.
func (c census) mergedStates() counts {
	states := maps.Clone(c.states)
	maps.DeleteFunc(states, func(state string, _ int) bool {
		return situation.InFlight(state) || state == preparing || state == "silent"
	})
	states["in flight"] = c.inFlight
	return states
}

// zoneParts returns the progress of each zone, starting with those being upgraded. Outside a run, it returns their
// sizes.
func (c census) zoneParts(s *api.Status) []string {
	if s.Status != string(tracking.Working) && !situation.Ended(s) {
		return c.zones.parts("%d in %s")
	}
	parts := slices.SortedStableFunc(maps.Keys(c.zones), func(a, b string) int {
		return cmp.Or(min(c.busyIn[b], 1)-min(c.busyIn[a], 1), strings.Compare(a, b))
	})
	for i, zone := range parts {
		parts[i] = fmt.Sprintf("%s %d/%d", shortID(zone), c.doneIn[zone], c.zones[zone])
	}
	parts[0] += " done"
	return parts
}

// countLines returns lines that count the members of a large cluster by state, version and zone.
func countLines(v term.View, s *api.Status) []string {
	if !situation.Large(s) {
		return nil
	}
	c := censusOf(s)
	lines := labelled(v, "Members", c.statesText())
	lines = append(lines, labelled(v, "Versions", oneLine(v, c.versions.parts("%d on %s")))...)
	if len(c.zones) > 0 {
		lines = append(lines, labelled(v, "Zones", oneLine(v, c.zoneParts(s)))...)
	}
	return lines
}

// countsPlain returns key=value lines that count the members of a large cluster by state, version and zone.
func countsPlain(v term.View, s *api.Status) (lines []string) {
	if !situation.Large(s) {
		return nil
	}
	c := censusOf(s)
	add := func(label string, of counts) {
		if len(of) > 0 {
			lines = append(lines, label+of.pairs(v))
		}
	}
	add("states", c.states)
	add("versions", c.versions)
	add("zones", c.zones)
	return lines
}

// pairs formats c as key=value pairs, each after a gap. Abridged output has the largest few, and counts the others.
func (c counts) pairs(v term.View) string {
	text := ""
	for i, key := range c.keys() {
		if v.Brief && i == situation.MaxListed {
			return text + fmt.Sprintf("  more=%d", len(c)-i)
		}
		text += fmt.Sprintf("  %s=%d", strings.ReplaceAll(key, " ", `\x20`), c[key])
	}
	return text
}
