package precheck

import "slices"

// SkippedInStaging returns the IDs of the checks to skip while an archive is staged (distributed without being
// installed): skip, plus every skippable check, since the operator decides on those when starting the run. The
// exception is store-space, which staging itself needs.
func SkippedInStaging(skip []string) []string {
	ids := slices.Clone(skip)
	for _, q := range (Machine{}).list() {
		if q.skippable && q.id != "store-space" {
			ids = append(ids, q.id)
		}
	}
	return ids
}
