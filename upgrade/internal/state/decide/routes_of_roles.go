package decide

import (
	"slices"
	"strings"
)

// A member's role may decide how it answers a route, and a restart may change that role. Only the members together can
// tell that from a fault.

// maxRolePaths keeps the run small.
const maxRolePaths = 16

// rolePaths returns Run.RolePaths, extended from the checks of the members that do not run the release yet.
func (v *View) rolePaths() string {
	keys := strings.Fields(v.Run.RolePaths)
	for _, member := range v.Members {
		id := string(member.ID)
		checked := v.CheckResult(id)
		if checked != nil && checked.RolePaths != "" && v.RunningVersion(id) != v.RunVersion() {
			keys = Union(keys, strings.Fields(checked.RolePaths))
		}
	}
	return strings.Join(keys[:min(len(keys), maxRolePaths)], " ")
}

// FailingOnOthers returns the keys of the findings that all other members report about the local member's version,
// whatever their verdict. It returns nil unless the local member leads a cluster, because only then it has their
// reports.
func (v *View) FailingOnOthers() (keys []string) {
	if !v.Leads() || !v.Rules().Replicates() {
		return nil
	}

	resultOf := v.VerdictsOn(v.Local.Version)
	first := true
	for _, member := range v.Members {
		id := string(member.ID)
		if id == v.Self || !v.Healthy(id) {
			continue // a member that is down serves no route either
		}

		result := resultOf(id)
		if result == nil {
			return nil
		}
		if first {
			keys = slices.Clone(result.Findings)
			first = false
		}
		keys = slices.DeleteFunc(keys, func(key string) bool { return !slices.Contains(result.Findings, key) })
	}
	return keys
}
