package rule

import (
	"maps"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// This file finds the variables in the paths of routes that have no pattern.

const (
	maxValues = 32 // at one position; an API seldom has more names there
	fewValues = 8
	newValues = 12 // that were used in one second each, and not in the same

	evictAfter = 600 // seconds without a request
)

// A position is a segment that follows the same method and path in several routes.
type position map[string]*value

// A value is one of the words at a position.
type value struct {
	routes []string
	sum    Profile
}

// makeSpace merges the values of variables. If the meter is full nevertheless, it removes the route that has been idle
// longest. It returns what has become of each route that is gone.
func (b *Baseline) makeSpace(full bool) (merged map[string]string) {
	merged = map[string]string{}
	for b.mergeVariable(full && len(merged) == 0, merged) {
	}
	if len(merged) > 0 {
		delete(b.Routes, traffic.Other) // it has the values for which there was no space
		return merged
	}
	oldest, longest := traffic.Other, evictAfter-1
	for _, name := range slices.Sorted(maps.Keys(b.Routes)) {
		if p := b.Routes[name]; full && name != traffic.Other && (p.Idle > longest || p.Good == 0) {
			oldest, longest = name, max(longest, p.Idle)
		}
	}
	if oldest != traffic.Other {
		delete(b.Routes, oldest)
		merged[oldest] = traffic.Other
	}
	return merged
}

// positions returns the positions of the learned routes, by the name before them.
func (b *Baseline) positions() map[string]position {
	all := map[string]position{}
	for name, p := range b.Routes {
		if p.Pattern || p.Good == 0 || !traffic.IsHTTP(name) {
			continue
		}
		segments := strings.Split(name, "/")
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

// variableValues returns the values that belong to a variable; none if the position does not look like one.
//
// New values keep arriving at a variable, each used once. The first page of a client may use many fixed names once too,
// but at the same time. Busy values stay routes of their own, because they may be fixed names beside the variable.
func (p position) variableValues(full bool) (words []string) {
	var good float32
	arrivals := map[int]bool{}
	for word, v := range p {
		if good += v.sum.Good; v.sum.Seconds <= 1 {
			words, arrivals[v.sum.Idle] = append(words, word), true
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

// mergeVariable merges the values of the widest variable, adds that to merged, and reports whether there was one.
func (b *Baseline) mergeVariable(full bool, merged map[string]string) bool {
	positions := b.positions()
	var widest string
	var words []string
	for _, before := range slices.Sorted(maps.Keys(positions)) {
		if found := positions[before].variableValues(full); len(found) > len(words) {
			widest, words = before, found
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
