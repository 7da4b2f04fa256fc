package journal

import (
	"strings"
	"testing"
)

// On a full disk the journal is written into a spare file of the size that it had before the restart.
func TestBaselineLeavesSpaceForRollback(t *testing.T) {
	for size := 0; size < 2*paddedSize; size += 500 {
		j := Journal{Phase: PhaseReplacing, Analysis: Analysis{Baseline: []byte(`"` + strings.Repeat("x", size) + `"`)}}
		before, err := j.encode()
		if err != nil {
			t.Fatal(err)
		}
		j.Phase, j.Why = PhaseReturning, strings.Repeat("y", paddedSize/2)
		if after, _ := j.encode(); len(after) > len(before) {
			t.Fatalf("with a baseline of %d bytes, the journal grows from %d to %d", size, len(before), len(after))
		}
	}
}
