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

// Summary returns the sum of t, and a series of at most that many points. With hangs, a request that has no response
// yet counts as failed.
func (t Timeline) Summary(points int, hangs bool) tracking.Traffic {
	all := t.sum(hangs)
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

	// Leave out the oldest seconds that do not fill a point, because a shorter one would look like a drop in traffic.
	secondsPerPoint := (len(t) + points - 1) / points
	remainder := len(t) % secondsPerPoint
	for part := range slices.Chunk(t[remainder:], secondsPerPoint) {
		summary.Series = append(summary.Series, part.sum(hangs))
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
