package journal

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// afterRollback returns the setback that the previous binary finds after a rollback for failure. The limit is three
// starts in the trial, and five crashes in the bake time.
func afterRollback(t *testing.T, failure Failure) Setback {
	t.Helper()

	written := Journal{
		Phase:      PhaseReturning,
		Run:        "run",
		NewVersion: "2",
		Failure:    failure,
		Guard:      &Guard{Limit: 3, Confirm: time.Minute},
		Bake:       Bake{Limit: 5},
	}
	data, err := written.encode()
	if err != nil {
		t.Fatal(err)
	}

	read, err := decode(data)
	if err != nil {
		t.Fatal(err)
	}
	const targetKept = false
	return read.RolledBack(targetKept).Setback
}

// The cause of a failure decides how the previous binary is monitored.
func TestCauseDecidesWhateverTheMessage(t *testing.T) {
	tests := []struct {
		cause           Cause
		message         string // a typical one
		wantSymptom     string
		wantCrashesLeft int
		wantNoSetback   bool
	}{
		{cause: CauseCrashes, message: "crashed 5 times in its bake time", wantSymptom: Crashes, wantCrashesLeft: 5},
		{cause: CauseStartLimit, message: "exited 3 times in its trial", wantSymptom: Crashes, wantCrashesLeft: 3},
		{cause: CauseDied, message: "died before it became ready", wantSymptom: Crashes, wantCrashesLeft: 1},
		{cause: CauseUnready, message: "is not ready: no licence, 1m0s after its start", wantSymptom: Unready},
		{cause: CauseUnready, message: "did not become ready within 1m0s", wantSymptom: Unready},
		{
			cause:       CauseUnready,
			message:     "did not stay healthy for 10s within 1m0s after its start",
			wantSymptom: Unready,
		},
		{cause: CauseUnready, message: "was unhealthy for a total of 1m0s during its trial", wantSymptom: Unready},
		{
			cause:         CauseOperator,
			message:       "failed after it was accepted, and was ended at the machine by root",
			wantNoSetback: true,
		},
		{cause: CauseOther, message: "refuses the data: bad header", wantSymptom: ""},
	}
	for _, tt := range tests {
		t.Run(tt.message, func(t *testing.T) {
			var failures []Failure
			for _, other := range tests {
				failures = append(failures, Failure{Why: other.message, Cause: tt.cause})
			}

			for _, failure := range failures {
				got := afterRollback(t, failure)

				if got.Symptom != tt.wantSymptom {
					t.Errorf("%+v: Symptom = %q, want %q", failure, got.Symptom, tt.wantSymptom)
				}
				if got.CrashesLeft != tt.wantCrashesLeft {
					t.Errorf("%+v: CrashesLeft = %d, want %d", failure, got.CrashesLeft, tt.wantCrashesLeft)
				}
				if empty := got == (Setback{}); empty != tt.wantNoSetback {
					t.Errorf("%+v: setback %+v is empty = %v, want %v", failure, got, empty, tt.wantNoSetback)
				}
			}
		})
	}
}

// The restored binary can tell whether its Ready hook returns the error for which the release was rolled back.
func TestHadReadyError(t *testing.T) {
	readyErr := errors.New("no database")
	tests := map[string]struct {
		failure Failure
		want    bool
	}{
		"same error, reworded": {
			failure: NotReady(readyErr).Reword("another wording"),
			want:    true,
		},
		"another error that begins alike": {
			failure: NotReady(errors.New("no database driver")),
			want:    false,
		},
		"another cause that quotes the error": {
			failure: CauseOther.Failure("logged that it is not ready: %v", readyErr),
			want:    false,
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			setback := afterRollback(t, tt.failure)

			if got := setback.HadReadyError(readyErr); got != tt.want {
				t.Errorf("HadReadyError(%q) = %v, want %v", readyErr, got, tt.want)
			}
		})
	}
}

// If two builds of one version have failed, FailedWith considers only the cause of the later one.
func TestOnlyTheLastBuildOfAVersionCounts(t *testing.T) {
	var journal Journal
	journal.Blame(FailedBinary{Program: "a", Version: "2", Cause: CauseNextUpgrade})
	journal.Blame(FailedBinary{Program: "b", Version: "3", Cause: CauseNextUpgrade})
	journal.Blame(FailedBinary{Program: "c", Version: "2", Cause: CauseDied})

	got := journal.FailedWith(CauseNextUpgrade)

	if want := []string{"3"}; !slices.Equal(got, want) {
		t.Errorf("FailedWith(%q) = %q, want %q", CauseNextUpgrade, got, want)
	}
}
