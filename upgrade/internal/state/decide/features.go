package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
)

// A feature is a capability of a binary that other members must know about before they rely on it, for example that it
// obeys a new field of the run as the leader. The names are stored in reports, and never change.
//
// To add a feature, declare it here, add it to Features, and call Supports before relying on it. Library versions from
// before this list report no features, so Supports is always false for them.
const (
	FeaturePauseAfter    = "pause-after"    // it obeys Rules.PauseAfter
	FeatureRollbackCheck = "rollback-check" // it answers a check with CheckOptions.Rollback
	FeatureFeed          = "feed"           // it obeys the policy of the feed, if it follows one
	FeatureBake          = "bake"           // it obeys Rules.BakeTime
	FeatureWaves         = "waves"          // it obeys Rules.Rollout, and can have its turn beside others
	FeatureFleetRollback = "fleet-rollback" // it can roll back from an archive, and obeys FleetState.Retracted
	FeatureRetry         = "retry"          // it obeys FeedPolicy.RetryRolledBack
	FeatureFetchByWave   = "fetch-by-wave"  // it obeys Run.Fetch
	FeatureWatch         = "watch"          // it reports Standing, answers peer.Question, and obeys Turn.LeaderTrial
	FeatureRestart       = "restart"        // it obeys Run.Restart
	FeatureSnapshot      = "snapshot"       // it obeys Turn.Snapshot
	FeatureInstalled     = "installed"      // it obeys Restart.Installed, and can restart in a bake time
	FeatureDrain         = "drain"          // it obeys Restart.Drain and Restart.Stagger
)

// WavesMark is a string contained in every binary that has FeatureWaves. It identifies such a binary without running
// it.
const WavesMark = `json:"by_zone,`

// FleetRollbackMark is a string contained in every binary that has FeatureFleetRollback.
const FleetRollbackMark = `json:"from_archive,`

// WatchMark is a string contained in every binary that has FeatureWatch.
const WatchMark = `json:"leader_trial,`

// RestartMark is a string contained in every binary that has FeatureRestart.
const RestartMark = `json:"rolling_restart,`

// SnapshotMark is a string contained in every binary that has FeatureSnapshot.
const SnapshotMark = `json:"snapshot_of,`

// Features returns the features of this binary.
func Features() []string {
	return []string{
		FeaturePauseAfter, FeatureRollbackCheck, FeatureFeed, FeatureBake, FeatureWaves, FeatureFleetRollback,
		FeatureRetry, FeatureFetchByWave, FeatureWatch, FeatureRestart, FeatureSnapshot, FeatureInstalled,
		FeatureDrain,
	}
}

// Supports reports whether the process that wrote the last report of member has the feature. A list left by an earlier
// process does not count, because the member may have been rolled back to a binary that preserves the list as an
// unknown field.
//
//go:noinline
func (v *View) Supports(member, feature string) bool { return supports(v.Reports[member], feature) }

// supports reports whether the process that wrote r has the feature.
func supports(r tracking.Report, feature string) bool {
	return r.FeaturesOf != "" && r.FeaturesOf == r.Boot && slices.Contains(r.Features, feature)
}
