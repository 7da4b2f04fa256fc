package journal

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
)

// Cosign drops signatures that would make the journal slow to write, but still records the verified keys.
func TestLargeHeadIsNotSaved(t *testing.T) {
	var journal Journal
	binary := archive.DigestOf(nil)
	journal.Install(binary, []string{"A"})

	signers := []string{"A", "B"}
	journal.Cosign(binary, signers, &archive.Head{Sums: make([]byte, maxHead)})

	if journal.SignedHead(binary) != nil {
		t.Error("SignedHead returned the large head, want nil")
	}
	if got := journal.SignedBy(binary); !slices.Equal(got, signers) {
		t.Errorf("SignedBy = %q, want %q", got, signers)
	}
}
