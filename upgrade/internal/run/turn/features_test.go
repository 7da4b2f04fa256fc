package turn_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// Every process reports its features with its own ID, in the record and on request.
func TestReportsNameFeatures(t *testing.T) {
	want := []string{
		"pause-after", "rollback-check", "feed", "bake", "waves", "fleet-rollback", "retry", "fetch-by-wave", "watch",
		"restart", "snapshot", "installed", "drain", "leaderlast(" + features.LibraryVersion + ")",
	}
	synctest.Test(t, func(t *testing.T) {
		cluster := Upgraded(t, "m1", "m2", "m3")

		for id := range cluster.Machines {
			data, _, err := cluster.Record.Load(t.Context(), tracking.MemberKey(id))
			must(t, err)
			stored, err := tracking.DecodeReport(data)
			must(t, err)
			asked, err := cluster.At(id).PeerReport(t.Context())
			must(t, err)

			if !slices.Equal(stored.Features, want) {
				t.Errorf("features of %s in the record: got %q, want %q", id, stored.Features, want)
			}
			if !slices.Equal(asked.Features, want) {
				t.Errorf("features of %s on request: got %q, want %q", id, asked.Features, want)
			}
			wantEqual(t, "process whose features "+id+" has in the record", stored.FeaturesOf, asked.Boot)
		}
	})
}
