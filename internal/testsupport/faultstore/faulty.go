// Package faultstore injects faults into an archive store.
package faultstore

import (
	"context"
	"fmt"
	"io"
	"iter"
	"sync"

	"github.com/leaderlast/leaderlast/archive"
)

// An Op identifies the operation of an [archive.Store] into which a [Fault] is injected.
type Op string

// The store operations that a [Fault] can fail. Read stands for all reads from one reader that Open returned.
const (
	Put    Op = "put"
	Open   Op = "open"
	Read   Op = "read"
	Delete Op = "delete"
	List   Op = "list"
)

// A Fault describes an error that a [Faulty] store injects.
type Fault struct {
	// Op is the operation that fails.
	Op Op
	// Nth selects which call of Op fails, counted from 1. If it is 0, all calls fail.
	Nth int
	// Err is the error that the failing call wraps.
	Err error

	// After is the number of bytes that a Put consumes, or a Read yields, before it fails.
	After int64

	// Done makes a Put or Delete take effect before it returns Err, as if only the reply had been lost. Other
	// operations ignore it.
	Done bool
}

// Faulty wraps an [archive.Store] and makes selected calls fail. It is safe for concurrent use if the wrapped store is.
type Faulty struct {
	store  archive.Store
	faults []Fault

	mu    sync.Mutex
	calls map[Op]int
}

var _ archive.Store = (*Faulty)(nil)

// NewFaulty returns a store that passes calls on to s, except that it injects the given faults.
func NewFaulty(s archive.Store, faults ...Fault) *Faulty {
	return &Faulty{store: s, faults: faults, calls: make(map[Op]int)}
}

// Calls returns the number of calls of op so far, including failed ones. To cover every error path, a test can fail the
// first call, then the second, and so on, until Calls is less than [Fault.Nth].
func (f *Faulty) Calls(op Op) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.calls[op]
}

// next counts a call of op, and returns the fault to inject into it, if any.
func (f *Faulty) next(op Op) (Fault, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls[op]++
	for _, fault := range f.faults {
		if fault.Op == op && (fault.Nth == 0 || fault.Nth == f.calls[op]) {
			return fault, true
		}
	}
	return Fault{}, false
}

// Put stores a blob in the wrapped store, unless a [Fault] makes this call fail.
func (f *Faulty) Put(ctx context.Context, want archive.Digest, r io.Reader) (archive.Digest, error) {
	fault, fails := f.next(Put)
	switch {
	case !fails:
		return f.store.Put(ctx, want, r)
	case fault.Done:
		if _, err := f.store.Put(ctx, want, r); err != nil {
			return "", err
		}
	default:
		if _, err := io.CopyN(io.Discard, r, fault.After); err != nil && err != io.EOF {
			return "", err
		}
	}
	return "", fmt.Errorf("archivetest: put %s: %w", want, fault.Err)
}

// Open opens a blob in the wrapped store. A [Fault] can make this call fail, or the reads from its result.
func (f *Faulty) Open(ctx context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error) {
	if fault, fails := f.next(Open); fails {
		return nil, 0, fmt.Errorf("archivetest: open %s: %w", d, fault.Err)
	}
	r, size, err := f.store.Open(ctx, d)
	if err != nil {
		return nil, 0, err
	}
	if fault, fails := f.next(Read); fails {
		r = &faultyReader{ReadSeekCloser: r, left: fault.After, err: fault.Err}
	}
	return r, size, nil
}

// A faultyReader fails after it has yielded a number of bytes, regardless of seeks.
type faultyReader struct {
	io.ReadSeekCloser
	left int64
	err  error
}

// Read passes r.left more bytes through, and then fails with the injected error.
func (r *faultyReader) Read(p []byte) (int, error) {
	if r.left == 0 && len(p) > 0 {
		return 0, fmt.Errorf("archivetest: read: %w", r.err)
	}
	n, err := r.ReadSeekCloser.Read(p[:min(int64(len(p)), r.left)])
	r.left -= int64(n)
	return n, err
}

// Delete removes a blob from the wrapped store, unless a [Fault] makes this call fail.
func (f *Faulty) Delete(ctx context.Context, d archive.Digest) error {
	fault, fails := f.next(Delete)
	if !fails || fault.Done {
		if err := f.store.Delete(ctx, d); err != nil || !fails {
			return err
		}
	}
	return fmt.Errorf("archivetest: delete %s: %w", d, fault.Err)
}

// List yields the blobs of the wrapped store, unless a [Fault] makes this call fail.
func (f *Faulty) List(ctx context.Context) iter.Seq2[archive.Info, error] {
	if fault, fails := f.next(List); fails {
		return func(yield func(archive.Info, error) bool) {
			yield(archive.Info{}, fmt.Errorf("archivetest: list: %w", fault.Err))
		}
	}
	return f.store.List(ctx)
}
