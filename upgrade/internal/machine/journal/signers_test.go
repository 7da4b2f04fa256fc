package journal

import (
	"testing"

	"github.com/leaderlast/leaderlast/archive"
)

func TestLargeHeadIsNotSaved(t *testing.T) {
	var j Journal
	binary := archive.DigestOf(nil)
	j.Install(binary, []string{"A"})
	j.Cosign(binary, []string{"A", "B"}, &archive.Head{Sums: make([]byte, maxHead)})
	if saved := j.SignedHead(binary) != nil; saved || len(j.SignedBy(binary)) != 2 {
		t.Errorf("head saved: %v; signed by %q", saved, j.SignedBy(binary))
	}
}
