package peer

import (
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
)

func TestReadyTimedOut(t *testing.T) {
	for report, want := range map[*api.PeerReport]bool{
		{Trouble: "another wording", ReadyTimedOut: true}:       true,
		{Trouble: health.ErrTimedOut.Error() + " within 250ms"}: true, // all that an older member writes or reads
		{Trouble: "no database"}:                                false,
	} {
		if got := readyTimedOut(report); got != want {
			t.Errorf("%q: got %v, want %v", report.Trouble, got, want)
		}
	}
}
