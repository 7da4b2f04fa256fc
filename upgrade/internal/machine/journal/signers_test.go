package journal

import (
	"testing"

	"github.com/leaderlast/leaderlast/archive"
)

func TestLargeHeadIsNotSaved(t *testing.T) {
	var j Journal
	program := archive.DigestOf(nil)
	j.Install(program, []string{"A"})
	j.Cosign(program, []string{"A", "B"}, &archive.Head{Sums: make([]byte, maxHead)})
	if saved := j.SignedHead(program) != nil; saved || len(j.SignedBy(program)) != 2 {
		t.Errorf("head saved: %v; signed by %q", saved, j.SignedBy(program))
	}
}
