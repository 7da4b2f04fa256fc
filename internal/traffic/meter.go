package traffic

import (
	"errors"
	"io/fs"
	"maps"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A Meter counts requests. It is safe for concurrent use, and takes no lock. A nil Meter counts nothing.
type Meter struct {
	// Every request reads these fields, so those that change often are allocated separately.
	epoch       time.Time
	routes      atomic.Pointer[map[string]*counters] // copy-on-write
	other       *counters
	unjudged    *counters // health checks, and requests whose status is not visible; only begun is used
	connections *atomic.Int64
	jobs        *atomic.Int64 // calls of Request that are not done
	tickets     sync.Pool     // of *atomic.Uint64, for Request

	disabled, failedHandshakes, portLost atomic.Bool
}

// New returns a Meter without routes.
func New() *Meter {
	m := &Meter{epoch: time.Now(), other: new(counters), unjudged: new(counters), connections: new(atomic.Int64)}
	m.jobs = new(atomic.Int64)
	m.routes.Store(&map[string]*counters{})
	m.tickets.New = func() any { return new(atomic.Uint64) }
	return m
}

func (m *Meter) off() bool { return m == nil || m.disabled.Load() }

// Take returns what was counted since the previous call.
func (m *Meter) Take() Sample {
	if m.off() {
		return Sample{}
	}
	s := Sample{
		Routes:           map[string]Counts{},
		FailedHandshakes: m.failedHandshakes.Swap(false),
		PortLost:         m.portLost.Load(),
		Connections:      int(m.connections.Load()),
	}
	add := func(name string, c *counters) {
		if counts := c.take(); counts != (Counts{}) {
			s.Routes[name] = counts
		}
	}
	add(Other, m.other)
	for name, c := range *m.routes.Load() {
		add(name, c)
	}
	s.Reached = m.unjudged.take().Begun > 0 || len(s.Routes) > 0
	return s
}

// Track counts these routes separately from now on, as far as MaxRoutes allows.
func (m *Meter) Track(routes []string) {
	if m.off() {
		return
	}
	for _, route := range routes {
		m.create([]byte(cleanName(route)))
	}
}

// create returns the counters of a route, which it adds if necessary. It returns those of Other if the table is full.
func (m *Meter) create(name []byte) *counters {
	for {
		old := m.routes.Load()
		if c := (*old)[string(name)]; c != nil {
			return c
		}
		if len(*old) >= MaxRoutes || len(name) == 0 {
			return m.other
		}
		next := maps.Clone(*old)
		next[string(name)] = new(counters)
		m.routes.CompareAndSwap(old, &next)
	}
}

// Forget frees the place of a route. Its counts since the last Take, and its requests in flight, are dropped.
func (m *Meter) Forget(route string) {
	for !m.off() {
		old := m.routes.Load()
		next := maps.Clone(*old)
		delete(next, cleanName(route))
		if m.routes.CompareAndSwap(old, &next) {
			return
		}
	}
}

// Disable turns the Meter off for good. Handlers then get the ResponseWriter of net/http itself.
func (m *Meter) Disable() {
	if m != nil {
		m.disabled.Store(true)
	}
}

// AddConnections reports that connections were opened or, if n is negative, closed.
func (m *Meter) AddConnections(n int64) {
	if !m.off() {
		m.connections.Add(n)
	}
}

// HandshakeFailed sets FailedHandshakes in the next Sample.
func (m *Meter) HandshakeFailed() {
	if !m.off() {
		m.failedHandshakes.Store(true)
	}
}

// LostPort sets PortLost in all later Samples.
func (m *Meter) LostPort() {
	if !m.off() {
		m.portLost.Store(true)
	}
}

// OpenJobs returns how many calls of Request are not done. A disabled Meter has none.
func (m *Meter) OpenJobs() int { return int(m.jobs.Load()) }

// Request counts a request or job of a protocol other than HTTP. Call done with its error; only the first call counts.
func (m *Meter) Request(route string) (done func(error)) {
	if m.off() {
		return func(error) {}
	}
	if strings.HasPrefix(route, grpcHealth) {
		m.unjudged.begun.Add(1)
		return func(error) {}
	}
	p := m.begin("", cleanName(route))
	m.jobs.Add(1)
	// A flag for "done was called" would be a second allocation. The ticket is reused under its next number.
	ticket := m.tickets.Get().(*atomic.Uint64)
	number := ticket.Load()
	return func(err error) {
		if !ticket.CompareAndSwap(number, number+1) {
			return
		}
		p.meter.tickets.Put(ticket)
		p.meter.jobs.Add(-1)
		switch {
		case err == nil:
			p.end(good)
		case errors.Is(err, fs.ErrInvalid):
			p.end(rejected)
		default:
			p.end(failed)
		}
	}
}

type result uint8

const (
	good result = iota
	rejected
	failed
)

// A pending request has been counted as begun.
type pending struct {
	meter        *Meter
	counters     *counters
	began        time.Duration // since the epoch of meter
	method, path string        // without a method, path is the name of the route
}

func (m *Meter) begin(method, path string) pending {
	var buf [maxName]byte
	c := (*m.routes.Load())[string(appendRoute(buf[:0], method, path))]
	if c == nil {
		c = m.other
	}
	c.begun.Add(1)
	return pending{m, c, time.Since(m.epoch), method, path}
}

func (p pending) end(r result) {
	m, c := p.meter, p.counters
	switch r {
	case rejected:
		c.rejected.Add(1)
	case failed:
		c.failed.Add(1)
	case good:
		if c == m.other {
			var buf [maxName]byte
			if c = m.create(appendRoute(buf[:0], p.method, p.path)); c != m.other {
				m.other.begun.Add(-1)
				c.begun.Add(1)
			}
		}
		c.addGood(time.Since(m.epoch) - p.began)
	}
}

// counters are the Counts of one route. They fill one cache line.
type counters struct {
	begun, rejected, failed, slowest atomic.Int64

	// The number of good requests and the sum of their latencies share a word, so that Take never separates them.
	// It holds at least 16 million requests, and wraps around if nobody calls Take.
	good atomic.Uint64

	_ [24]byte
}

const (
	sumBits  = 38   // the low bits of counters.good: the sum of Log(latency) - Log(0)
	sumScale = 1024 // units of that sum in 1
)

func (c *counters) addGood(latency time.Duration) {
	for old := c.slowest.Load(); int64(latency) > old && !c.slowest.CompareAndSwap(old, int64(latency)); {
		old = c.slowest.Load()
	}
	c.good.Add(1<<sumBits + uint64(math.Log(1+float64(latency)/float64(latencyOffset))*sumScale+0.5))
}

// take reads the results before begun, so that no request ends in an earlier Sample than it begins.
func (c *counters) take() Counts {
	n := Counts{Rejected: c.rejected.Swap(0), Failed: c.failed.Swap(0)}
	if packed := c.good.Swap(0); packed != 0 {
		n.Good = int64(packed >> sumBits)
		n.LogLatency = float64(packed&(1<<sumBits-1))/sumScale + float64(n.Good)*Log(0)
		n.Slowest = time.Duration(c.slowest.Swap(0))
	}
	// begun is negative if a request was withdrawn after a Sample had reported it. Later requests make up for that.
	n.Begun = max(0, c.begun.Load())
	c.begun.Add(-n.Begun)
	return n
}
