package turn_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// Every process reports its features with its own ID, in the record and on request.
func TestReportsNameFeatures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		for id := range f.Machines {
			data, _, err := f.Record.Load(t.Context(), tracking.MemberKey(id))
			f.Must(err)
			stored, err := tracking.DecodeReport(data)
			f.Must(err)
			asked, err := f.At(id).PeerReport(t.Context())
			f.Must(err)
			want := []string{
				"pause-after", "rollback-check", "feed", "bake", "waves", "fleet-rollback", "retry", "fetch-by-wave", "watch",
				"restart", "snapshot", "installed", "drain",
			}
			if !slices.Equal(stored.Features, want) || stored.FeaturesOf != asked.Boot || !slices.Equal(asked.Features, want) {
				t.Errorf("%s runs as %s with %q; on record: %q of %s", id, asked.Boot, asked.Features, stored.Features, stored.FeaturesOf)
			}
		}
	})
}
