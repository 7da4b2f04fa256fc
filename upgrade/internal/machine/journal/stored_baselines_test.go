package journal

import (
	"strings"
	"testing"
)

// On a full disk the journal is written into a spare file of the size that it had before the restart. Recording a
// failure must therefore not grow the file, whatever the size of the baseline.
func TestBaselineLeavesSpaceForRollback(t *testing.T) {
	for size := 0; size < 2*paddedSize; size += 500 {
		baseline := []byte(`"` + strings.Repeat("x", size) + `"`)
		journal := Journal{Phase: PhaseReplacing, Analysis: Analysis{Baseline: baseline}}
		before, err := journal.encode()
		if err != nil {
			t.Fatal(err)
		}

		journal.Phase = PhaseReturning
		journal.Why = strings.Repeat("y", paddedSize/2)
		after, err := journal.encode()
		if err != nil {
			t.Fatal(err)
		}

		if len(after) > len(before) {
			t.Fatalf("with a baseline of %d bytes, the journal has %d bytes after a failure, want at most %d",
				size, len(after), len(before))
		}
	}
}
