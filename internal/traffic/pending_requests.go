package traffic

import (
	"hash/maphash"
	"net/http"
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

// begin counts the start of a request, and returns the state needed to count its end. The request is counted once by
// the Meter's own routes, and once by those of each baseline that it is compared with.
func (m *Meter) begin(method, path string) pending {
	p := pending{meter: m, began: time.Since(m.epoch), method: method, path: path}
	for i := range m.tables {
		if t := m.tables[i].Load(); t != nil {
			p.routes[i] = t.find(method, path)
			if p.routes[i].begun.Add(1) == 1 {
				p.routes[i].firstBegan.Store(int64(p.began))
			}
		}
	}
	wait.Signal(m.active)
	return p
}

func (p *pending) age() time.Duration { return time.Since(p.meter.epoch) - p.began }

// end counts the result r of a finished request on each of its routes. pattern is the router's pattern, or "".
func (p *pending) end(r result, pattern string, latency time.Duration) {
	p.learn(r, pattern, false)
	for _, route := range p.routes {
		if route != nil {
			route.end(r, latency)
		}
	}
	wait.Signal(p.meter.active)
}

// withdraw removes the request from the counts of begun requests.
func (p *pending) withdraw() {
	for _, route := range p.routes {
		if route != nil {
			route.begun.Add(-1)
		}
	}
}

// learn discovers the application's endpoints from a request with the result r. It may move the request to a more
// specific route in the Meter's own table. pattern is the router's pattern, or "". framed means that the response has
// the media type of an RPC.
func (p *pending) learn(r result, pattern string, framed bool) {
	currentRoute := p.routes[0] // table 0 is the Meter's own
	if routePattern := currentRoute.pattern.Load(); routePattern != nil && *routePattern == pattern {
		return // the request is already on the route of its pattern
	}

	ownTable := p.meter.tables[0].Load()
	unrouted := currentRoute == ownTable.other // no route has matched the request
	endpoint := ""                             // the path in the pattern, if the pattern identifies one endpoint
	if pattern != "" {
		endpoint = endpointOf(pattern, p.path)
	}

	rpc := p.isRPC(framed, unrouted, endpoint != "")
	if rpc && !namesOneRPCMethod(endpoint) {
		// A wildcard would put several RPC methods on one route, so the request's path names the route instead.
		endpoint = ""
	}

	// A request that has a route leaves it only if it has succeeded and has a better name. An unrouted request goes to
	// move even if it has failed, so that its name is remembered.
	hasBetterName := endpoint != "" || rpc
	refines := hasBetterName && r.succeeded()
	if unrouted || refines {
		p.move(r, ownTable, pattern, endpoint, rpc)
	}
}

// namesOneRPCMethod reports whether endpoint, the path in a router's pattern, ends in the name of an RPC method, rather
// than in a wildcard that covers several methods.
func namesOneRPCMethod(endpoint string) bool {
	_, method := cutLast(endpoint, '/')
	return isIdentifier(method)
}

// isRPC reports whether the request should be named after its service and method. framed means that its response has
// the media type of an RPC, unrouted that no route matches it, and hasEndpoint that the router has named its endpoint.
func (p *pending) isRPC(framed, unrouted, hasEndpoint bool) bool {
	getsNewName := unrouted || hasEndpoint
	if framed && getsNewName {
		return true
	}

	// Otherwise only the path can tell.
	if unrouted && !hasEndpoint {
		return IsRPC(p.path)
	}
	routeMayBeShared := p.routes[0].variable || hasEndpoint
	return p.method == http.MethodPost && routeMayBeShared && IsRPC(p.path)
}

// move counts a request under another route of t, the Meter's own table, if the request has succeeded. That route is
// named after endpoint, the path in the router's pattern, or else after the request's path.
func (p *pending) move(r result, t *table, pattern, endpoint string, rpc bool) {
	m := p.meter
	var buf [maxName]byte
	name := p.appendName(buf[:0], t, endpoint, rpc)

	// An unsuccessful request creates no route, since any client can invent paths. Only its name is remembered, to show
	// later that the route failed before its first success.
	if !r.succeeded() {
		m.misses.add(name)
		if r == failed {
			m.unrouted.add(cleanName(string(name)), Counts{Begun: 1, Failed: 1})
		}
		return
	}

	to := m.findOrCreateRoute(t, name)
	if to == nil {
		return // the table is full, or the request has no name
	}

	if endpoint != "" {
		// The next binary will look this request up by method and path alone, without the router's pattern. That lookup
		// cannot tell /{id:[0-9]+} from /{name}, for example. If it finds another route, the request stays where it is.
		if m.tables[0].Load().find(p.method, p.path) != to {
			return
		}

		to.rememberPattern(pattern)
	}

	// The request was counted as begun on its former route, so transfer that count.
	p.routes[0].begun.Add(-1)
	to.begun.Add(1)
	p.routes[0] = to
}

// rememberPattern stores the router's pattern for r, unless r has one. Later requests with that pattern need no move.
func (r *route) rememberPattern(pattern string) {
	if r.pattern.Load() == nil {
		known := pattern // a copy, so that only this branch allocates
		r.pattern.Store(&known)
	}
}

// findOrCreateRoute returns the route called name in t, the Meter's own table, and creates it if it is missing. It
// returns nil if the route cannot be created.
func (m *Meter) findOrCreateRoute(t *table, name []byte) *route {
	if existing := t.routes[string(name)]; existing != nil {
		return existing
	}
	if len(t.routes) >= MaxRoutes || len(name) == 0 {
		return nil
	}

	cleaned := cleanName(string(name))
	m.edit(func(routes map[string]*route) { addRoute(routes, cleaned) })
	created := m.tables[0].Load().routes[cleaned] // edit has replaced t
	if created != nil {
		created.missed.Store(m.misses.has(name))
	}
	return created
}

// appendName appends the request's route name to name. It uses the router's endpoint if there is one, and otherwise the
// generalized path.
func (p *pending) appendName(name []byte, t *table, endpoint string, rpc bool) []byte {
	if p.method == "" {
		return append(name, p.path...)
	}
	method := KnownMethod(p.method)
	name = append(append(name, method...), ' ')
	if endpoint != "" {
		return appendEndpoint(name, endpoint)
	}
	return appendShape(name, t.methods.child(method), p.path, rpc)
}

// misses is a lossy set of the route names on which requests were unsuccessful before the route existed. It stores
// hashes, and one may overwrite another.
type misses struct {
	seed   maphash.Seed
	hashes [1024]atomic.Uint64
}

// add remembers that a request failed on the route name before that route had counters. It may evict another name.
func (m *misses) add(name []byte) {
	hash := maphash.Bytes(m.seed, name)
	m.hashes[hash%uint64(len(m.hashes))].Store(hash)
}

// has reports whether a request is known to have failed on the route name before that route had counters.
func (m *misses) has(name []byte) bool {
	hash := maphash.Bytes(m.seed, name)
	return m.hashes[hash%uint64(len(m.hashes))].Load() == hash
}
