package screen

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// inUpgradeOrder returns a copy of members sorted by progress, with a pending leader last.
func inUpgradeOrder(members []api.StatusMember) []api.StatusMember {
	sorted := slices.Clone(members)
	slices.SortStableFunc(sorted, func(a, b api.StatusMember) int { return rank(&a) - rank(&b) })
	return sorted
}

// rank returns the position of m in the table: done, in progress or failed, pending, and finally a pending leader.
func rank(m *api.StatusMember) int {
	switch {
	case m.State == string(tracking.Done), m.State == string(tracking.Skipped):
		return 0
	case m.State != string(tracking.Pending):
		return 1
	case m.Role == "leader":
		return 3
	}
	return 2
}

// fit selects the members to show in n lines. It prefers failed, upgrading and unhealthy members, and reserves one line
// for a summary of the rest.
func fit(all []api.StatusMember, n int) (shown, rest []api.StatusMember) {
	if len(all) <= n {
		return all, nil
	}
	keep := mostUrgentIndexes(all, max(n-1, 1))

	for i, m := range all {
		if keep[i] {
			shown = append(shown, m)
		} else {
			rest = append(rest, m)
		}
	}
	return shown, rest
}

// mostUrgentIndexes returns the set of the indexes of the n most urgent members. Earlier members win a tie.
func mostUrgentIndexes(members []api.StatusMember, n int) map[int]bool {
	byUrgency := make([]int, len(members))
	for i := range byUrgency {
		byUrgency[i] = i
	}
	slices.SortStableFunc(byUrgency, func(a, b int) int { return urgency(&members[b]) - urgency(&members[a]) })

	chosen := make(map[int]bool, n)
	for _, i := range byUrgency[:n] {
		chosen[i] = true
	}
	return chosen
}

// urgency rates how important it is to show m when not all members fit. Higher is more important.
func urgency(m *api.StatusMember) int {
	switch {
	case m.State == string(tracking.TurnFailed) || m.State == "reverted":
		return 3
	case situation.InFlight(m.State):
		return 2
	case !m.Healthy:
		return 1
	}
	return 0
}

// restText counts the members that did not fit on the screen, by state.
func restText(rest []api.StatusMember) string {
	count := map[string]int{}
	var order []string
	for _, m := range rest {
		if count[m.State] == 0 {
			order = append(order, m.State)
		}
		count[m.State]++
	}
	parts := make([]string, 0, len(order))
	for _, state := range order {
		parts = append(parts, fmt.Sprintf("%d %s", count[state], term.Clean(state)))
	}
	return fmt.Sprintf("%d more: %s", len(rest), strings.Join(parts, ", "))
}
