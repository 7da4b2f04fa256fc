// Package stable sorts slices of any type with one copy of the algorithm. The functions of package slices are faster,
// but add about 15 KB to every application for each element type.
package stable

import (
	"iter"
	"slices"
	"sort"
)

// Sort is like [slices.SortStableFunc].
//
//go:noinline
func Sort[E any](s []E, cmp func(a, b E) int) {
	sort.SliceStable(s, func(i, j int) bool { return cmp(s[i], s[j]) < 0 })
}

// Sorted is like [slices.SortedStableFunc].
func Sorted[E any](seq iter.Seq[E], cmp func(a, b E) int) []E {
	s := slices.Collect(seq)
	Sort(s, cmp)
	return s
}
