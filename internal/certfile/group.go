package certfile

import (
	"errors"
	"slices"
	"sync"
)

// A Group holds the Sources of all ports of one server. It is safe for concurrent use. A nil Group is empty.
type Group struct {
	mu      sync.Mutex
	sources []*Source
}

// Add adds s, unless it is nil or already in g.
func (g *Group) Add(s *Source) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s != nil && !slices.Contains(g.sources, s) {
		g.sources = append(g.sources, s)
	}
}

func (g *Group) list() []*Source {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.sources)
}

// HasFiles reports whether Reread has anything to read.
func (g *Group) HasFiles() bool { return slices.ContainsFunc(g.list(), (*Source).HasFiles) }

// Reread rereads all files, and returns the worst error that is not excused. Files with which the server would not
// start are worse than those that wrap [ErrRejected].
func (g *Group) Reread(excused func(error) bool) (worst error) {
	for _, source := range g.list() {
		err := source.Reread()
		if err == nil || excused(err) {
			continue
		}
		if worst == nil || errors.Is(worst, ErrRejected) {
			worst = err
		}
	}
	return worst
}

// Expiry returns the earliest dates among the certificates in use. It reads no file.
func (g *Group) Expiry() (earliest Expiry) {
	for _, source := range g.list() {
		earliest = earliest.merge(source.Expiry())
	}
	return earliest
}
