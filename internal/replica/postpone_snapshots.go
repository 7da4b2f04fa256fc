package replica

import (
	"errors"
	"os"
	"sync/atomic"
	"time"
)

// snapshots is the part of an Observer that postpones and requests snapshots.
type snapshots struct {
	// Take makes raft take a snapshot, and waits for it. It is nil if the backend cannot. The backend sets it before it
	// offers the Observer.
	Take func() error

	// HasSnapshot reports whether raft has a snapshot. The backend sets it together with Take.
	HasSnapshot func() bool

	begun     atomic.Uint64             // 1 + the count of rejected entries at the last snapshot; 0 before the first
	postponed atomic.Pointer[time.Time] // snapshots are refused until this time; may be nil
	permitted atomic.Bool               // the next snapshot is exempt
	refusals  atomic.Uint64
	persisted atomic.Pointer[func(error)] // may be nil

	// Raft takes one snapshot at a time, so one flag describes the current one.
	discardNext  atomic.Bool
	discarding   atomic.Bool
	discarded    atomic.Bool // a snapshot was written without an error, and then discarded
	needsOwnSink atomic.Bool // a type assertion has failed in a snapshot that was to be discarded
}

// ErrPostponed is returned by [Observer.Snapshotting] while snapshots are postponed.
var ErrPostponed = errors.New("snapshots are postponed while an upgrade is on trial; try again when it has ended")

// Postpone refuses snapshots until the given time, so that the state of an unproven binary is not made permanent. The
// zero time allows them again.
func (o *Observer) Postpone(until time.Time) { o.postponed.Store(&until) }

// KeepVariable is the environment variable by which a rehearsal makes [Observer.TakeOne] keep every snapshot. Its
// cluster is always new, so Restore would otherwise never be tried.
const KeepVariable = "LEADERLAST_REHEARSAL_SNAPSHOT"

// TakeOne takes the snapshot of a trial, which is exempt from the postponement.
//
// A member's first snapshot is discarded: the application may rely on its log alone, and the previous binary may not
// read the new format. A later one is kept, because it may be incremental, and the next one would lack its changes.
func (o *Observer) TakeOne() error {
	if o.HasSnapshot() || os.Getenv(KeepVariable) != "" {
		return o.takeExempt()
	}

	o.discardNext.Store(true)
	err := o.takeExempt()
	o.discardNext.Store(false)

	if o.needsOwnSink.Swap(false) {
		// Persist may expect the sink type of the application's own store. Any other failed assertion panics again.
		return o.takeExempt()
	}
	if o.discarded.Swap(false) {
		return nil
	}
	return err
}

// takeExempt calls Take, and exempts one snapshot from the postponement.
func (o *Observer) takeExempt() error {
	o.permitted.Store(true)
	defer o.permitted.Store(false)
	return o.Take()
}

// Snapshotting records that a snapshot is about to be taken, or returns [ErrPostponed] if none may be taken now.
func (o *Observer) Snapshotting() error {
	until := o.postponed.Load()
	if until != nil && time.Now().Before(*until) {
		if permitted := o.permitted.Swap(false); !permitted {
			o.refusals.Add(1)
			return ErrPostponed
		}
	}

	discard := o.discardNext.Load()
	o.discarding.Store(discard)
	if !discard {
		o.begun.Store(o.Rejected() + 1)
	}
	return nil
}

// Refusals returns how many snapshots were refused. Raft does not wrap the error, so only this count identifies it.
func (o *Observer) Refusals() uint64 { return o.refusals.Load() }

// Snapshotted reports whether this process has begun a snapshot since its count of rejected log entries reached failed.
// Such a snapshot may contain the damage from those rejections.
func (o *Observer) Snapshotted(failed uint64) bool { return o.begun.Load() > failed }

// OnPersist makes Persisted call note.
func (o *Observer) OnPersist(note func(error)) { o.persisted.Store(&note) }

// Persisted is called with the result of writing a snapshot, and returns it.
func (o *Observer) Persisted(err error) error {
	if note := o.persisted.Load(); note != nil {
		(*note)(err)
	}
	return err
}
