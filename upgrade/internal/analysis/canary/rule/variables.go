package rule

import (
	"maps"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// This file finds the variables in the paths of routes that have no pattern.

const (
	maxValues = 32 // a path position with more values is a variable
	fewValues = 8  // replaces maxValues when the route table is full
	newValues = 12 // this many values, each used once and at different times, also indicate a variable

	evictAfter = 600 // seconds without a request
)

// A position is a segment that follows the same method and path in several routes.
type position map[string]*value

// A value is one of the words at a position.
type value struct {
	routes []string
	sum    Profile
}

// makeSpace keeps the route table small by merging routes that differ in a variable path segment. If none can be merged
// and the table is full, it removes the route that has been idle longest. It returns the replacement for each removed
// route.
func (b *Baseline) makeSpace(full bool) (merged map[string]string) {
	merged = map[string]string{}
	for b.mergeVariable(full && len(merged) == 0, merged) {
	}
	if len(merged) > 0 {
		delete(b.Routes, traffic.Other) // it has the values for which there was no space
		return merged
	}
	oldest := traffic.Other
	longest := evictAfter - 1
	for _, name := range slices.Sorted(maps.Keys(b.Routes)) {
		if p := b.Routes[name]; full && name != traffic.Other && (p.Idle > longest || p.Good == 0) {
			oldest = name
			longest = max(longest, p.Idle)
		}
	}
	if oldest != traffic.Other {
		delete(b.Routes, oldest)
		merged[oldest] = traffic.Other
	}
	return merged
}

// positions indexes the routes that were learned from paths. It maps each path prefix to the segments that follow it. A
// prefix with many different segments, such as /users/, reveals a variable, whose routes can be merged.
func (b *Baseline) positions() map[string]position {
	all := map[string]position{}
	for name, p := range b.Routes {
		if p.Pattern || p.Good == 0 || !traffic.IsHTTP(name) {
			continue
		}
		segments := strings.Split(name, "/")
		if traffic.IsRPC(name) { // a server may have any number of services and methods
			segments = segments[:len(segments)-2]
		}
		for i, word := range segments {
			if i == 0 || word == "" || traffic.HasVariable(word) {
				continue
			}
			before := strings.Join(segments[:i], "/") + "/"
			if all[before] == nil {
				all[before] = position{}
			}
			if all[before][word] == nil {
				all[before][word] = new(value)
			}
			v := all[before][word]
			v.routes, v.sum = append(v.routes, name), v.sum.merged(p, b.Total.Seconds)
		}
	}
	return all
}

// variableValues returns the path segments at this position that look like values of a variable, such as user names, or
// nil. full means that the route table is full, which lowers the threshold.
//
// New values keep arriving at a variable, each used once. A client's first page may also use many fixed names once, but
// all at the same time. Busy values remain separate routes, because they may be fixed names next to the variable.
func (p position) variableValues(full bool) (words []string) {
	var good float32
	arrivals := map[int]bool{}
	for word, v := range p {
		good += v.sum.Good
		if v.sum.Seconds <= 1 {
			words = append(words, word)
			arrivals[v.sum.Idle] = true
		}
	}
	if len(p) > maxValues || full && len(p) > fewValues {
		return slices.DeleteFunc(slices.Collect(maps.Keys(p)), func(word string) bool {
			return p[word].sum.Good >= good/fewValues
		})
	}
	if len(arrivals) < newValues {
		return nil
	}
	return words
}

// mergeVariable finds the path prefix that is followed by the most variable values, and merges their routes: /users/ann
// and /users/bob become /users/*. It records the new names in merged, and reports whether it found such a prefix. full
// means that the route table is full, which lowers the threshold.
func (b *Baseline) mergeVariable(full bool, merged map[string]string) bool {
	positions := b.positions()
	var widest string
	var words []string
	for _, before := range slices.Sorted(maps.Keys(positions)) {
		if found := positions[before].variableValues(full); len(found) > len(words) {
			widest = before
			words = found
		}
	}
	for _, word := range words {
		for _, name := range positions[widest][word].routes {
			shape := widest + traffic.Variable + name[len(widest)+len(word):]
			b.Routes[shape] = b.Routes[shape].merged(b.Routes[name], b.Total.Seconds)
			delete(b.Routes, name)
			merged[name] = shape
		}
	}
	for name, shape := range merged {
		if next, again := merged[shape]; again {
			merged[name] = next
		}
	}
	return len(words) > 0
}
