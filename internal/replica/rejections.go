package replica

import (
	"slices"
	"sync/atomic"
)

// A ledger counts the results of a state machine, and remembers which entries it has rejected last. One goroutine may
// add to it while others read.
type ledger struct {
	succeeded, failed atomic.Uint64

	since, last atomic.Uint64 // rejected is complete for the indexes in (since, last]
	rejected    []atomic.Uint64

	first, firstRejected atomic.Uint64 // 0 before there is such an entry
}

// add records the result of the entry at index. A result that is an error counts as a rejection.
func (l *ledger) add(index uint64, result any) {
	if l.last.Load() == 0 {
		l.since.Store(index - 1)
		l.first.Store(index)
	}

	if _, failed := result.(error); failed {
		slot := &l.rejected[l.failed.Load()%uint64(len(l.rejected))]
		l.since.Store(max(l.since.Load(), slot.Load())) // first, so that no reader misses the evicted index
		slot.Store(index)
		l.firstRejected.CompareAndSwap(0, index)
		l.failed.Add(1)
	} else {
		l.succeeded.Add(1)
	}
	l.last.Store(index)
}

// forget drops the results of all entries so far. The counts stay.
func (l *ledger) forget() {
	l.last.Store(0)
	l.first.Store(0)
	l.firstRejected.Store(0)
}

// after returns the known results of the entries after index.
func (l *ledger) after(index uint64) Rejections {
	r := Rejections{Last: l.last.Load()}
	for i := range l.rejected {
		r.Indexes = append(r.Indexes, l.rejected[i].Load())
	}
	r.Since = max(l.since.Load(), index)
	r.Indexes = slices.DeleteFunc(r.Indexes, func(index uint64) bool { return !r.covers(index) })
	slices.Sort(r.Indexes)
	return r
}

// Rejections are the results of a state machine for the entries with an index in (Since, Last].
type Rejections struct {
	Since   uint64   `json:"since"`
	Last    uint64   `json:"last"`
	Indexes []uint64 `json:"indexes,omitempty"` // the rejected entries, in ascending order
}

// covers reports whether r knows the result of the log entry at index, whether applied or rejected.
func (r Rejections) covers(index uint64) bool { return r.Since < index && index <= r.Last }

// Compare looks up the entries that r has rejected in the results of other replicas. diverged is the first one that
// another replica has applied and none has rejected; 0 if there is none. shared is the last one that another replica
// has rejected too, or 0.
func (r Rejections) Compare(others ...Rejections) (diverged, shared uint64) {
	for _, index := range r.Indexes {
		var known, rejected bool
		for _, other := range others {
			_, found := slices.BinarySearch(other.Indexes, index)
			known = known || other.covers(index)
			rejected = rejected || found
		}

		if rejected {
			shared = index
		} else if known && diverged == 0 {
			diverged = index
		}
	}
	return diverged, shared
}
