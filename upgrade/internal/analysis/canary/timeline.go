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
	pointsBefore, PointsAfter = 12, 24
)

// A Timeline holds recent request counts, one per second and oldest first, for display. It begins with the first
// request.
type Timeline []traffic.Counts

// Add appends the next second.
func (t *Timeline) Add(c traffic.Counts) {
	if len(*t) > 0 || c.Begun > 0 {
		*t = append((*t)[max(0, len(*t)+1-timelineSeconds):], c)
	}
}

// Summary returns the sum of t, and a series of at most that many points. With hangs, a request that has no response
// yet counts as failed.
func (t Timeline) Summary(points int, hangs bool) tracking.Traffic {
	all := t.sum(hangs)
	s := tracking.Traffic{
		Seconds: len(t), Requests: all.Requests, Failed: all.Failed, Rejected: all.Rejected, Latency: all.Latency,
	}
	if all.Requests == 0 {
		return s
	}
	step := (len(t) + points - 1) / points
	for part := range slices.Chunk(t[len(t)%step:], step) { // a shorter part would look like a drop in traffic
		s.Series = append(s.Series, part.sum(hangs))
	}
	return s
}

// sum returns the totals and the mean latency of t. With hangs, requests without a response count as failed.
func (t Timeline) sum(hangs bool) tracking.TrafficPoint {
	var c traffic.Counts
	for _, second := range t {
		c.Add(second)
	}
	p := tracking.TrafficPoint{Requests: c.Ended(), Failed: c.Failed, Rejected: c.Rejected}
	if waiting := c.Begun - c.Ended(); hangs && waiting > 0 {
		p.Requests = c.Begun
		p.Failed = p.Failed + waiting
	}
	if c.Good > 0 {
		p.Latency = max(traffic.Exp(c.LogLatency/float64(c.Good)).Round(time.Microsecond), time.Microsecond)
	}
	return p
}
