package upgradecmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A notable is a member that a brief screen has a row for.
type notable struct {
	*api.StatusMember
	kind string // of its trouble, or its state in flight
	note string
}

// troubles are the kinds of trouble, the worst first.
var troubles = []string{"failed", "overdue", "alarmed", "replaced", "refusing", "drifted", "on trial", "not serving", "not answering",
	"with a note"}

// troubleOf says what is wrong with m; "" if nothing is.
func troubleOf(v term.View, s api.Status, m api.StatusMember) (kind, note string) {
	switch {
	case m.State == string(tracking.TurnFailed) && !idle(s):
		return "failed", cmp.Or(deref(m.Message), deref(m.Reason))
	case mayHang(v, m):
		return "overdue", "not back from its restart"
	case inFlight(m.State) && !idle(s), givenUp(s, m):
		return "", ""
	case m.Bake != nil && m.Bake.Alarm != "":
		return "alarmed", m.Bake.Alarm
	case !m.Healthy:
		return "not answering", cmp.Or(m.Silent, "does not answer")
	case m.AtPath == api.AtPathNone:
		return "replaced", "its program is gone"
	case m.AtPath != "":
		return "replaced", "its program was replaced"
	case staged(s) && !m.Holds && deref(m.Message) != "":
		return "refusing", *m.Message
	case expected(s, m) != "":
		return "drifted", "should run " + expected(s, m) + "." + catchUpText(s, m)
	case m.OnTrial:
		return "on trial", "still on trial"
	case holdsUp(s, m):
		return "not serving", "does not serve; the run waits for it"
	case m.Certificate != nil:
		return "with a note", "certificate ends " + expiryText(*m.Certificate)
	case m.Data != nil && m.Data.Outcome != "" && m.Data.Outcome != tracking.DataKept:
		return "with a note", "data " + m.Data.Outcome + ": " + m.Data.Text
	}
	return "", ""
}

// holdsUp reports whether m is among those out of service that a limit of the run waits for.
func holdsUp(s api.Status, m api.StatusMember) bool {
	w := s.Waiting
	return w != nil && (w.Reason == reasons.TooManyDown || w.Reason == reasons.QuorumAtRisk) && slices.Contains(w.Because, m.ID)
}

// notables chooses n of the members that are in trouble or in flight, and counts the others by kind. Neither group pushes the
// other out. The worst trouble comes first, and the turns that have been longest in their state.
func notables(v term.View, s api.Status, n int) (shown []notable, rest counts) {
	var troubled, busy []notable
	for i, m := range s.Members {
		if kind, note := troubleOf(v, s, m); kind != "" {
			troubled = append(troubled, notable{&s.Members[i], kind, note})
		} else if inFlight(m.State) && !idle(s) {
			busy = append(busy, notable{&s.Members[i], "in flight", deref(m.Message)})
		}
	}
	slices.SortStableFunc(troubled, func(a, b notable) int { return slices.Index(troubles, a.kind) - slices.Index(troubles, b.kind) })
	slices.SortStableFunc(busy, func(a, b notable) int { return cmp.Or(a.Since, &v.Now).Compare(*cmp.Or(b.Since, &v.Now)) })
	ill := min(len(troubled), max(n-len(busy), (n+1)/2))
	working := min(len(busy), n-ill)
	rest = counts{}
	for _, m := range slices.Concat(troubled[ill:], busy[working:]) {
		rest[m.kind]++
	}
	return slices.Concat(troubled[:ill], busy[:working]), rest
}

func (c counts) sum() (n int) {
	for _, count := range c {
		n += count
	}
	return n
}

// minRows is how many members a brief screen shows however much else it has to say.
const minRows = 2

// rowLines is the table of a brief screen, in room lines; none if nobody is in flight or in trouble.
func rowLines(v term.View, s api.Status, room int) []string {
	shown, rest := notables(v, s, max(room-1, minRows))
	if len(rest) > 0 {
		shown, rest = notables(v, s, max(room-2, minRows))
	}
	if len(shown) == 0 {
		return nil
	}
	// Long names leave no room for zones; their counts stand above.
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
		sign, id := v.Yellow("!"), term.Clean(m.ID)
		switch m.kind {
		case "failed":
			sign = v.Failed()
		case "in flight":
			sign = ">"
		}
		note := strings.TrimPrefix(strings.TrimSuffix(term.Clean(m.note), "."), id+" ")
		add(sign, shortID(id), shortID(term.Clean(m.Zone)), shortID(startedVersion(s, *m.StatusMember)), stateWord(s, *m.StatusMember),
			memberFor(v, *m.StatusMember), note)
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

// moreLine counts the members that have no row.
func moreLine(v term.View, rest counts) string {
	const all = "; see --all"
	head, parts := fmt.Sprintf("   ... and %d more: ", rest.sum()), rest.parts("%d %s")
	if len(parts) == 1 {
		return fmt.Sprintf("   ... and %d more %s%s", rest.sum(), rest.keys()[0], all)
	}
	if n := fitting(parts, 2, v.Width-len(head+all+", ...")); n < len(parts) {
		parts = append(parts[:n], "...")
	}
	return head + strings.Join(parts, ", ") + all
}
