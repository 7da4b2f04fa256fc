package peer_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

func TestRetryPolicyNeedsTheFeature(t *testing.T) {
	for _, features := range [][]string{{decide.FeatureFeed}, decide.Features()} {
		others := askingM2(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(api.PeerReport{Member: "m2", Reads: []int{tracking.Format}, Features: features})
		})
		for _, retry := range []bool{false, true} {
			err := others.RequireFeed(t.Context(), pair(tracking.Report{}), api.FeedPolicy{RetryRolledBack: retry})
			if refused := retry && !slices.Contains(features, decide.FeatureRetry); (err != nil) != refused {
				t.Errorf("features %v, retry %t: %v", features, retry, err)
			}
		}
	}
}
