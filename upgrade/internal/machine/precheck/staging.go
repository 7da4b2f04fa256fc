package precheck

import "slices"

// LeftToStart returns the ids to go on without while an archive is staged: those of
// skip, and all that may be skipped at the start, for whoever starts it decides that.
// But an archive that there is no room for is not read.
func LeftToStart(skip []string) []string {
	ids := slices.Clone(skip)
	for _, q := range (Machine{}).list() {
		if q.skippable && q.id != "store-space" {
			ids = append(ids, q.id)
		}
	}
	return ids
}
