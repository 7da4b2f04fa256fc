package rule

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
)

// hasServedEnoughRoutes reports whether the routes with a success so far are several, or have much of the traffic.
func (j *Judge) hasServedEnoughRoutes() bool {
	served := 0
	share := 0.0
	for _, r := range j.routes {
		if r.successes.lastGood > 0 {
			served++
			share += r.share
		}
	}
	return served >= limits.ServedRoutes || share >= limits.BusyShare
}

// Served reports whether the binary has served clients on a few routes of the baseline, or on a busy one. One rare
// route is no evidence, because the application's own check of readiness may be its client.
func (j *Judge) Served() bool { return j.servedAt > 0 }

// AwaitsTraffic returns until when, counted from readiness, the trial must wait for the traffic that the previous
// binary had. It returns 0 if that time is over.
func (j *Judge) AwaitsTraffic() time.Duration {
	until := j.base.Patience()
	if until > 0 && j.Served() {
		returnedAsUsual := j.servedAt <= j.base.longestSilence()+limits.WindowSeconds
		if returnedAsUsual {
			return 0
		}
		// The traffic has returned late. Wait a little longer, so that the trial sees more than one route.
		until = min(time.Duration(j.servedAt+limits.WindowSeconds)*time.Second, limits.MaxTrafficWait)
	}

	elapsed := time.Duration(j.now) * time.Second
	if elapsed >= until {
		return 0
	}
	return until
}
