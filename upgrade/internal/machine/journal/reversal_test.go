package journal

import (
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// The newer binary writes its objection for the older one, which may not know that obstacle.
func TestReturnObeysEveryObjection(t *testing.T) {
	tests := map[string]struct {
		objection   reversal.Obstacle
		wantAllowed bool
	}{
		"no objection":     {objection: "", wantAllowed: true},
		"known obstacle":   {objection: reversal.Alarmed, wantAllowed: false},
		"unknown obstacle": {objection: "from-a-later-library", wantAllowed: false},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			// The rollback R1 has restored the older binary, which is now observed.
			journal := Journal{
				Kept:     &RollbackTarget{Old: "newer"},
				Bake:     Bake{Run: "R1", Restored: true},
				Rollback: Rollback{Run: "R1", From: "newer", NoReturn: tt.objection},
			}

			if got := journal.AcceptedReversal().Allows(); got != tt.wantAllowed {
				t.Errorf("return to the newer binary allowed = %v, want %v", got, tt.wantAllowed)
			}
		})
	}
}
