package journal

import (
	"slices"

	"github.com/leaderlast/leaderlast/archive"
)

// A FailedBinary is a binary that failed and was rolled back on this machine.
type FailedBinary struct {
	Program archive.Digest `json:"program"`
	Version string         `json:"version"`
	Why     string         `json:"why"`
	Cause   Cause          `json:"cause,omitempty"`
}

// CauseIsolated is the cause of a FailedBinary that never reached its fleet's database during its trial.
const CauseIsolated Cause = "isolated"

// maxFailed limits the length of Journal.Failed.
const maxFailed = 8

// Blame adds failed to the bounded list of binaries that have failed on this machine, which the pre-upgrade checks
// refuse to install again.
func (j *Journal) Blame(failed FailedBinary) {
	others := j.failedExcept(failed.Program)
	j.Failed = append(lastN(others, maxFailed-1), failed)
}

// BlamedForIsolation returns the version of the last automatic rollback if it is blamed for never reaching its fleet's
// database, and otherwise "".
func (j *Journal) BlamedForIsolation() string {
	version := j.Setback.Version
	if j.Setback.Excused || !slices.Contains(j.FailedWith(CauseIsolated), version) {
		return ""
	}
	return version
}

// failedExcept returns a copy of j.Failed without the entry for binary.
func (j *Journal) failedExcept(binary archive.Digest) []FailedBinary {
	return slices.DeleteFunc(slices.Clone(j.Failed), func(f FailedBinary) bool { return f.Program == binary })
}

// lastN returns the last n elements of list, or all of them if it is shorter.
func lastN[T any](list []T, n int) []T {
	return list[max(0, len(list)-n):]
}
