package traffic

import "sync"

// maxTallied limits the names that a tally counts in one interval.
const maxTallied = 64

// A tally counts requests that have no route, by a name that clients can invent. Unlike a route it takes a lock, which
// ordinary requests therefore must not need.
type tally struct {
	mu     sync.Mutex
	counts map[string]Counts
}

// add adds c to the counts of name, unless that name is new and the tally is full.
func (t *tally) add(name string, c Counts) {
	t.mu.Lock()
	defer t.mu.Unlock()

	sum, known := t.counts[name]
	if !known && len(t.counts) >= maxTallied {
		return
	}
	if t.counts == nil {
		t.counts = map[string]Counts{}
	}
	sum.Add(c)
	t.counts[name] = sum
}

// take returns and resets the counts. The result is nil if there are none.
func (t *tally) take() map[string]Counts {
	t.mu.Lock()
	defer t.mu.Unlock()

	counts := t.counts
	t.counts = nil
	return counts
}
