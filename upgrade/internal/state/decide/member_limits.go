package decide

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// These limits keep the values in the record small in a cluster of any size.
const (
	MaxMembers = 20_000 // members that a run supports

	maxNamed  = 12  // members named in an abbreviated list
	namedAll  = 20  // members up to which a list is not abbreviated
	maxListed = 200 // members of a fleet that the run lists as stalled, and as having joined or left

	// These limit the bytes of member IDs in the plan. A leader with an older library version needs the full list, so a
	// cluster, where such a leader is possible, keeps it longer than a fleet.
	planOfFleet   = tracking.MaxValue / 8
	planOfCluster = tracking.MaxValue / 2
	planAtMost    = tracking.MaxValue - 16<<10
)

// checkMemberLimit refuses a run with more than MaxMembers.
func (v *View) checkMemberLimit() error {
	if len(v.Members) <= MaxMembers {
		return nil
	}
	return &api.Refusal{
		Kind:    api.NotReady,
		Reason:  reasons.TooManyMembers,
		Message: fmt.Sprintf("there are %d members, but a run supports at most %d", len(v.Members), MaxMembers),
		Remedy:  "split them into several fleets, each with its own name",
	}
}

// PlanMembers returns the member IDs to store in the plan. It returns nil if the list is large and no binary in the run
// needs it. This library version grants turns without the list.
func (v *View) PlanMembers() (ids []string) {
	size := v.idBytes()
	switch {
	case size > planAtMost:
		return nil
	case size > planOfFleet && v.Fleet:
		return nil
	case size > planOfCluster && v.allKnowWaves(v.checkResult(v.Self)):
		return nil
	}
	return memberIDs(v.Members)
}

// Plannable returns a refusal if the member IDs do not fit in the stored plan, although a binary with an older library
// version needs them there. own is the local member's check result, which describes the new binary.
func (v *View) Plannable(own tracking.Checked) error {
	size := v.idBytes()
	if v.Fleet || size <= planAtMost || v.allKnowWaves(&own) {
		return nil
	}

	return &api.Refusal{
		Kind:   api.NotReady,
		Reason: reasons.TooManyMembers,
		Message: fmt.Sprintf("the IDs of the %d members take %d bytes; "+
			"the run includes a binary without wave support, whose limit is %d", len(v.Members), size, planAtMost),
		Remedy: "first install a release that supports waves by other means, or split the cluster",
	}
}

// idBytes returns the approximate size of all member IDs as a JSON list.
func (v *View) idBytes() (size int) {
	for _, m := range v.Members {
		size += len(m.ID) + len(`"",`)
	}
	return size
}

// allKnowWaves reports whether all healthy members support waves, and so does the target binary according to own, the
// local check result. Wave support (upgrading in batches) identifies the library versions that need no member list in
// the plan.
func (v *View) allKnowWaves(own *tracking.Checked) bool {
	if own == nil || !own.Waves {
		return false
	}
	lacksWaves := func(m cluster.Member) bool { return m.Healthy && !v.Supports(string(m.ID), features.Waves) }
	return !slices.ContainsFunc(v.Members, lacksWaves)
}

// list joins up to maxNamed items, followed by "and N more" for the rest.
func list(items []string, separator string) string {
	return listOf(items[:min(len(items), maxNamed)], len(items), separator)
}

// listOf joins first, the beginning of a list of length items, followed by "and N more" for the rest.
func listOf(first []string, items int, separator string) string {
	if items <= len(first) {
		return strings.Join(first, separator)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(first, separator), items-len(first))
}

// nameMembers joins ids for a message, and abbreviates the list if it is longer than namedAll.
func nameMembers(ids []string) string {
	if len(ids) <= namedAll {
		return strings.Join(ids, " ")
	}
	return list(ids, " ")
}

// namesOrCount joins ids for a message, or returns "N members" if there are more than namedAll.
func namesOrCount(ids []string) string {
	if len(ids) <= namedAll {
		return strings.Join(ids, " ")
	}
	return strconv.Itoa(len(ids)) + " members"
}

func memberIDs(members []cluster.Member) []string {
	return memberIDsWhere(members, func(string) bool { return true })
}

// describeVersions lists each member's reported version or, in a large cluster, the number of members on each version.
func (v *View) describeVersions() string {
	var entries []string
	if len(v.Members) <= namedAll {
		for _, m := range v.Members {
			id := string(m.ID)
			entries = append(entries, id+" "+v.describeVersion(id))
		}
		return strings.Join(entries, ", ")
	}

	count := map[string]int{}
	for _, m := range v.Members {
		count[v.describeVersion(string(m.ID))]++
	}
	for _, version := range slices.Sorted(maps.Keys(count)) {
		entries = append(entries, fmt.Sprintf("%d on %s", count[version], version))
	}
	return list(entries, ", ")
}
