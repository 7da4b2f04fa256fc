package decide

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// What keeps the values of the record small in a cluster of any size.
const (
	MaxMembers = 20_000 // of a run

	maxNamed  = 12  // members in one line
	namedAll  = 20  // up to so many members, a line that is about all of them names them all
	maxListed = 200 // members of a fleet that the run lists as stalled, and as having joined or left

	// Bytes of IDs in the plan. An earlier version that leads needs all of them there.
	planOfFleet   = tracking.MaxValue / 8
	planOfCluster = tracking.MaxValue / 2
	planAtMost    = tracking.MaxValue - 16<<10
)

// checkMemberLimit refuses a run with more than MaxMembers.
func (v View) checkMemberLimit() error {
	if len(v.Members) <= MaxMembers {
		return nil
	}
	return &api.Refusal{Kind: api.NotReady, Reason: reasons.TooManyMembers,
		Message: fmt.Sprintf("there are %d members, but a run supports at most %d", len(v.Members), MaxMembers),
		Remedy:  "split them into several fleets, each with its own name"}
}

// PlanMembers returns the members for the plan: all, or none if they are many and no program needs the list.
func (v View) PlanMembers() (ids []string) {
	size := v.idBytes()
	if v.Fleet && size > planOfFleet || size > planAtMost || size > planOfCluster && v.allKnowWaves(v.checkResult(v.Self)) {
		return nil
	}
	return memberIDs(v.Members)
}

// Plannable refuses a run whose plan would have to list more members than it can. own is the check of the local member.
func (v View) Plannable(own tracking.Checked) error {
	if size := v.idBytes(); !v.Fleet && size > planAtMost && !v.allKnowWaves(&own) {
		return &api.Refusal{Kind: api.NotReady, Reason: reasons.TooManyMembers,
			Message: fmt.Sprintf("the IDs of the %d members take %d bytes; the run includes a binary without wave support, whose limit is %d",
				len(v.Members), size, planAtMost),
			Remedy: "first install a release that supports waves by other means, or split the cluster"}
	}
	return nil
}

func (v View) idBytes() (size int) {
	for _, m := range v.Members {
		size += len(m.ID) + len(`"",`)
	}
	return size
}

func (v View) allKnowWaves(own *tracking.Checked) bool {
	return own != nil && own.Waves &&
		!slices.ContainsFunc(v.Members, func(m cluster.Member) bool { return m.Healthy && !v.Supports(string(m.ID), FeatureWaves) })
}

// list joins the first of items, and counts the rest.
func list(items []string, separator string) string {
	return listOf(items[:min(len(items), maxNamed)], len(items), separator)
}

// listOf joins first, which are the first of so many items, and counts the rest.
func listOf(first []string, items int, separator string) string {
	if items <= len(first) {
		return strings.Join(first, separator)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(first, separator), items-len(first))
}

// nameMembers names ids: all of them, unless they are many.
func nameMembers(ids []string) string {
	if len(ids) <= namedAll {
		return strings.Join(ids, " ")
	}
	return list(ids, " ")
}

// namesOrCount is few for the members that an upgrade has reached, of whom nobody needs the names.
func namesOrCount(ids []string) string {
	if len(ids) <= namedAll {
		return strings.Join(ids, " ")
	}
	return strconv.Itoa(len(ids)) + " members"
}

func memberIDs(members []cluster.Member) []string {
	return memberIDsWhere(members, func(string) bool { return true })
}

// describeVersions says which member runs what, from the members' own reports; in a large cluster, how many do.
func (v View) describeVersions() string {
	var all []string
	count := map[string]int{}
	for _, m := range v.Members {
		version := v.describeVersion(string(m.ID))
		if count[version]++; len(v.Members) <= namedAll {
			all = append(all, string(m.ID)+" "+version)
		}
	}
	if len(v.Members) <= namedAll {
		return strings.Join(all, ", ")
	}
	for _, version := range slices.Sorted(maps.Keys(count)) {
		all = append(all, fmt.Sprintf("%d on %s", count[version], version))
	}
	return list(all, ", ")
}
