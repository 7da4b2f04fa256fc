package traffic

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// A table finds the route of a request from its method and path alone. That works before the router has run, and so
// also for a request that hangs, that middleware refuses, or whose handler a release has lost. A table never changes.
type table struct {
	routes   map[string]*route
	other    *route
	methods  node
	prefixes bool // see Routes.Prefixes
}

// A node is a position in the paths of the routes.
type node struct {
	children    map[string]*node // by segment; wildcards are under Variable
	exact, rest *route
}

func newTable(routes map[string]*route, other *route) *table {
	t := &table{routes: routes, other: other}
	for _, name := range slices.Sorted(maps.Keys(routes)) { // a pattern replaces a learned name of the same shape
		if method, path, _ := strings.Cut(name, " "); IsHTTP(name) {
			t.methods.add(method).insert(path, routes[name])
		}
	}
	return t
}

func (n *node) add(segment string) *node {
	if n.children == nil {
		n.children = map[string]*node{}
	}
	if n.children[segment] == nil {
		n.children[segment] = new(node)
	}
	return n.children[segment]
}

func (n *node) insert(path string, r *route) {
	for path != "" && path != "/" {
		var segment string
		switch segment, path = cutSegment(path); {
		case matchesRest(segment):
			n.rest = r
			return
		case matchesAny(segment):
			segment = Variable
		}
		n = n.add(segment)
	}
	n.exact = r
}

// child returns nil if there is none, also if n is nil.
func (n *node) child(segment string) *node {
	if n == nil {
		return nil
	}
	return n.children[segment]
}

// match returns the most specific route for path, or nil.
func (n *node) match(path string) (r *route) {
	if n == nil {
		return nil
	}
	if path == "" || path == "/" {
		return cmp.Or(n.exact, n.rest)
	}
	segment, rest := cutSegment(path)
	if r = n.children[segment].match(rest); r != nil {
		return r
	}
	if id := n.children[idSegment]; id != nil && isID(segment, rest == "") {
		r = id.match(rest)
	}
	if r == nil {
		r = n.children[Variable].match(rest)
	}
	return cmp.Or(r, n.rest)
}

// find returns the route of a request, or that of Other. Without a method, path is the name of the route.
func (t *table) find(method, path string) (r *route) {
	switch {
	case method == "":
		r = t.routes[path]
	case t.prefixes:
		var buf [maxName]byte
		r = t.routes[string(appendPrefix(buf[:0], method, path))]
	default:
		r = t.methods.child(knownMethod(method)).match(path)
	}
	return cmp.Or(r, t.other)
}

// take returns the counts of the routes that are not idle.
func (t *table) take() map[string]Counts {
	all := map[string]Counts{}
	add := func(name string, r *route) {
		if counts := r.take(); counts != (Counts{}) {
			counts.Pattern = r.pattern.Load() != nil
			all[name] = counts
		}
	}
	add(Other, t.other)
	for name, r := range t.routes {
		add(name, r)
	}
	return all
}
