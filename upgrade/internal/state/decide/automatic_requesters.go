package decide

import "strings"

// The record has no separate field for the kind of requester: every member recognizes the engine's own
// requests by the start of Run.By. ByBakeTime, ByAnalysis and ByMemory are therefore stored identifiers, and must not
// change. The explanation that follows them may.

// ByBakeTime is the prefix of Run.By in a rollback that was requested because a release failed in its bake time.
const ByBakeTime = "the bake time ("

// isBakeTime reports whether the requester name by identifies a rollback that post-upgrade monitoring started.
func isBakeTime(by string) bool { return strings.HasPrefix(by, ByBakeTime) }

// IsAutomatic reports whether by, the requester of a rollback or cancellation, is the engine rather than a person.
func IsAutomatic(by string) bool {
	return isBakeTime(by) || strings.HasPrefix(by, ByAnalysis) || by == ByMemory
}
