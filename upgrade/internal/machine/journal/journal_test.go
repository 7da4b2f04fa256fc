package journal

import (
	"slices"
	"testing"
)

// A binary that is rolled back twice is recorded once, with its latest failure.
func TestFailedOnce(t *testing.T) {
	var j Journal
	for _, was := range []FailedBinary{
		{Program: "a", Version: "2", Why: "hangs"},
		{Program: "b", Version: "3", Why: "dies"},
		{Program: "a", Version: "2", Why: "dies"},
	} {
		j.New = was.Program
		j.NewVersion = was.Version
		j.Why = was.Why
		j = j.RolledBack(false)
	}
	if want := []FailedBinary{{Program: "b", Version: "3", Why: "dies"}, {Program: "a", Version: "2", Why: "dies"}}; !slices.Equal(j.Failed, want) {
		t.Errorf("remembered: %v, want %v", j.Failed, want)
	}
}
