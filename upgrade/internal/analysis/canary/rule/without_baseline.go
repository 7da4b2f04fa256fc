package rule

import (
	"maps"
	"slices"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// A binary whose predecessor had no traffic cannot be compared with it. All that can be said is that a route only
// fails, and did not before.

const maxFailingRoutes = 64

// FailingRoutes tracks the routes of one process that have failed since their last success, if they ever had one. The
// zero value has none.
type FailingRoutes struct {
	now     int
	streaks map[string]*failureStreak // by name
}

// Add adds one second of traffic, which must be counted by the process's own routes.
func (f *FailingRoutes) Add(s traffic.Sample) {
	f.now++
	for name, counts := range s.Unrouted {
		f.addRoute(name, counts)
	}
	for name, counts := range s.Routes {
		if name != traffic.Other {
			f.addRoute(name, counts)
		}
	}
}

// addRoute adds one second of the route name.
func (f *FailingRoutes) addRoute(name string, counts traffic.Counts) {
	if counts.Works() {
		delete(f.streaks, name)
		return
	}
	if counts.Failed == 0 {
		return
	}

	if f.streaks[name] == nil {
		f.makeSpace()
		f.streaks[name] = new(failureStreak)
	}
	f.streaks[name].add(f.now, traffic.Counts{Begun: counts.Failed, Failed: counts.Failed}, limits.StreakExpiry)
}

// makeSpace makes sure that there is space for another streak, if need be by removing the one that has been idle
// longest.
func (f *FailingRoutes) makeSpace() {
	if f.streaks == nil {
		f.streaks = map[string]*failureStreak{}
	}
	if len(f.streaks) < maxFailingRoutes {
		return
	}

	byLastFailure := func(a, b string) int { return f.streaks[a].last - f.streaks[b].last }
	delete(f.streaks, slices.MinFunc(slices.Sorted(maps.Keys(f.streaks)), byLastFailure))
}

// Keys identifies the routes, for Baseline.Failing. Unlike their names, the keys contain no secrets.
func (f *FailingRoutes) Keys() (keys []string) {
	for _, name := range slices.Sorted(maps.Keys(f.streaks)) {
		keys = append(keys, finding.RouteKey(name))
	}
	return keys
}

// Since returns the names of the routes that have failed for too long for a warm-up, and were not failing in the
// previous binary, whose baseline is before.
func (f *FailingRoutes) Since(before Baseline) (names []string) {
	if before.HadErrors() && len(before.Failing) == 0 {
		return nil // the baseline does not say which routes those were
	}

	for _, name := range slices.Sorted(maps.Keys(f.streaks)) {
		streak := f.streaks[name]
		lasts := streak.failedSeconds >= limits.MinFailures && streak.last-streak.first >= limits.MinStreakSeconds
		if lasts && !slices.Contains(before.Failing, finding.RouteKey(name)) {
			names = append(names, name)
		}
	}
	return names
}
