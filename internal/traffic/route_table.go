package traffic

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// A table finds the route of a request from its method and path alone. That works before the router has run, and so
// also for a request that hangs, that middleware refuses, or whose handler a release has lost. A table never changes.
type table struct {
	routes  map[string]*route
	other   *route
	methods node
	masked  bool // some names are masked
}

// A node is a path segment in the tree of routes.
type node struct {
	segment      string
	words        []*node // a few comparisons cost less than a map
	id, variable *node
	exact, rest  *route
	masked       bool // some of words are masked
}

// newTable builds the lookup tree for routes. other counts the requests that match none of them.
func newTable(routes map[string]*route, other *route) *table {
	t := &table{routes: routes, other: other}
	for _, name := range slices.Sorted(maps.Keys(routes)) { // a pattern replaces a learned name of the same shape
		t.masked = t.masked || IsMasked(name)
		if IsHTTP(name) {
			method, path, _ := strings.Cut(name, " ")
			t.methods.add(method).insert(path, routes[name])
		}
	}
	return t
}

// add returns the child of n for a path segment, creating it if necessary.
func (n *node) add(segment string) *node {
	if child := n.child(segment); child != nil {
		return child
	}
	child := &node{segment: segment}
	switch segment {
	case idSegment:
		n.id = child
	case Variable:
		n.variable = child
	default:
		n.words = append(n.words, child)
		n.masked = n.masked || IsMasked(segment)
	}
	return child
}

// insert adds the route r to the tree below n, under a path that may contain wildcards.
func (n *node) insert(path string, r *route) {
	for path != "" && path != "/" {
		var segment string
		segment, path = cutSegment(path)
		switch {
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

// child returns the child of n for a segment of a route name. It returns nil if there is none, or if n is nil.
func (n *node) child(segment string) *node {
	switch {
	case n == nil:
		return nil
	case segment == idSegment:
		return n.id
	case segment == Variable:
		return n.variable
	}
	return n.word(segment)
}

// word returns the child of n for a literal path segment, or nil.
func (n *node) word(segment string) *node {
	for _, child := range n.words {
		if child.segment == segment {
			return child
		}
	}
	return nil
}

// match returns the most specific route for path in the tree below n, or nil. Each node may have a route for the path
// that ends there (exact), and a wildcard route for everything from there on (rest).
func (n *node) match(path string) (r *route) {
	if n == nil {
		return nil
	}
	if path == "" || path == "/" {
		return cmp.Or(n.exact, n.rest)
	}

	// Try the children from the most specific to the least: a fixed word, an ID, and a variable.
	segment, deeper := cutSegment(path)
	if len(n.words) > 0 {
		r = n.word(segment).match(deeper)
	}
	if r == nil && n.masked {
		r = n.word(maskWord(segment)).match(deeper)
	}
	if r == nil && n.id != nil && isID(segment, deeper == "") {
		r = n.id.match(deeper)
	}
	if r == nil && n.variable != nil {
		r = n.variable.match(deeper)
	}
	return cmp.Or(r, n.rest) // if no child matches, fall back to this node's wildcard route
}

// find returns the counters for a request's route, or the catch-all counters if no route matches. For work other than
// HTTP, method is "" and path is the name of the route.
func (t *table) find(method, path string) *route {
	if method == "" && t.masked {
		return cmp.Or(t.routes[path], t.routes[maskWord(path)], t.other)
	}
	if method == "" {
		return cmp.Or(t.routes[path], t.other)
	}
	return cmp.Or(t.methods.word(KnownMethod(method)).match(path), t.other)
}

// take returns and resets the request counts of all routes, by name. It omits idle routes.
func (t *table) take(now time.Duration) map[string]Counts {
	all := map[string]Counts{}
	add := func(name string, r *route) {
		if counts := r.take(); counts != (Counts{}) {
			counts.Pattern = r.pattern.Load() != nil
			if counts.Begun > counts.Ended() {
				counts.Age = max(0, now-time.Duration(r.firstBegan.Load()))
			}
			all[name] = counts
		}
	}
	add(Other, t.other)
	for name, r := range t.routes {
		add(name, r)
	}
	return all
}

// withholds reports whether any route holds back the count of its streams after a recent abort: see takeStreams.
func (t *table) withholds() bool {
	for _, r := range t.routes {
		if r.distrust > 0 {
			return true
		}
	}
	return t.other.distrust > 0
}
