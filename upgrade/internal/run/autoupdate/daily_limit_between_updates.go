package autoupdate

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// autoGap is the minimum time between automatic runs, because each run replaces the only rollback target.
const autoGap = 24 * time.Hour

// whyNotDownload returns why the archive of version, which has that digest, must not be downloaded automatically now.
// It returns nil if it may be.
func (x *facts) whyNotDownload(version, digest string) *tracking.Waiting {
	dailyLimitEnd := x.lastAuto.Add(autoGap)
	if dailyLimitEnd.After(x.now) && x.run.Committed.IsZero() && !x.staged() {
		return until(dailyLimitEnd, waiting(reasons.DailyLimit,
			"if the release is healthy: commit; or, to install it now: latest",
			"%s waits: the last automatic upgrade began less than a day ago", version))
	}

	last := x.shared.Download
	if last.failedFor(digest) && last.Failed.Until.After(x.now) { // its retry is not due yet
		return last.Failed
	}
	return nil
}
