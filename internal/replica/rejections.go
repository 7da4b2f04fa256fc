package replica

import (
	"slices"
	"sync/atomic"
)

// A ledger counts the results of a state machine, and remembers which entries it has rejected last. One goroutine may
// add to it while others read.
type ledger struct {
	succeeded, failed atomic.Uint64 // the results that are no error, and those that are
	rejections        atomic.Uint64 // the results that are an error, or have one in a field

	since, last atomic.Uint64   // rejected is complete for the indexes in (since, last]
	rejected    []atomic.Uint64 // indexes, of which some have the bit inField

	first atomic.Uint64 // the index of the first entry; 0 before there is one
}

// inField marks the index of an entry whose result was no error itself, but had one in a field.
const inField = 1 << 63

// add records the result of the entry at index.
func (l *ledger) add(index uint64, result any) {
	if l.last.Load() == 0 {
		l.since.Store(index - 1)
		l.first.Store(index)
	}

	if _, isError := result.(error); isError {
		l.reject(index)
		l.failed.Add(1)
	} else {
		if hasErrorField(result) {
			l.reject(index | inField)
		}
		l.succeeded.Add(1)
	}
	l.last.Store(index)
}

// reject remembers a rejected entry in place of the oldest one.
func (l *ledger) reject(markedIndex uint64) {
	slot := &l.rejected[l.rejections.Load()%uint64(len(l.rejected))]
	evicted := slot.Load() &^ inField
	l.since.Store(max(l.since.Load(), evicted)) // first, so that no reader misses the evicted index
	slot.Store(markedIndex)
	l.rejections.Add(1)
}

// forget drops the results of all entries so far. The counts stay.
func (l *ledger) forget() {
	l.last.Store(0)
	l.first.Store(0)
}

// after returns the known results of the entries after index.
func (l *ledger) after(index uint64) Rejections {
	r := Rejections{Last: l.last.Load(), SeesFields: true}
	for i := range l.rejected {
		if marked := l.rejected[i].Load(); marked&inField != 0 {
			r.InFields = append(r.InFields, marked&^inField)
		} else {
			r.Indexes = append(r.Indexes, marked)
		}
	}

	r.Since = max(l.since.Load(), index)
	r.Indexes = r.covered(r.Indexes)
	r.InFields = r.covered(r.InFields)
	return r
}

// Rejections are the results of a state machine for the entries with an index in (Since, Last].
//
// Library version 0.7.0 takes a result with an error field for a success. Such rejections therefore have a list of
// their own, and are compared only with replicas that see them too.
type Rejections struct {
	Since   uint64   `json:"since"`
	Last    uint64   `json:"last"`
	Indexes []uint64 `json:"indexes,omitempty"` // the entries whose result was an error, in ascending order

	SeesFields bool     `json:"sees_fields,omitempty"`
	InFields   []uint64 `json:"in_fields,omitempty"` // likewise, those whose result had an error in a field
}

// covers reports whether r knows the result of the log entry at index, whether applied or rejected.
func (r Rejections) covers(index uint64) bool { return r.Since < index && index <= r.Last }

// covered returns those of indexes that r covers, in ascending order. It overwrites indexes.
func (r Rejections) covered(indexes []uint64) []uint64 {
	indexes = slices.DeleteFunc(indexes, func(index uint64) bool { return !r.covers(index) })
	slices.Sort(indexes)
	return indexes
}

// All returns the rejected entries of both kinds, in ascending order.
func (r Rejections) All() []uint64 {
	all := slices.Concat(r.Indexes, r.InFields)
	slices.Sort(all)
	return all
}

// Compare looks up the entries that r has rejected in the results of other replicas. diverged is the first one that
// another replica has applied and none has rejected; 0 if there is none. shared is the last one that another replica
// has rejected too, or 0.
func (r Rejections) Compare(others ...Rejections) (diverged, shared uint64) {
	for _, index := range r.All() {
		var known, rejected bool
		for _, other := range others {
			wouldSeeIt := other.SeesFields || lists(r.Indexes, index)
			known = known || (wouldSeeIt && other.covers(index))
			rejected = rejected || lists(other.Indexes, index) || lists(other.InFields, index)
		}

		if rejected {
			shared = index
		} else if known && diverged == 0 {
			diverged = index
		}
	}
	return diverged, shared
}

// lists reports whether index is among the ascending indexes.
func lists(indexes []uint64, index uint64) bool {
	_, found := slices.BinarySearch(indexes, index)
	return found
}
