// Package replica observes what a state machine does with a replicated log. The raft backends feed an [Observer], and
// package integrity of the engine reads it.
//
// Only the goroutine that applies the log may call Applying, Applied, Marked, Snapshotting and Restore.
package replica

import (
	"slices"
	"sync/atomic"
)

// Provider is the optional method by which a cluster.Membership offers its Observer, which may be nil.
type Provider interface {
	Replica() *Observer
}

// maxRejections is how many rejected entries an Observer remembers.
const maxRejections = 256

// An Observer follows one state machine in one process. It is safe for concurrent use.
type Observer struct {
	machine Checksummer // nil if the state machine offers no checksum

	succeeded, failed atomic.Uint64
	since, last       atomic.Uint64 // rejected is complete for the indexes in (since, last]
	rejected          [maxRejections]atomic.Uint64

	applying atomic.Pointer[func(bool)] // see OnApply; may be nil

	start
	snapshots
	all    allResults
	marker atomic.Pointer[marker]
}

// New returns an Observer for a state machine, which may be a Checksummer. Set rebuilt if the state is rebuilt from a
// snapshot and the log at every start.
func New(machine any, rebuilt bool) *Observer {
	o := new(Observer)
	o.machine, _ = machine.(Checksummer)
	o.rebuilt.Store(rebuilt)
	o.applying.Store(process.applying.Load())
	return o
}

// OnApply makes Applying call note.
func (o *Observer) OnApply(note func(inApply bool)) { o.applying.Store(&note) }

// Applying is called with true before the application applies entries, and with false afterwards.
func (o *Observer) Applying(inApply bool) {
	if note := o.applying.Load(); note != nil {
		(*note)(inApply)
	}
}

// Applied records the result of applying the application's log entry at index. A result that is an error counts as a
// rejection. Applied neither allocates nor locks.
func (o *Observer) Applied(index uint64, result any) {
	if index <= o.backlog.Load() {
		o.advance()
	}
	o.all.add(index, result)
	if index <= o.ignored.Load() {
		return
	}
	if o.last.Load() == 0 {
		o.since.Store(index - 1)
	}
	if _, failed := result.(error); failed {
		slot := &o.rejected[o.failed.Load()%maxRejections]
		o.since.Store(max(o.since.Load(), slot.Load())) // first, so that no reader misses the evicted index
		slot.Store(index)
		o.failed.Add(1)
	} else {
		o.succeeded.Add(1)
	}
	o.last.Store(index)
}

// Counts returns how many entries have succeeded and failed in this process.
func (o *Observer) Counts() (succeeded, failed uint64) { return o.succeeded.Load(), o.failed.Load() }

// Rejections are the results of a state machine for the entries with an index in (Since, Last].
type Rejections struct {
	Since   uint64   `json:"since"`
	Last    uint64   `json:"last"`
	Indexes []uint64 `json:"indexes,omitempty"` // the rejected entries, in ascending order
}

// Rejections returns which of the most recent log entries the state machine has rejected.
func (o *Observer) Rejections() Rejections {
	r := Rejections{Last: o.last.Load()}
	for i := range o.rejected {
		r.Indexes = append(r.Indexes, o.rejected[i].Load())
	}
	r.Since = max(o.since.Load(), o.ignored.Load())
	r.Indexes = slices.DeleteFunc(r.Indexes, func(index uint64) bool { return !r.covers(index) })
	slices.Sort(r.Indexes)
	return r
}

// covers reports whether r knows the result of the log entry at index, whether applied or rejected.
func (r Rejections) covers(index uint64) bool { return r.Since < index && index <= r.Last }

// Compare looks up the entries that r has rejected in the results of other replicas. diverged is the first one that
// another replica has applied and none has rejected; 0 if there is none. shared is the last one that another replica
// has rejected too, or 0.
func (r Rejections) Compare(others ...Rejections) (diverged, shared uint64) {
	for _, index := range r.Indexes {
		known, rejected := false, false
		for _, other := range others {
			_, found := slices.BinarySearch(other.Indexes, index)
			known, rejected = known || other.covers(index), rejected || found
		}
		if rejected {
			shared = index
		} else if known && diverged == 0 {
			diverged = index
		}
	}
	return diverged, shared
}
