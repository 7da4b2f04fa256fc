package replica

import (
	"errors"
	"sync/atomic"
	"time"
)

// snapshots is the part of an Observer that postpones and requests snapshots.
type snapshots struct {
	// Take makes raft take a snapshot, and waits for it. It is nil if the backend cannot. The backend sets it before it
	// offers the Observer.
	Take func() error

	begun     atomic.Uint64             // 1 + the count of rejected entries at the last snapshot; 0 before the first
	postponed atomic.Pointer[time.Time] // snapshots are refused until this time; may be nil
	permitted atomic.Bool               // the next snapshot is exempt
	refusals  atomic.Uint64
	persisted atomic.Pointer[func(error)] // may be nil
}

// ErrPostponed is returned by [Observer.Snapshotting] while snapshots are postponed.
var ErrPostponed = errors.New("snapshots are postponed while an upgrade is on trial; try again when it has ended")

// Postpone refuses snapshots until the given time, so that the state of an unproven binary is not made permanent. The
// zero time allows them again.
func (o *Observer) Postpone(until time.Time) { o.postponed.Store(&until) }

// TakeOne calls Take, and exempts one snapshot from the postponement.
func (o *Observer) TakeOne() error {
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
	o.begun.Store(o.failed.Load() + 1)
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
