package traffic

import (
	"errors"
	"hash/maphash"
	"io/fs"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
)

// A Meter counts requests. It is safe for concurrent use, and a request takes no lock, unless it is a health
// check or fails without a route. A nil Meter counts nothing.
type Meter struct {
	// Every request reads these fields, so those that change often are allocated separately.
	epoch       time.Time
	tables      [1 + views]atomic.Pointer[table] // the Meter's own routes, then one table or nil per View
	unjudged    *route                           // health checks, and requests whose status is not visible
	misses      *misses
	health      *tally // Sample.Health
	unrouted    *tally // Sample.Unrouted
	writer      atomic.Pointer[knownWriter]
	connections *atomic.Int64
	jobs        *atomic.Int64 // calls of Request that are not done
	active      chan struct{} // holds a value if something was counted since the last Take
	tickets     sync.Pool     // holds *atomic.Uint64 values for Request

	served, dropped                           atomic.Uint32 // bit sets of type Protocol
	disabled, uninspected, portLost, draining atomic.Bool
	lacksRoutes                               atomic.Bool // see MayLackRoutes

	reader sync.Mutex // held by Take, Merge and Watch
}

// New returns a Meter without routes.
func New() *Meter {
	m := &Meter{epoch: time.Now(), unjudged: newRoute(), misses: &misses{seed: maphash.MakeSeed()}}
	m.connections = new(atomic.Int64)
	m.jobs = new(atomic.Int64)
	m.health = new(tally)
	m.unrouted = new(tally)
	m.active = make(chan struct{}, 1)
	m.tables[0].Store(newTable(map[string]*route{}, newRoute()))
	m.tickets.New = func() any { return new(atomic.Uint64) }
	return m
}

// Disabled reports whether Disable has been called.
func (m *Meter) Disabled() bool { return m.off() }

func (m *Meter) off() bool { return m == nil || m.disabled.Load() }

// Take returns what was counted since the previous call. Call it once a second.
func (m *Meter) Take() Sample {
	if m.off() {
		return Sample{}
	}
	m.reader.Lock()
	defer m.reader.Unlock()

	// m.active signals that there is something to take. Clear it before reading the counters, so that a request that
	// is counted meanwhile signals it again.
	select {
	case <-m.active:
	default:
	}

	// Table 0 has the Meter's own routes. Table 1+v has those of view v, or is nil if that view is not watched.
	ownTable := m.tables[0].Load()
	now := time.Since(m.epoch)
	s := Sample{
		Routes:      ownTable.take(now),
		Health:      m.health.take(),
		Unrouted:    m.unrouted.take(),
		Full:        len(ownTable.routes) >= MaxRoutes,
		Served:      Protocol(m.served.Load()),
		Dropped:     Protocol(m.dropped.Swap(0)),
		PortLost:    m.portLost.Load(),
		Connections: int(m.connections.Load()),
	}
	for v := range s.views {
		if t := m.tables[1+v].Load(); t != nil {
			s.views[v] = t.take(now)
		}
	}
	s.Reached = m.unjudged.take().Begun > 0 || len(s.Routes) > 0 // unjudged requests, such as health checks, count too

	// A route withholds the count of its streams after one was aborted. Signal the caller to take that count later.
	if ownTable.withholds() {
		wait.Signal(m.active)
	}
	return s
}

// Active returns a channel that is ready once something has been counted since the last Take, or if that Take has
// withheld streams. Until then, the caller of Take may sleep.
func (m *Meter) Active() <-chan struct{} {
	if m == nil {
		return nil
	}
	return m.active
}

// edit applies change to a copy of the Meter's route table, and swaps that in atomically, so that requests need no
// lock. It retries after a concurrent edit.
func (m *Meter) edit(change func(routes map[string]*route)) {
	for {
		old := m.tables[0].Load()
		routes := maps.Clone(old.routes)
		change(routes)
		if m.tables[0].CompareAndSwap(old, newTable(routes, old.other)) {
			return
		}
	}
}

// addRoute adds counters for the route name, unless it has some or the table is full.
func addRoute(routes map[string]*route, name string) {
	if name != Other && routes[name] == nil && len(routes) < MaxRoutes {
		routes[name] = newRoute()
		routes[name].variable = HasVariable(name)
	}
}

// Track counts these routes separately from now on, as far as MaxRoutes allows.
func (m *Meter) Track(names []string) {
	if m.off() {
		return
	}
	m.edit(func(routes map[string]*route) {
		for _, name := range names {
			addRoute(routes, cleanName(name))
		}
	})
}

