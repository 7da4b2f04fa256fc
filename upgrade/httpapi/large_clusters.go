package httpapi

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// This file keeps the API usable with up to 20,000 members.

const (
	// maxResponse is the largest response that a Client reads. It allows 6 kB for each of 20,000 members. A member's
	// status takes about 0.8 kB, as does each failed check.
	maxResponse = 128 << 20

	// foldAbove is the number of members above which passing checks are collapsed. They take 8 kB per member.
	foldAbove = 1000

	// maxLearned is how many addresses from the status a watch tries before it returns to the configured servers.
	maxLearned = 20

	// With more than paceAbove members, a watch pauses after each change for paceEach per member. Such a run changes
	// many times a second, and every response lists all members.
	paceAbove = 100
	paceEach  = 200 * time.Microsecond
)

// foldChecks returns the check results of r. In a very large cluster, it limits the response's size by folding each
// member's checks that need no attention into one entry.
func foldChecks(r api.CheckReport) []api.Check {
	if len(r.Members) <= foldAbove {
		return r.Checks
	}

	passed := countOwnPassedChecks(r.Checks)
	var checks []api.Check
	folded := map[string]bool{}
	for _, c := range r.Checks {
		// A check that needs attention stays visible. The folded entry reports a pass on the member's own machine, so a
		// member without such a pass keeps all its checks.
		needsAttention := c.Result == api.Fail || c.Result == api.Skipped
		if needsAttention || passed[c.Member] == 0 {
			checks = append(checks, c)
			continue
		}

		// All other checks of this member are folded into one entry, which is added at the first of them.
		if folded[c.Member] {
			continue
		}
		folded[c.Member] = true
		checks = append(checks, api.Check{
			ID:       api.CheckOwn,
			Member:   c.Member,
			Severity: api.Blocker,
			Result:   api.Pass,
			At:       c.At,
			Title:    fmt.Sprintf("Checks of its own machine that pass: %d.", passed[c.Member]),
		})
	}
	return checks
}

// countOwnPassedChecks returns how many checks each member has passed on its own machine.
func countOwnPassedChecks(checks []api.Check) map[string]int {
	passed := map[string]int{}
	for _, c := range checks {
		if c.Result == api.Pass && c.Member != "" && !checkedRemotely(c.ID) {
			passed[c.Member]++
		}
	}
	return passed
}

// checkedRemotely reports whether one member performs the check id about another. Its result therefore does not show
// that the other member has checked its own machine.
func checkedRemotely(id string) bool {
	return slices.Contains([]string{api.CheckServerReady, "journal", api.CheckCertificate, api.CheckOlder}, id)
}

// pace returns how long a watch pauses after receiving s, to limit the load on large clusters.
func pace(s *api.Status) time.Duration {
	if s == nil || len(s.Members) <= paceAbove {
		return 0
	}
	return time.Duration(len(s.Members)) * paceEach
}
