package peer_test

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A Ready hook that is merely slow does not make its member unready.
func TestReadyTimedOut(t *testing.T) {
	own := health.New(health.Config{Life: lifecycle.New("m1")})
	unready := new(peer.Others).Unready(t.Context(), decide.View{}, map[string]api.PeerReport{
		"slow":    {Trouble: "another wording", ReadyTimedOut: true},
		"older":   {Trouble: health.ErrTimedOut.Error() + " within 250ms"}, // all that an older member writes or reads
		"failing": {Trouble: "no database"},
	}, own)
	if !slices.Equal(unready, []string{"failing"}) {
		t.Errorf("not ready: %q", unready)
	}
}
