package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
)

// Features are what other members have to know of a program before they rely on it, for example that
// it obeys a new field of the run once it leads. The names are stored in reports, and never change.
//
// To add one, declare it here, add it to Features, and ask Supports before you rely on it. Programs
// from before this list report no features: Supports is false for all that they can do.
const (
	FeaturePauseAfter    = "pause-after"    // it obeys Rules.PauseAfter
	FeatureRollbackCheck = "rollback-check" // it answers a check with CheckOptions.Rollback
	FeatureFeed          = "feed"           // it obeys the policy of the feed, if it follows one
	FeatureBake          = "bake"           // it obeys Rules.BakeTime
	FeatureWaves         = "waves"          // it obeys Rules.Rollout, and can have its turn beside others
	FeatureFleetRollback = "fleet-rollback" // it rolls back by the fleet's archive, and obeys FleetState.Retracted
	FeatureRetry         = "retry"          // it obeys FeedPolicy.RetryRolledBack
	FeatureFetchByWave   = "fetch-by-wave"  // it obeys Run.Fetch
	FeatureWatch         = "watch"          // it reports its Standing, answers a peer.Question, and obeys Turn.LeaderTrial
	FeatureRestart       = "restart"        // it obeys Run.Restart
)

// WavesMark is in the file of every program that has FeatureWaves, for those who cannot ask it.
const WavesMark = `json:"by_zone,`

// FleetRollbackMark is the same for FeatureFleetRollback.
const FleetRollbackMark = `json:"from_archive,`

// WatchMark is the same for FeatureWatch.
const WatchMark = `json:"leader_trial,`

// RestartMark is the same for FeatureRestart.
const RestartMark = `json:"rolling_restart,`

// Features returns those of this program.
func Features() []string {
	return []string{
		FeaturePauseAfter, FeatureRollbackCheck, FeatureFeed, FeatureBake, FeatureWaves, FeatureFleetRollback,
		FeatureRetry, FeatureFetchByWave, FeatureWatch, FeatureRestart,
	}
}

// Supports reports whether the process that wrote the last report of member has the feature. A list
// that an earlier process has left there does not count: the member may have been rolled back to a
// program that keeps the field without knowing it.
func (v View) Supports(member, feature string) bool { return supports(v.Reports[member], feature) }

func supports(r tracking.Report, feature string) bool {
	return r.FeaturesOf != "" && r.FeaturesOf == r.Boot && slices.Contains(r.Features, feature)
}
