package replica

import (
	"errors"
	"io"
	"runtime"
)

// A Sink has the methods of raft.SnapshotSink. Servers without raft link this package too.
type Sink interface {
	io.WriteCloser
	ID() string
	Cancel() error
}

// errDiscarded makes raft cancel the sink and keep its log. Raft logs the text.
var errDiscarded = errors.New("this snapshot only tested an upgrade, and was discarded on purpose")

// Persist calls write, the application's method Persist, for the snapshot that [Observer.Snapshotting] has admitted. It
// returns the result for raft.
func (o *Observer) Persist(sink Sink, write func(Sink) error) error {
	if !o.discarding.Load() {
		return o.Persisted(write(sink))
	}
	return o.persistAndDiscard(sink, write)
}

// persistAndDiscard runs write without completing the snapshot. It always returns an error.
func (o *Observer) persistAndDiscard(sink Sink, write func(Sink) error) (err error) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case *runtime.TypeAssertionError:
			o.needsOwnSink.Store(true)
			err = errDiscarded
		default:
			panic(cause)
		}
	}()

	if err := write(openSink{sink}); err != nil {
		return o.Persisted(err)
	}

	o.discarded.Store(true)
	return errDiscarded
}

// An openSink ignores Close, after which the snapshot could no longer be cancelled.
type openSink struct{ Sink }

func (openSink) Close() error { return nil }
