package limits

import "time"

// The observation of an accepted binary. StartLimit crashes in it can cause a rollback: see DefaultStartLimit.
const (
	// ObservationTime is how long crashes are counted and traffic is analyzed after a run, unless the bake time is
	// longer. It is also how long a binary must run without a crash to have recovered.
	ObservationTime = 10 * time.Minute

	AlarmCrashes        = 2                // crashes that raise the alarm; a single panic does too
	RelapseTime         = 10 * time.Minute // how long a degraded verdict outlasts a restart, since a leak takes time to show again
	MaxDowntime         = time.Hour        // how long a server may be down, and still resume the countdown
	DefaultAutoBakeTime = time.Hour        // the bake time of automatic updates

	// A binary fails its bake time if it is not ready for MaxUnready, or for BakeTime/UnreadyDivisor if that is less.
	MaxUnready, UnreadyDivisor = 5 * time.Minute, 2
)

// After a rollback, a release is excused if the previous binary fails in the same way.
const (
	ExcuseStableTime  = 10 * time.Second // how long the previous binary must stay ready, or unready, for a verdict
	ExcuseStartFactor = 3                // with the release's error, it gets this multiple of its last startup time
	ExcuseTimeout     = time.Hour        // limit for a previous binary that keeps alternating
	ExcuseWait        = time.Minute      // how long an excuse is awaited for other failures than crashes and unreadiness

	// A release that gets automatic retries, from the feed or in a catch-up, is tried MaxTries times in all, RetryGap apart.
	MaxTries, RetryGap = 3, 24 * time.Hour
)
