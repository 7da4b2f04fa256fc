package situation

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// startCommand returns the command line to suggest for verb, which checks or starts an upgrade. It adds the flags
// without which the server would refuse, such as skipping the readiness check, and the last run's rollout options.
func startCommand(s *api.Status, verb string) []string {
	words := append([]string{verb}, exclusionFlags(s, nil)...)

	someNotReady := slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
		return m.NotServing == reasons.ServerNotReady || m.NotServing == reasons.ReadyHookNotReady
	})
	if someNotReady {
		words = append(words, "--skip-check", serverReady)
	}

	return append(words, rolloutFlags(s)...)
}

// rolloutFlags returns the flags that repeat the waves and limits of the last run.
func rolloutFlags(s *api.Status) []string { return strings.Fields(rollout.Flags(Rollout(s))) }

// repeatedFlags returns the flags that repeat the last run's excluded members and skipped checks, since a new run
// inherits neither. It also excludes the members in without.
func repeatedFlags(s *api.Status, without []string) []string {
	flags := exclusionFlags(s, without)
	for _, check := range runOf(s).Overrides {
		appliesOnce := check == failedBefore || check == nextUpgrade || check == api.CheckBusy
		if !appliesOnce {
			flags = append(flags, "--skip-check", check)
		}
	}
	return flags
}

// rollbackFlags is like repeatedFlags for a rollback. That has no check of the data hook, and skipping one would suggest
// that the database is no obstacle.
func rollbackFlags(s *api.Status, without []string) []string {
	flags := repeatedFlags(s, without)
	if i := slices.Index(flags, dataHook); i > 0 && flags[i-1] == "--skip-check" {
		return slices.Delete(flags, i-1, i+1)
	}
	return flags
}

// exclusionFlags returns the --forget flags for the members in without, and for those that are already excluded and
// still down. It adds --allow-outage if a run needs that.
func exclusionFlags(s *api.Status, without []string) []string {
	sorted := slices.Sorted(slices.Values(without))
	excluded := ids(s, func(m api.StatusMember) bool {
		_, named := slices.BinarySearch(sorted, m.ID)
		stillDown := Excluded(s, &m) && !m.Healthy
		return named || stillDown
	})
	flags := forgetFlags(s, excluded)

	// An outage that the last run allowed stays allowed, unless the members that it excluded have returned.
	lastRun := runOf(s)
	allReturned := len(lastRun.Forgotten) > 0 && len(excluded) == 0
	stillAllowed := lastRun.AllowOutage && !allReturned
	if stillAllowed || needsOutage(s, excluded) {
		flags = append(flags, "--allow-outage")
	}
	return flags
}

// needsOutage reports whether the cluster cannot spare a member for a restart, given the members that are excluded.
func needsOutage(s *api.Status, excluded []string) bool {
	if s.Fleet != nil {
		// A fleet of exactly its minimum size has no member to spare.
		return len(s.Members) == s.Fleet.MinAvailable
	}
	if Single(s) {
		// A standalone server is always down during its restart, so its upgrade needs no permission for that.
		return false
	}

	var voters, available int
	for _, member := range s.Members {
		if member.Role != "voter" && member.Role != "leader" {
			continue
		}
		voters++
		// A member is unavailable only if it is both silent and excluded. The run waits for the other silent ones.
		if member.Healthy || !slices.Contains(excluded, member.ID) {
			available++
		}
	}

	quorum := voters/2 + 1
	availableDuringRestart := available - 1
	return voters > 0 && availableDuringRestart < quorum
}

// forgetFlags returns the --forget flags that exclude members. In a large cluster, a long list becomes the placeholder
// ID.
func forgetFlags(s *api.Status, members []string) []string {
	const maxLength = 36
	if Large(s) && len(members) > 1 && len(strings.Join(members, " --forget ")) > maxLength {
		return []string{"--forget", "ID"}
	}

	var flags []string
	for _, id := range members {
		flags = append(flags, "--forget", id)
	}
	return flags
}
