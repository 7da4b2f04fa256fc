package archive_test

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
)

// After derived and manual counters were mixed, the newest release can be below the floor.
func TestRemedyForLowCounter(t *testing.T) {
	remedy := (&archive.Error{Reason: archive.RolledBack}).Remedy()
	if !strings.Contains(remedy, "pack it with a counter") {
		t.Errorf("no advice for a release that is already newer: %s", remedy)
	}
}
