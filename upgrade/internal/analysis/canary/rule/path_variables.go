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
	if b.mergeVariable(full, merged) {
		const stillFull = false // the first merge has made space
		for b.mergeVariable(stillFull, merged) {
		}
		delete(b.Routes, traffic.Other) // it has the values for which there was no space
		return merged
	}

	if !full {
		return merged
	}
	if name, found := b.routeToEvict(); found {
		delete(b.Routes, name)
		merged[name] = traffic.Other
	}
	return merged
}

// routeToEvict returns a route that has never succeeded, or the one that has been idle longest, if that is at least
// evictAfter seconds.
func (b *Baseline) routeToEvict() (evict string, found bool) {
	longestIdle := evictAfter - 1
	for _, name := range slices.Sorted(maps.Keys(b.Routes)) {
		if name == traffic.Other {
			continue
		}
		profile := b.Routes[name]
		if profile.Idle > longestIdle || profile.Good == 0 {
			evict = name
			found = true
			longestIdle = max(longestIdle, profile.Idle)
		}
	}
	return evict, found
}

// positions indexes the routes that were learned from paths. It maps each path prefix to the segments that follow it. A
// prefix with many different segments, such as /users/, reveals a variable, whose routes can be merged.
func (b *Baseline) positions() map[string]position {
	byPrefix := map[string]position{}
	for name, profile := range b.Routes {
		learnedFromPath := !profile.Pattern && traffic.IsHTTP(name)
		if !learnedFromPath || profile.Good == 0 {
			continue // a router's pattern already marks its variables, and a path that never succeeded may not exist
		}

		segments := strings.Split(name, "/")
		if traffic.IsRPC(name) {
			// The last two segments name a service and its method. They are no variables, however many there are.
			segments = segments[:len(segments)-2]
		}

		for i, word := range segments {
			isHTTPMethod := i == 0
			if isHTTPMethod || word == "" || traffic.HasVariable(word) {
				continue
			}

			prefix := strings.Join(segments[:i], "/") + "/"
			if byPrefix[prefix] == nil {
				byPrefix[prefix] = position{}
			}
			byPrefix[prefix].add(word, name, profile, b.Total.Seconds)
		}
	}
	return byPrefix
}

// add records that the route name, with its profile, has word at this position. activeSeconds is the active time of
// all routes.
func (p position) add(word, name string, profile Profile, activeSeconds float32) {
	v := p[word]
	if v == nil {
		v = new(value)
		p[word] = v
	}
	v.routes = append(v.routes, name)
	v.sum = v.sum.merged(profile, activeSeconds)
}

// variableValues returns the path segments at this position that look like values of a variable, such as user names, or
// nil. full means that the route table is full, which lowers the threshold.
func (p position) variableValues(full bool) []string {
	limit := maxValues
	if full {
		limit = fewValues
	}
	if len(p) > limit {
		return p.quietValues()
	}
	return p.steadilyArrivingValues()
}

// steadilyArrivingValues returns the segments that were used only once, if they have arrived at enough different times
// to be values of a variable. A client's first page may also use many fixed names once, but all at the same time.
func (p position) steadilyArrivingValues() []string {
	var usedOnce []string
	arrivalTimes := map[int]bool{}
	for word, v := range p {
		if v.sum.Seconds <= 1 {
			usedOnce = append(usedOnce, word)
			arrivalTimes[v.sum.Idle] = true // the seconds since its only use show when the value arrived
		}
	}
	if len(arrivalTimes) < newValues { // too few different times for a variable
		return nil
	}
	return usedOnce
}

// quietValues returns the words at this position that have a small share of its successes. Busy ones remain separate
// routes, because they may be fixed names next to the variable.
func (p position) quietValues() []string {
	var successes float32
	for _, v := range p {
		successes += v.sum.Good
	}

	isBusy := func(word string) bool { return p[word].sum.Good >= successes/fewValues }
	return slices.DeleteFunc(slices.Collect(maps.Keys(p)), isBusy)
}

// mergeVariable finds the path prefix that is followed by the most variable values, and merges their routes: /users/ann
// and /users/bob become /users/*. It records the new names in merged, and reports whether it found such a prefix. full
// means that the route table is full, which lowers the threshold.
func (b *Baseline) mergeVariable(full bool, merged map[string]string) bool {
	positions := b.positions()
	var prefix string
	var words []string
	for _, candidate := range slices.Sorted(maps.Keys(positions)) {
		found := positions[candidate].variableValues(full)
		if len(found) > len(words) {
			prefix = candidate
			words = found
		}
	}

	for _, word := range words {
		for _, name := range positions[prefix][word].routes {
			suffix := name[len(prefix)+len(word):]
			newName := prefix + traffic.Variable + suffix
			b.Routes[newName] = b.Routes[newName].merged(b.Routes[name], b.Total.Seconds)
			delete(b.Routes, name)
			merged[name] = newName
		}
	}

	followRepeatedMerges(merged)
	return len(words) > 0
}

// followRepeatedMerges updates merged, which maps old route names to new ones, where a new name has been merged again.
func followRepeatedMerges(merged map[string]string) {
	for name, newName := range merged {
		if final, mergedAgain := merged[newName]; mergedAgain {
			merged[name] = final
		}
	}
}
