package rollout

import "github.com/leaderlast/leaderlast/upgrade/api"

// WithUnused returns policy with the settings of earlier in place of those that its mode does not use. With an empty
// earlier, it removes those settings.
func WithUnused(policy, earlier api.FeedPolicy) api.FeedPolicy {
	if policy.Mode == api.AutoInstall {
		return policy
	}
	policy.Window = earlier.Window
	policy.BakeTime = earlier.BakeTime
	policy.Rollout = earlier.Rollout
	policy.RetryRolledBack = earlier.RetryRolledBack

	if policy.Mode == api.AutoDownload {
		return policy
	}
	policy.Only = earlier.Only
	policy.MinAge = earlier.MinAge
	policy.Wariness = earlier.Wariness
	return policy
}
