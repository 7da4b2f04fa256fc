package peer_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

func TestRetryPolicyNeedsTheFeature(t *testing.T) {
	for _, listed := range [][]string{{features.Feed}, features.OfMembers()} {
		others := askingM2(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(api.PeerReport{Member: "m2", Reads: []int{tracking.Format}, Features: listed})
		})
		for _, retry := range []bool{false, true} {
			err := others.RequireFeed(t.Context(), pair(tracking.Report{}), api.FeedPolicy{RetryRolledBack: retry})
			if refused := retry && !slices.Contains(listed, features.Retry); (err != nil) != refused {
				t.Errorf("features %v, retry %t: %v", listed, retry, err)
			}
		}
	}
}
