package traffic

import (
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
)

// A pending request has been counted as begun, on one route of each table.
type pending struct {
	meter        *Meter
	routes       [1 + views]*route // nil for a view that is not watched
	began        time.Duration     // since the epoch of meter
	method, path string            // without a method, path is the name of the route
}

func (m *Meter) begin(method, path string) pending {
	p := pending{meter: m, began: time.Since(m.epoch), method: method, path: path}
	for i := range m.tables {
		if t := m.tables[i].Load(); t != nil {
			p.routes[i] = t.find(method, path)
			p.routes[i].begun.Add(1)
		}
	}
	wait.Signal(m.active)
	return p
}

func (p *pending) age() time.Duration { return time.Since(p.meter.epoch) - p.began }

// end counts the result r. byStatus is the result for routes with that flag. pattern is that of the router, or "".
func (p *pending) end(r, byStatus result, pattern string, latency time.Duration) {
	p.learn(r, pattern)
	for _, route := range p.routes {
		switch {
		case route == nil:
		case route.byStatus:
			route.end(byStatus, latency)
		default:
			route.end(r, latency)
		}
	}
	wait.Signal(p.meter.active)
}

// withdraw undoes begin.
func (p *pending) withdraw() {
	for _, route := range p.routes {
		if route != nil {
			route.begun.Add(-1)
		}
	}
}

// learn moves a successful request to its route in the Meter's own table, which it creates if necessary.
func (p *pending) learn(r result, pattern string) {
	m, from := p.meter, p.routes[0]
	if known := from.pattern.Load(); known != nil && *known == pattern {
		return
	}
	t, endpoint := m.tables[0].Load(), ""
	if pattern != "" {
		endpoint = endpointOf(pattern, p.path)
	}
	if from == t.other || endpoint != "" && r.succeeded() {
		p.move(r, t, pattern, endpoint)
	}
}

// move is the part of learn that few requests need.
func (p *pending) move(r result, t *table, pattern, endpoint string) {
	m, from := p.meter, p.routes[0]
	var buf [maxName]byte
	name := p.appendName(buf[:0], t, endpoint)
	if !r.succeeded() {
		m.misses.add(name)
		return
	}
	to := t.routes[string(name)]
	if to == nil && len(t.routes) < MaxRoutes && len(name) > 0 {
		created := cleanName(string(name))
		m.edit(func(routes map[string]*route) { addRoute(routes, created) })
		if to = m.tables[0].Load().routes[created]; to != nil {
			to.missed.Store(m.misses.has(name))
		}
	}
	if to == nil {
		return
	}
	if endpoint != "" && to.pattern.Load() == nil {
		known := pattern
		to.pattern.Store(&known)
	}
	from.begun.Add(-1)
	to.begun.Add(1)
	p.routes[0] = to
}

func (p *pending) appendName(name []byte, t *table, endpoint string) []byte {
	if p.method == "" {
		return append(name, p.path...)
	}
	method := knownMethod(p.method)
	if name = append(append(name, method...), ' '); endpoint != "" {
		return append(name, endpoint...)
	}
	return appendShape(name, t.methods.child(method), p.path)
}

// misses has hashes of the names on which requests have gone wrong before their route existed. A name may overwrite
// another.
type misses struct {
	seed   maphash.Seed
	hashes [1024]atomic.Uint64
}

func (m *misses) add(name []byte) {
	hash := maphash.Bytes(m.seed, name)
	m.hashes[hash%uint64(len(m.hashes))].Store(hash)
}

func (m *misses) has(name []byte) bool {
	hash := maphash.Bytes(m.seed, name)
	return m.hashes[hash%uint64(len(m.hashes))].Load() == hash
}
