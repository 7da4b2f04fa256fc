package httpapi

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// What keeps the API usable with up to 20,000 members.

const (
	// maxResponse is how many bytes of an answer a Client reads. Each of 20,000 members may take 6 kB of that: its status needs
	// about 0.8 kB, and so does each of its checks that fails.
	maxResponse = 128 << 20

	// foldAbove is the number of members above which the checks that pass are not listed. They take 8 kB for each member.
	foldAbove = 1000

	// maxLearned is how many addresses from the status a watch tries before it asks its own servers again.
	maxLearned = 20

	// paceAbove is the number of members above which a watch pauses after each change, by paceEach for each of them. Such a
	// run changes many times a second, and each answer has all members.
	paceAbove = 100
	paceEach  = 200 * time.Microsecond
)

// foldChecks returns the checks of r. In a large report, a member that has checked its machine has one check in place of all
// that have passed there, or are left to the run.
func foldChecks(r api.CheckReport) []api.Check {
	if len(r.Members) <= foldAbove {
		return r.Checks
	}
	passed := map[string]int{}
	for _, c := range r.Checks {
		if c.Result == api.Pass && c.Member != "" && !checkedRemotely(c.ID) {
			passed[c.Member]++
		}
	}
	var checks []api.Check
	folded := map[string]bool{}
	for _, c := range r.Checks {
		switch {
		case passed[c.Member] == 0, c.Result == api.Fail, c.Result == api.Skipped:
			checks = append(checks, c)
		case !folded[c.Member]:
			folded[c.Member] = true
			checks = append(checks, api.Check{ID: api.CheckOwn, Member: c.Member, Severity: api.Blocker, Result: api.Pass, At: c.At,
				Title: fmt.Sprintf("Checks of its own machine that pass: %d.", passed[c.Member])})
		}
	}
	return checks
}

// checkedRemotely reports whether a check of a member may be there although the member has made none itself.
func checkedRemotely(id string) bool {
	return slices.Contains([]string{"server-ready", "journal", api.CheckCertificate, api.CheckOlder}, id)
}

// pace is how long a watch pauses after it has seen s.
func pace(s *api.Status) time.Duration {
	if s == nil || len(s.Members) <= paceAbove {
		return 0
	}
	return time.Duration(len(s.Members)) * paceEach
}