// Merge combines routes. replacements maps the name of an existing route to the name of the route that replaces it, or
// to Other to remove it. Open streams move to the new route. Other requests in flight, and the counts since the last
// Take, are dropped.
func (m *Meter) Merge(replacements map[string]string) {
	if m.off() || len(replacements) == 0 {
		return
	}
	m.reader.Lock()
	defer m.reader.Unlock()

	// Edit table 0, which has the Meter's own routes.
	before := m.tables[0].Load()
	m.edit(func(routes map[string]*route) {
		for from := range replacements {
			delete(routes, from)
		}
		for _, to := range replacements {
			addRoute(routes, to)
		}
	})

	// Move the open streams of each replaced route. They are counted in cohorts, one for each second in which streams
	// began. There is no target if the route was only removed, or if the table is full.
	after := m.tables[0].Load()
	for from, to := range replacements {
		source := before.routes[from]
		target := after.routes[to]
		if source != nil && target != nil {
			target.cohorts = append(target.cohorts, source.cohorts...)
			target.cohorts = append(target.cohorts, source.newest.Load())
		}
	}
}

// Watch makes the Meter count every request a second time, in view v, by the fixed routes of another process. This
// makes the counts comparable with that process's baseline. It replaces any earlier routes of v; an empty list disables
// the view.
//
// These routes are found without the router's pattern, because the router may be what the release has broken.
func (m *Meter) Watch(v View, names []string) {
	if m.off() {
		return
	}
	m.reader.Lock()
	defer m.reader.Unlock()
	if len(names) == 0 {
		m.tables[1+v].Store(nil) // the tables of the views follow the Meter's own
		return
	}

	routes := map[string]*route{}
	for _, name := range names {
		addRoute(routes, name)
	}

	// A route that the view already has is kept, with its open streams.
	if old := m.tables[1+v].Load(); old != nil {
		for name := range routes {
			if kept := old.routes[name]; kept != nil {
				routes[name] = kept
			}
		}
	}
	m.tables[1+v].Store(newTable(routes, newRoute()))
}

// Disable turns the Meter off permanently. Handlers then get net/http's ResponseWriter unwrapped.
func (m *Meter) Disable() {
	if m != nil {
		m.disabled.Store(true)
	}
}

// DisableInspection permanently stops the Meter from reading responses. Counts then have no Outline.
func (m *Meter) DisableInspection() {
	if m != nil {
		m.uninspected.Store(true)
	}
}

// SetDraining sets whether the server is being drained. An aborted stream is then no failure.
func (m *Meter) SetDraining(draining bool) {
	if !m.off() {
		m.draining.Store(draining)
	}
}

// AddConnections reports that connections were opened or, if n is negative, closed.
func (m *Meter) AddConnections(n int64) {
	if !m.off() {
		m.connections.Add(n)
	}
}

// Drop records that a connection with protocol p failed before its first request. See Sample.Dropped.
func (m *Meter) Drop(p Protocol) {
	if !m.off() {
		setBits(&m.dropped, uint32(p))
		wait.Signal(m.active)
	}
}

// Reach records that a request or health check has reached the application, which proves that clients can connect. See
// Sample.Reached.
func (m *Meter) Reach() {
	if !m.off() {
		m.unjudged.begun.Add(1)
		wait.Signal(m.active)
	}
}

// LostPort records that an inherited socket was closed because the application did not claim it. It sets PortLost in
// all later Samples.
func (m *Meter) LostPort() {
	if !m.off() {
		m.portLost.Store(true)
	}
}

// OpenJobs returns how many jobs were begun with [Meter.Request] and have not finished. A disabled Meter has none.
func (m *Meter) OpenJobs() int { return int(m.jobs.Load()) }

// Request counts a request or job of a protocol other than HTTP. Call done with its error; only the first call counts.
func (m *Meter) Request(name string) (done func(error)) {
	if m.off() {
		return func(error) {}
	}
	if strings.HasPrefix(name, grpcHealth) {
		m.Reach() // a health check proves only that clients can connect
		return func(error) {}
	}

	begun := m.begin("", cleanName(name))
	m.jobs.Add(1)

	// A flag that marks the first call of done would cost a second allocation, so borrow a counter from a pool instead.
	// The first call increments it. The counter only grows, so later calls see a change even after it is reused.
	counter := m.tickets.Get().(*atomic.Uint64)
	initial := counter.Load()
	return func(err error) {
		if !counter.CompareAndSwap(initial, initial+1) {
			// done has been called before.
			return
		}
		m.tickets.Put(counter)
		m.jobs.Add(-1)
		begun.endJob(err)
	}
}

// endJob counts the end of a request that is not HTTP, whose error is err. The receiver is a copy, so that the caller's
// value need not move to the heap.
func (p pending) endJob(err error) {
	res := failed
	if err == nil {
		res = good
	} else if errors.Is(err, fs.ErrInvalid) {
		res = rejected
	}

	// There is no HTTP status and no router, so res is also the result by status, and the pattern is empty.
	p.end(res, "", p.age())
}

// MayLackRoutes makes the status 501 a rejection on routes that this process has never served, because clients may still
// ask for the routes of a newer version. m may be nil.
func (m *Meter) MayLackRoutes() {
	if m != nil {
		m.lacksRoutes.Store(true)
	}
}
