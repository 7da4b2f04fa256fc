package replica

import (
	"io"
	"sync/atomic"
	"time"
)

// process connects the state machines of this process to its guard. An application restores and replays its state
// before it creates the engine, and passes nothing between the two.
var process = struct {
	epoch    time.Time
	advanced atomic.Int64 // a time.Duration since epoch; 0 before any progress
	postpone atomic.Int64 // a time.Duration; see PostponeFromReplay
	applying atomic.Pointer[func(bool)]
}{epoch: time.Now()}

// StartBegan returns when this process began, and with it any restore and replay.
func StartBegan() time.Time { return process.epoch }

// LastAdvance returns when a state machine of this process last made progress with the restore or the replay that
// follows a start. It returns the zero time if none has.
func LastAdvance() time.Time {
	if d := process.advanced.Load(); d != 0 {
		return process.epoch.Add(time.Duration(d))
	}
	return time.Time{}
}

// Advancing reports whether a restore or a replay has made progress in the last seconds.
func Advancing() bool { return time.Since(LastAdvance()) < 3*time.Second }

// OnEveryApply calls [Observer.OnApply] for each Observer that this process creates from now on.
func OnEveryApply(note func(inApply bool)) { process.applying.Store(&note) }

// PostponeFromReplay makes each later call of [Observer.Replays] postpone snapshots for d. Earlier snapshots stay
// possible, because raft.RecoverCluster needs one.
func PostponeFromReplay(d time.Duration) { process.postpone.Store(int64(d)) }

// start is the part of an Observer that follows the restore and the replay.
type start struct {
	ignored  atomic.Uint64 // the results up to this index are no evidence
	backlog  atomic.Uint64 // the entries up to this index are part of the start
	caughtUp atomic.Bool

	rebuilt, restored, restoreFailed atomic.Bool
}

// Replays notes that the log held the entries up to last at the start. A state machine that kept its state may skip
// them, or answer them with errors, so their results count only if it was restored from a snapshot. Some keep their state
// even then, so a checksum takes precedence.
func (o *Observer) Replays(last uint64) {
	if d := process.postpone.Load(); d != 0 {
		o.Postpone(time.Now().Add(time.Duration(d)))
	}
	o.backlog.Store(last)
	if !o.restored.Load() || o.machine != nil {
		o.ignored.Store(last)
	}
}

// CatchesUp notes that the leader has applied the entries up to index. The caller calls done once this replica has
// too, which ends the start. o may be nil.
func (o *Observer) CatchesUp(index uint64) (done func()) {
	if o == nil || o.caughtUp.Load() {
		return func() {}
	}
	o.backlog.Store(max(index, o.backlog.Load()))
	return func() { o.caughtUp.Store(true) }
}

// advance records progress, unless the start is over.
func (o *Observer) advance() {
	if !o.caughtUp.Load() {
		process.advanced.Store(int64(time.Since(process.epoch)))
	}
}

// Restore passes the snapshot r to restore, the method of the application. The results of earlier log entries are no
// longer reported.
func (o *Observer) Restore(r io.ReadCloser, restore func(io.ReadCloser) error) error {
	o.recent.forget()
	o.all.forget()
	o.ignored.Store(0)
	o.rebuilt.Store(true)
	if err := restore(&snapshotReader{ReadCloser: r, o: o}); err != nil {
		o.restoreFailed.Store(true)
		return err
	}
	o.restored.Store(true)
	return nil
}

// The results of [Observer.Restored], which the status shows.
const (
	RestoreOK     = "ok"
	RestoreFailed = "failed"
)

// Restored returns RestoreFailed if this process could not restore a snapshot, even if raft has then used an older one.
// Otherwise it returns RestoreOK if it has restored one, and "" if not.
func (o *Observer) Restored() string {
	switch {
	case o.restoreFailed.Load():
		return RestoreFailed
	case o.restored.Load():
		return RestoreOK
	}
	return ""
}

// Rebuilt reports whether this process has built its state from a snapshot and the log, rather than found it on disk.
// Only a rebuild can undo the damage that a faulty binary did to the state.
func (o *Observer) Rebuilt() bool { return o.rebuilt.Load() }

// A snapshotReader reports each read as progress. It has the optional methods of the reader that raft passes.
type snapshotReader struct {
	io.ReadCloser
	o     *Observer
	count atomic.Int64
}

func (r *snapshotReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	if n > 0 {
		r.count.Add(int64(n))
		r.o.advance()
	}
	return n, err
}

// Count implements raft.CountingReader.
func (r *snapshotReader) Count() int64 { return r.count.Load() }

// WrappedReadCloser implements raft.ReadCloserWrapper, through which an application reaches its snapshot store's reader.
func (r *snapshotReader) WrappedReadCloser() io.ReadCloser {
	if inner, ok := r.ReadCloser.(interface{ WrappedReadCloser() io.ReadCloser }); ok {
		return inner.WrappedReadCloser()
	}
	return r.ReadCloser
}
