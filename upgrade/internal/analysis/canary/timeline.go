package canary

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/tracking"
)

const (
	timelineSeconds = 600

	// The maximum number of points in a series, which keeps reports small.
	pointsBefore = 12
	PointsAfter  = 24
)

// A Timeline holds recent request counts, one per second and oldest first, for display. It begins with the first
// request.
type Timeline []traffic.Counts

// Add appends the next second.
func (t *Timeline) Add(c traffic.Counts) {
	if len(*t) == 0 && c.Begun == 0 {
		return // the first request has yet to come
	}

	excess := max(0, len(*t)+1-timelineSeconds)
	*t = append((*t)[excess:], c)
}

// Summary returns the totals of t, and its course as a series of at most maxPoints points. If pendingFails is set, a
// request that has no response yet counts as failed.
func (t Timeline) Summary(maxPoints int, pendingFails bool) tracking.Traffic {
	all := t.sum(pendingFails)
	summary := tracking.Traffic{
		Seconds:  len(t),
		Requests: all.Requests,
		Failed:   all.Failed,
		Rejected: all.Rejected,
		Latency:  all.Latency,
	}
	if all.Requests == 0 {
		return summary
	}

	secondsPerPoint := (len(t) + maxPoints - 1) / maxPoints // rounded up

	// Leave out the oldest seconds that do not fill a point, because a shorter point would look like a drop in traffic.
	remainder := len(t) % secondsPerPoint
	for part := range slices.Chunk(t[remainder:], secondsPerPoint) {
		summary.Series = append(summary.Series, part.sum(pendingFails))
	}
	return summary
}

// sum returns the totals and the mean latency of t. With hangs, requests without a response count as failed.
func (t Timeline) sum(hangs bool) tracking.TrafficPoint {
	var total traffic.Counts
	for _, second := range t {
		total.Add(second)
	}
	point := tracking.TrafficPoint{Requests: total.Ended(), Failed: total.Failed, Rejected: total.Rejected}

	waiting := total.Begun - total.Ended()
	if hangs && waiting > 0 {
		point.Requests += waiting
		point.Failed += waiting
	}

	if total.Good > 0 {
		mean := traffic.Exp(total.LogLatency / float64(total.Good))
		point.Latency = max(mean.Round(time.Microsecond), time.Microsecond)
	}
	return point
}
