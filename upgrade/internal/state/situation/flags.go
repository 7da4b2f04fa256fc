package situation

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// startCommand returns a verb that checks or starts an upgrade, with the options that the cluster needs.
func startCommand(s api.Status, verb string) []string {
	words := append([]string{verb}, exclusions(s, nil)...)
	if slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		return m.NotServing == reasons.ServerNotReady || m.NotServing == reasons.ReadyHookNotReady
	}) {
		words = append(words, "--skip-check", serverReady)
	}
	return append(words, strings.Fields(rollout.Flags(Rollout(s)))...)
}

// options returns exclusions, and the checks that the last run has skipped: a new run inherits neither.
func options(s api.Status, without []string) []string {
	words := exclusions(s, without)
	for _, check := range cmp.Or(s.Run, &api.StatusRun{}).Overrides {
		if check != failedBefore && check != nextUpgrade && check != api.CheckBusy { // about one binary, or one moment
			words = append(words, "--skip-check", check)
		}
	}
	return words
}

// exclusions returns the flags for a run without those members, and without the ones that are excluded already.
// They allow an outage if the other members cannot spare one, or if the last run did and no member has returned.
func exclusions(s api.Status, without []string) []string {
	voters, left, named := 0, 0, slices.Sorted(slices.Values(without))
	without = ids(s, func(m api.StatusMember) bool {
		_, out := slices.BinarySearch(named, m.ID)
		out = out || Excluded(s, m) && !m.Healthy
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

// forget returns the flags that exclude members. For many members of a large cluster it shows only their form.
func forget(s api.Status, members []string) (words []string) {
	if Large(s) && len(members) > 1 && len(strings.Join(members, " --forget ")) > 36 {
		members = []string{"ID"}
	}
	for _, id := range members {
		words = append(words, "--forget", id)
	}
	return words
}
