package situation

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// startCommand returns the command line to suggest for verb, which checks or starts an upgrade. It adds the flags
// without which the server would refuse, such as skipping the readiness check, and the last run's rollout options.
func startCommand(s *api.Status, verb string) []string {
	words := append([]string{verb}, exclusions(s, nil)...)
	if slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		return m.NotServing == reasons.ServerNotReady || m.NotServing == reasons.ReadyHookNotReady
	}) {
		words = append(words, "--skip-check", serverReady)
	}
	return append(words, strings.Fields(rollout.Flags(Rollout(s)))...)
}

// options returns the flags that repeat the last run's excluded members and skipped checks, since a new run inherits
// neither. It also excludes the members in without.
func options(s *api.Status, without []string) []string {
	words := exclusions(s, without)
	for _, check := range cmp.Or(s.Run, &api.StatusRun{}).Overrides {
		if check != failedBefore && check != nextUpgrade && check != api.CheckBusy { // these skips apply only once
			words = append(words, "--skip-check", check)
		}
	}
	return words
}

// exclusions returns the --forget flags for the members in without, and for those that are already excluded and still
// down. It adds --allow-outage if the remaining members cannot spare one, or if the last run allowed an outage and the
// excluded members have not returned.
func exclusions(s *api.Status, without []string) []string {
	voters := 0
	left := 0
	named := slices.Sorted(slices.Values(without))
	without = ids(s, func(m api.StatusMember) bool {
		_, out := slices.BinarySearch(named, m.ID)
		out = out || Excluded(s, &m) && !m.Healthy
		if s.Fleet == nil && (m.Role == "voter" || m.Role == "leader") {
			if voters++; !out || m.Healthy {
				left++
			}
		}
		return out
	})
	inherited := s.Run != nil && s.Run.AllowOutage && (len(s.Run.Forgotten) == 0 || len(without) > 0)
	tight := voters > 0 && !Single(s) && left-1 <= voters/2 || s.Fleet != nil && len(s.Members) == s.Fleet.MinAvailable
	if inherited || tight {
		return append(forget(s, without), "--allow-outage")
	}
	return forget(s, without)
}

// forget returns the --forget flags that exclude members. In a large cluster, a long list becomes the placeholder ID.
func forget(s *api.Status, members []string) (words []string) {
	if Large(s) && len(members) > 1 && len(strings.Join(members, " --forget ")) > 36 {
		members = []string{"ID"}
	}
	for _, id := range members {
		words = append(words, "--forget", id)
	}
	return words
}
