package journal

import (
	"encoding/json"
	"errors"
	"testing"
	"time"
)

// afterRollback returns the setback that the previous binary finds after a rollback for f.
func afterRollback(t *testing.T, f Failure) Setback {
	t.Helper()
	stored, err := Journal{Phase: PhaseReturning, Run: "run", NewVersion: "2", Failure: f,
		Guard: &Guard{Limit: 3, Confirm: time.Minute}, Bake: Bake{Limit: 5}}.encode()
	var j Journal
	if err = errors.Join(err, json.Unmarshal(stored, &j)); err != nil {
		t.Fatal(err)
	}
	return j.RolledBack(false).Setback
}

func TestCauseDecidesWhateverTheMessage(t *testing.T) {
	cases := []struct {
		cause   Cause
		message string // as older library versions write it
		symptom string
		crashes int
	}{
		{CauseCrashes, "crashed 5 times in its bake time", Crashes, 5},
		{CauseStartLimit, "exited 3 times in its trial", Crashes, 3},
		{CauseDied, "died before it became ready", Crashes, 1},
		{CauseUnready, "is not ready: no licence, 1m0s after its start", Unready, 0},
		{CauseUnready, "did not become ready within 1m0s", Unready, 0},
		{CauseUnready, "did not stay healthy for 10s within 1m0s after its start", Unready, 0},
		{CauseUnready, "was unhealthy for a total of 1m0s during its trial", Unready, 0},
		{CauseOperator, "failed after it was accepted, and was ended at the machine by root", "", 0},
		{CauseOther, "refuses the data: bad header", "", 0},
	}
	for _, c := range cases {
		failures := []Failure{{Why: c.message}}
		for _, other := range cases {
			failures = append(failures, Failure{Why: other.message, Cause: c.cause})
		}
		for _, f := range failures {
			got := afterRollback(t, f)
			if got.Symptom != c.symptom || got.CrashesLeft != c.crashes || (got == Setback{}) != (c.cause == CauseOperator) {
				t.Errorf("%+v leaves %+v, want the symptom %q and %d crashes", f, got, c.symptom, c.crashes)
			}
		}
	}
}

func TestHadReadyError(t *testing.T) {
	err := errors.New("no database")
	for f, want := range map[Failure]bool{
		NotReady(err).Reword("another wording"):                    true,
		NotReady(errors.New("no database driver")):                 false,
		CauseOther.Failure("logged that it is not ready: %v", err): false,
		{Why: "is not ready: no database, 1m0s after its start"}:   true,
		{Why: "is not ready: no licence, 1m0s after its start"}:    false,
	} {
		if got := afterRollback(t, f).HadReadyError(err); got != want {
			t.Errorf("%+v: got %v, want %v", f, got, want)
		}
	}
}

func TestOnlyTheLastBuildOfAVersionCounts(t *testing.T) {
	var j Journal
	j.Blame(FailedBinary{Program: "a", Version: "2", Cause: CauseNextUpgrade})
	j.Blame(FailedBinary{Program: "b", Version: "3", Cause: CauseNextUpgrade})
	j.Blame(FailedBinary{Program: "c", Version: "2", Cause: CauseDied})
	if got := j.FailedWith(CauseNextUpgrade); len(got) != 1 || got[0] != "3" {
		t.Errorf("got %q, want only version 3", got)
	}
}
