package journal

import (
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// The newer binary writes its objection for the older one, which may not know that obstacle.
func TestReturnObeysEveryObjection(t *testing.T) {
	for objection, wantAllowed := range map[reversal.Obstacle]bool{
		"":                     true,
		reversal.Alarmed:       false,
		"from-a-later-library": false,
	} {
		j := Journal{
			Kept:     &RollbackTarget{Old: "newer"},
			Bake:     Bake{Run: "R1", Restored: true},
			Rollback: Rollback{Run: "R1", From: "newer", NoReturn: objection},
		}
		if got := j.AcceptedReversal().Allows(); got != wantAllowed {
			t.Errorf("objection %q: allowed = %v, want %v", objection, got, wantAllowed)
		}
	}
}
