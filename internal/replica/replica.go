// Package replica observes what a state machine does with a replicated log. The raft backends feed an [Observer], and
// package integrity of the engine reads it.
//
// Only the goroutine that applies the log may call Applying, Applied, Marked, Snapshotting and Restore.
package replica

import "sync/atomic"

// Provider is the optional method by which a cluster.Membership offers its Observer, which may be nil.
type Provider interface {
	Replica() *Observer
}

// How many rejected entries an Observer remembers for Rejections, and for Results. Both must fit into one reply to
// another member.
const maxRejections, maxResults = 256, 4096

// An Observer follows one state machine in one process. It is safe for concurrent use.
type Observer struct {
	machine Checksummer // nil if the state machine offers no checksum

	recent ledger // without the results that start.ignored excludes
	all    ledger

	applying atomic.Pointer[func(bool)] // see OnApply; may be nil

	start
	snapshots
	marker atomic.Pointer[marker]
}

// New returns an Observer for a state machine, which may be a Checksummer. Set rebuilt if the state is rebuilt from a
// snapshot and the log at every start.
func New(machine any, rebuilt bool) *Observer {
	o := new(Observer)
	o.recent.rejected = make([]atomic.Uint64, maxRejections)
	o.all.rejected = make([]atomic.Uint64, maxResults)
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

// Applied records the result of applying the application's log entry at index. A result counts as a rejection if it
// is an error, or has one in a field. Applied neither allocates nor locks.
func (o *Observer) Applied(index uint64, result any) {
	if index <= o.backlog.Load() {
		o.advance()
	}

	o.all.add(index, result)
	if index > o.ignored.Load() {
		o.recent.add(index, result)
	}
}

// Counts returns how many entries have succeeded and failed in this process, for the comparison with another binary's
// baseline. That binary may not have seen errors in fields, so they count as successes here.
func (o *Observer) Counts() (succeeded, failed uint64) {
	return o.recent.succeeded.Load(), o.recent.failed.Load()
}

// Rejected returns how many entries this process has rejected, with an error or an error field.
func (o *Observer) Rejected() uint64 { return o.recent.rejections.Load() }

// Rejections returns which of the most recent log entries the state machine has rejected.
func (o *Observer) Rejections() Rejections { return o.recent.after(o.ignored.Load()) }
