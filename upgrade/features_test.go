package upgrade

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/tracking"
)

// Every process names its features, on record and when it is asked, as its own.
func TestReportsNameFeatures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := upgraded(t, "m1", "m2", "m3")
		for id := range f.machines {
			data, _, err := f.record.Load(t.Context(), tracking.MemberKey(id))
			f.must(err)
			stored, err := tracking.DecodeReport(data)
			f.must(err)
			asked, err := f.at(id).PeerReport(t.Context())
			f.must(err)
			want := []string{"pause-after", "rollback-check"}
			if !slices.Equal(stored.Features, want) || stored.FeaturesOf != asked.Boot || !slices.Equal(asked.Features, want) {
				t.Errorf("%s runs as %s with %q; on record: %q of %s", id, asked.Boot, asked.Features, stored.Features, stored.FeaturesOf)
			}
		}
	})
}
