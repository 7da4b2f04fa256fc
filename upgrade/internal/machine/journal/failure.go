package journal

import (
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/observation"
)

// A Cause classifies why a binary is rolled back. The values are stored in the journal.
type Cause string

// The causes of a rollback.
const (
	CauseUnready     Cause = "unready"      // the binary did not become ready, or did not stay healthy
	CauseStartLimit  Cause = "start-limit"  // it exited too often during its trial
	CauseDied        Cause = "died"         // it exited during its trial under a watchdog, which allows one start
	CauseCrashes     Cause = "crashes"      // it crashed too often after it was accepted
	CauseNextUpgrade Cause = "next-upgrade" // it failed the next-upgrade check
	CauseOperator    Cause = "operator"     // an operator ran the put-back command
	CauseLeader      Cause = "leader"       // it failed as the leader
	CauseOther       Cause = "other"
)

// EndedBy precedes the operator's name in the message of a rollback by the put-back command.
const EndedBy = "was ended at the machine by "

// A Failure is the reason for a rollback. The zero Failure means that nothing has failed.
type Failure struct {
	// Why is the message for operators. It continues a sentence that begins with the failed version.
	Why string `json:"why,omitempty"`

	// Cause is the basis for decisions.
	Cause Cause `json:"cause,omitempty"`

	// ReadyError identifies the error of the Ready hook, if that caused the failure. It is a digest, because the
	// journal has limited space on a full disk.
	ReadyError archive.Digest `json:"ready_error,omitempty"`

	// Unexplained means that the failure rests on exits that may have been intended. Later upgrades to the binary are
	// then not refused.
	Unexplained bool `json:"unexplained,omitempty"`

	// RefusesData means that the binary has found the data unreadable at its start, and has not changed them.
	RefusesData bool `json:"refuses_data,omitempty"`
}

// Failure returns a Failure with cause c and a message formatted as by [fmt.Sprintf].
func (c Cause) Failure(format string, args ...any) Failure {
	return Failure{Why: fmt.Sprintf(format, args...), Cause: c}
}

// NotReady returns the Failure of a binary whose Ready hook has returned err.
func NotReady(err error) Failure {
	return Failure{
		Why:        "is not ready: " + err.Error(),
		Cause:      CauseUnready,
		ReadyError: archive.DigestOf([]byte(err.Error())),
	}
}

// DataRefused returns the Failure of a binary that cannot read the data, because of err.
func DataRefused(err error) Failure {
	return Failure{Why: "refuses the data: " + err.Error(), Cause: CauseOther, RefusesData: true}
}

// HadReadyError reports whether the binary failed because its Ready hook returned the same error as err. If the
// restored binary has the same error, the release was probably not at fault.
func (f Failure) HadReadyError(err error) bool { return f.ReadyError == NotReady(err).ReadyError }

// Reword returns f with another message, formatted as by [fmt.Sprintf].
func (f Failure) Reword(format string, args ...any) Failure {
	f.Why = fmt.Sprintf(format, args...)
	return f
}

// InDoubt returns f for a binary whose exits may have been intended. doubt says why.
func (f Failure) InDoubt(doubt string) Failure {
	f.Why += observation.IntendedExitHint(doubt)
	f.Unexplained = true
	return f
}

// BeginReturn starts a local rollback because of why.
func (j *Journal) BeginReturn(why Failure) {
	j.Phase = PhaseReturning
	j.Failure = why
	if why.Unexplained { // the exits may have been intended, so do not blame the binary
		j.Excused = true
	}
}

// FailedWith returns the versions that were rolled back on this machine for the given cause.
func (j Journal) FailedWith(cause Cause) (versions []string) {
	for _, failed := range j.Failed {
		// Only the last build of a version counts, so drop any earlier one.
		versions = slices.DeleteFunc(versions, func(v string) bool { return v == failed.Version })
		if failed.Cause == cause {
			versions = append(versions, failed.Version)
		}
	}
	return versions
}
