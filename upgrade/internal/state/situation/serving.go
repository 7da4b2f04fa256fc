package situation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Serving counts the members that serve clients.
type Serving struct {
	Count  int    `json:"count"`
	Total  int    `json:"total"`
	Needed int    `json:"needed"`        // MinAvailable in a fleet, and at least 1
	Why    string `json:"why,omitempty"` // why the other members are not serving
}

func (s Serving) String() string {
	return fmt.Sprintf("%d of %d members are serving", s.Count, s.Total)
}

// CountServing counts the members of s that serve clients, and summarizes why the others do not.
func CountServing(s *api.Status) Serving {
	count := Serving{Total: len(s.Members), Needed: max(1, cmp.Or(s.Fleet, &api.StatusFleet{}).MinAvailable)}
	out, parts := map[string][]string{}, []string(nil)
	for _, m := range s.Members {
		if reason := NotServing(s, &m); reason == "" {
			count.Count++
		} else {
			out[reason] = append(out[reason], m.ID)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(out)) {
		parts = append(parts, names(out[reason])+": "+ReasonOf(reason).Summary)
	}
	count.Why = strings.Join(parts, "; ")
	return count
}

// unavailable reports whether the status should report an outage (StateUnavailable): fewer members serve than are
// needed, and not merely for the duration of a planned restart.
func (m *moment) unavailable(serving Serving) bool {
	// Outside a fleet, a running or failed run determines the state, and thus the exit code of the status command.
	if m.Fleet == nil && (Working(&m.Status) || is(&m.Status, tracking.Failed)) {
		return false
	}
	unplanned := Migration(&m.Status) != "" || !Working(&m.Status) && !m.RollingRestart.InProgress() ||
		len(m.with(Overdue, Unready, Unresponsive, OutOfService)) > 0
	return serving.Total > 0 && serving.Count < serving.Needed && unplanned
}

// outage returns the critical finding that too few members are serving.
func (m *moment) outage(serving Serving) Finding {
	f := Finding{Topic: TopicServing, Severity: Critical, Headline: "No member is serving"}
	switch {
	case migrationFailed(&m.Status):
		f.Detail = Migration(&m.Status) + " has started a schema migration (NoWayBack), and is not ready on any member"
	case serving.Count > 0:
		f.Headline = fmt.Sprintf("Only %s; at least %d must (MinAvailable)", serving, serving.Needed)
	}
	return f
}
