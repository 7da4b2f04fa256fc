package journal

import (
	"slices"
	"testing"
)

// A binary that is rolled back twice is recorded once, with its latest failure.
func TestFailedOnce(t *testing.T) {
	rollbacks := []FailedBinary{
		{Program: "a", Version: "2", Why: "hangs"},
		{Program: "b", Version: "3", Why: "dies"},
		{Program: "a", Version: "2", Why: "dies"},
	}

	const targetKept = false
	var journal Journal
	for _, failed := range rollbacks {
		journal.New = failed.Program
		journal.NewVersion = failed.Version
		journal.Why = failed.Why
		journal = journal.RolledBack(targetKept)
	}

	want := []FailedBinary{
		{Program: "b", Version: "3", Why: "dies"},
		{Program: "a", Version: "2", Why: "dies"},
	}
	if !slices.Equal(journal.Failed, want) {
		t.Errorf("Failed = %v, want %v", journal.Failed, want)
	}
}
