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

// These limits keep the values in the record small in a cluster of any size.
const (
	MaxMembers = 20_000 // members that a run supports

	MaxNamed  = 12  // members named in an abbreviated list
	namedAll  = 20  // members up to which a list is not abbreviated
	MaxListed = 200 // members of a fleet that the run lists as stalled, and as having joined or left

	maxPlannedIDs = tracking.MaxValue / 8 // bytes of member IDs in the plan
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

// PlanMembers returns the member IDs to store in the plan, or nil if the list is large. No turn depends on it.
func (v *View) PlanMembers() (ids []string) {
	if v.idBytes() > maxPlannedIDs {
		return nil
	}
	return v.MemberIDs()
}

// idBytes returns the approximate size of all member IDs as a JSON list.
func (v *View) idBytes() (size int) {
	for _, m := range v.Members {
		size += len(m.ID) + len(`"",`)
	}
	return size
}

// ListNames joins up to MaxNamed items, followed by "and N more" for the rest.
func ListNames(items []string, separator string) string {
	return listOf(items[:min(len(items), MaxNamed)], len(items), separator)
}

// listOf joins first, the beginning of a list of length items, followed by "and N more" for the rest.
func listOf(first []string, items int, separator string) string {
	if items <= len(first) {
		return strings.Join(first, separator)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(first, separator), items-len(first))
}

// NameMembers joins ids for a message, and abbreviates the list if it is longer than namedAll.
func NameMembers(ids []string) string {
	if len(ids) <= namedAll {
		return strings.Join(ids, " ")
	}
	return ListNames(ids, " ")
}

// NamesOrCount joins ids for a message, or returns "N members" if there are more than namedAll.
func NamesOrCount(ids []string) string {
	if len(ids) <= namedAll {
		return strings.Join(ids, " ")
	}
	return strconv.Itoa(len(ids)) + " members"
}

// MemberIDs returns the IDs of all members.
func (v *View) MemberIDs() []string { return memberIDs(v.Members) }

func memberIDs(members []cluster.Member) []string {
	return MemberIDsWhere(members, func(string) bool { return true })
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
	return ListNames(entries, ", ")
}
