package traffic

import (
	"math"
	"time"
)

// MaxRoutes is how many routes a Meter counts separately.
const MaxRoutes = 64

// Other is the name under which a Sample has the requests of all routes that are not counted separately.
const Other = ""

// Counts are the requests of one route in one interval. A request may begin in one interval and end in a later one.
type Counts struct {
	Begun int64

	// Of the requests that have ended, or have begun to stream.
	Good     int64 // 2xx, 304, and redirects of methods other than GET and HEAD
	Rejected int64 // other 3xx, 4xx, and fs.ErrInvalid
	Failed   int64 // 5xx, a panic, an error, or the client left before the response began

	// Of the good requests.
	LogLatency float64 // the sum of Log
	Slowest    time.Duration
}

// Add adds other to c.
func (c *Counts) Add(other Counts) {
	c.Begun, c.Good = c.Begun+other.Begun, c.Good+other.Good
	c.Rejected, c.Failed = c.Rejected+other.Rejected, c.Failed+other.Failed
	c.LogLatency, c.Slowest = c.LogLatency+other.LogLatency, max(c.Slowest, other.Slowest)
}

// Ended is the number of requests that have a result.
func (c Counts) Ended() int64 { return c.Good + c.Rejected + c.Failed }

// latencyOffset keeps differences of a few milliseconds from counting as a large factor.
const latencyOffset = 10 * time.Millisecond

// Log returns a latency on a logarithmic scale, so that a few slow requests hardly move a mean.
func Log(latency time.Duration) float64 { return math.Log((latency + latencyOffset).Seconds()) }

// Exp is the inverse of Log.
func Exp(log float64) time.Duration {
	return max(0, time.Duration(math.Exp(log)*float64(time.Second))-latencyOffset)
}

// A Sample is what a Meter has counted since the previous Sample.
type Sample struct {
	Routes map[string]Counts // by name, without idle routes

	Reached          bool // a request of a client or a health check has reached the application
	FailedHandshakes bool // a client has begun a TLS handshake that failed
	PortLost         bool // this process has closed an inherited network socket, because nobody asked for it
	Connections      int  // that are open now
}

// Usage is what the process consumes. A value that the platform does not report is 0.
type Usage struct {
	Heap        int64 // live bytes after the last garbage collection
	Goroutines  int
	Descriptors int
	CPU         time.Duration // since the process began
}
