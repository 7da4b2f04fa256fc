package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
)

// Replicas are compared at a marker: an ordinary write of a random text to the record.
// A replica computes its checksum only for the marker passed to Expect, so replaying the log
// costs nothing.

// A Checksummer has the same method as raftcluster.Checksummer.
type Checksummer interface {
	Checksum() (scheme string, sum []byte, err error)
}

// A Checksum is the state of a replica at a marker.
type Checksum struct {
	Scheme string `json:"scheme"`
	Sum    []byte `json:"sum"`
}

// maxChecksum is the limit in bytes for a scheme name and its sum together.
const maxChecksum = 1024

type marker struct {
	text []byte
	done chan struct{} // closed once sum and err are set
	sum  Checksum
	err  error
}

// Checksums reports whether the state machine offers a checksum.
func (o *Observer) Checksums() bool { return o.machine != nil }

// Expect arranges for the checksum to be computed when the log entry with the marker text is applied. The marker is a
// random value in the log, which makes all replicas compute their checksums at the same position. It replaces any
// marker that was expected before.
func (o *Observer) Expect(text string) {
	if o.Checksums() {
		o.marker.Store(&marker{text: []byte(text), done: make(chan struct{})})
	}
}

// IsMarker reports whether the log entry is the first write of the marker passed to [Observer.Expect]. That entry is
// the position at which the replicas compute checksums of their state, to compare them.
func (o *Observer) IsMarker(entry []byte) bool { return o.expected(entry) != nil }

// expected returns the pending checksum marker if the log entry writes it for the first time, and otherwise nil. A
// marker identifies the log position at which the replicas compare their state.
func (o *Observer) expected(entry []byte) *marker {
	m := o.marker.Load()
	if m == nil || !bytes.HasSuffix(entry, m.text) { // the value is the end of an entry
		return nil
	}
	select {
	case <-m.done: // a duplicate, because the write was proposed twice
		return nil
	default:
		return m
	}
}

// Marked computes the state machine's checksum if the log entry writes the marker passed to [Observer.Expect]. Each
// replica does so at the same entry, which makes the checksums comparable. All earlier entries must be applied.
func (o *Observer) Marked(entry []byte) {
	m := o.expected(entry)
	if m == nil {
		return
	}
	defer close(m.done)
	m.sum, m.err = o.computeChecksum()
}

// computeChecksum calls the state machine's Checksum method. Like Apply, it runs in raft's goroutine, which waits for
// it. A panic is an error.
func (o *Observer) computeChecksum() (_ Checksum, err error) {
	defer func() {
		if v := recover(); v != nil { // otherwise all members would crash at the same entry
			err = fmt.Errorf("its Checksum panicked: %v", v)
		}
	}()

	scheme, sum, err := o.machine.Checksum()
	if err != nil {
		return Checksum{}, err
	}
	return NewChecksum(scheme, sum)
}

// NewChecksum returns a copy of the application's result, or an error if that is too large.
func NewChecksum(scheme string, sum []byte) (Checksum, error) {
	if len(scheme)+len(sum) > maxChecksum {
		return Checksum{}, fmt.Errorf("its Checksum returned more than %d bytes", maxChecksum)
	}
	return Checksum{Scheme: scheme, Sum: bytes.Clone(sum)}, nil
}

// Checksum waits until the marker passed to [Observer.Expect] is applied, and returns the checksum of the state at that
// log position.
func (o *Observer) Checksum(ctx context.Context, text string) (Checksum, error) {
	m := o.marker.Load()
	if m == nil || string(m.text) != text {
		return Checksum{}, errors.New("it did not expect this comparison")
	}
	select {
	case <-m.done:
		return m.sum, m.err
	case <-ctx.Done():
		return Checksum{}, fmt.Errorf("its checksum is not ready: %w", context.Cause(ctx))
	}
}
