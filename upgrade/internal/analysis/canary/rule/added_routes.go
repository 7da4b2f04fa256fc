package rule

import (
	"maps"
	"slices"

	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// After a rollback, clients still ask for routes that only the newer version has. An HTTP server rejects those, but the
// handler of another protocol reports an error. Such a route counts only if no other route succeeds either.

// RouteKeys identifies the routes that have succeeded in b. Unlike their names, the keys contain no secrets.
func (b Baseline) RouteKeys() (keys []string) {
	for _, name := range slices.Sorted(maps.Keys(b.Routes)) {
		if b.Routes[name].Good > 0 {
			keys = append(keys, finding.RouteKey(name))
		}
	}
	return keys
}

// MarkAdded returns b for the rollback to a version that has served the routes with the keys known. If there are none,
// nothing is known about that version, and all routes count.
func (b Baseline) MarkAdded(known []string) Baseline {
	b.Routes = maps.Clone(b.Routes)
	for name, p := range b.Routes {
		p.Added = len(known) > 0 && !slices.Contains(known, finding.RouteKey(name))
		b.Routes[name] = p
	}
	return b
}

// ignores reports whether failures of r alone are no evidence.
func (j *Judge) ignores(r *route) bool {
	anyClientCanFail := r.name == traffic.Other
	mayBeMissing := j.OnlyOutages && r.old.Added
	return anyClientCanFail || mayBeMissing
}
