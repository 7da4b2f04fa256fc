package rule

import (
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// judgeTotal detects a new binary that serves no request successfully.
func (j *Judge) judgeTotal() Finding {
	if !j.base.HasTraffic() || j.total.failedSeconds == 0 {
		return Finding{}
	}
	if j.total.refused() && !j.rejectionsShowFault() {
		return Finding{}
	}

	found := j.total.judge(j.now, j.onsetEnd(), j.base.Total, "has not served any request successfully")
	return found.withRoute(j.mostTried())
}

// mostTried returns the route with the most requests since its last success, or nil.
func (j *Judge) mostTried() *route {
	return j.worst(func(r *route) float64 { return float64(r.successes.counts.Begun) })
}

// rejectionsShowFault reports whether a binary that only rejects requests (such as with 404) counts as a total failure.
func (j *Judge) rejectionsShowFault() bool {
	if j.OnlyOutages {
		return false
	}

	rejecting := 0
	anyFixed := false
	for _, r := range j.routes {
		if r.successes.rejecting() && !r.successes.unauthorized() {
			rejecting++
			anyFixed = anyFixed || r.isFixed()
		}
	}

	// Two routes must reject, because one may have been removed on purpose. One of them must have no variable path
	// segment, because a scanner tries values that do not exist.
	return rejecting >= min(limits.MinRejectingRoutes, len(j.routes)) && anyFixed
}

// isFixed reports whether the path of r has no variable segment, so that its rejections cannot be due to unknown IDs.
func (r *route) isFixed() bool { return r.name != traffic.Other && !traffic.HasVariable(r.name) }
