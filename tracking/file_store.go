package tracking

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strconv"
	"sync"

	"github.com/leaderlast/leaderlast/internal/durable"
)

// ErrLocked is returned by NewFile, possibly wrapped, if the file is in use
// already: by another process, or by a File of this one.
var ErrLocked = errors.New("in use")

// A File is a [Store] for a standalone server. It keeps all values in one file, which each Swap replaces durably. Load
// and Wait use a copy in memory.
//
// Revisions come from one counter for all keys, which is stored in the file and so survives restarts. Restoring an
// older copy of the file rewinds the counter, and revisions are then issued twice.
type File struct {
	path  string
	lock  *os.File
	write func(path string, data []byte, perm fs.FileMode) error // durable.WriteFile, except in tests

	// writing is a lock that is held while the file is replaced. It is a channel so that waiting for it can be
	// cancelled.
	writing chan struct{}

	mu      sync.Mutex    // never held during I/O
	doc     document      // content of the file; its map is never changed in place
	changed chan struct{} // closed at the next change
	broken  error         // why the File can no longer be used
}

// Load returns the value of key and its revision, or nil and "" if the key was never written. See [Store].
func (f *File) Load(ctx context.Context, key string) ([]byte, Revision, error) {
	if ctx.Err() != nil {
		return nil, "", fmt.Errorf("tracking: load %s: %w", key, context.Cause(ctx))
	}
	if err := Check(key, nil); err != nil {
		return nil, "", err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.broken != nil {
		return nil, "", fmt.Errorf("tracking: load %s from %s: %w", key, f.path, f.broken)
	}
	e, found := f.doc.Keys[key]
	if !found {
		return nil, "", nil
	}
	return bytes.Clone(e.value), revision(e.rev), nil
}

// Swap durably replaces the value of key if its revision is old, and returns the new revision. See [Store]. If ctx is
// done while the file is being written, the error wraps its cause and the write continues in the background.
//
// The File remains usable after a disk error that left the file unchanged, such as a full disk. If an error leaves it
// uncertain which content would survive a crash, every call fails until the file is opened again.
func (f *File) Swap(ctx context.Context, key string, old Revision, value []byte) (Revision, error) {
	if ctx.Err() != nil {
		return "", fmt.Errorf("tracking: swap %s: %w", key, context.Cause(ctx))
	}
	if err := Check(key, value); err != nil {
		return "", err
	}

	// Take the lock f.writing, which is a channel so that ctx can end the wait.
	select {
	case f.writing <- struct{}{}:
	case <-ctx.Done():
		return "", fmt.Errorf("tracking: swap %s: %w", key, context.Cause(ctx))
	}

	// A write to disk cannot be interrupted, so it runs in a goroutine that may outlive this call. That goroutine has
	// its own copy of value, and releases f.writing.
	type result struct {
		rev Revision
		err error
	}
	done := make(chan result, 1)
	value = append([]byte{}, value...)
	go func() {
		rev, err := f.swap(key, old, value)
		<-f.writing
		if err != nil {
			err = fmt.Errorf("tracking: swap %s in %s: %w", key, f.path, err)
		}
		done <- result{rev, err}
	}()

	select {
	case r := <-done:
		return r.rev, r.err
	case <-ctx.Done():
		return "", fmt.Errorf("tracking: swap %s in %s: still being written: %w", key, f.path, context.Cause(ctx))
	}
}

// swap performs the compare-and-swap and writes the file. The caller holds f.writing.
func (f *File) swap(key string, old Revision, value []byte) (Revision, error) {
	f.mu.Lock()
	doc := f.doc
	err := f.broken
	f.mu.Unlock()
	if err != nil {
		return "", err
	}

	var current Revision
	if e, found := doc.Keys[key]; found {
		current = revision(e.rev)
	}
	if current != old {
		return "", fmt.Errorf("revision %q, not %q: %w", current, old, ErrConflict)
	}

	next := document{Counter: doc.Counter + 1, Keys: maps.Clone(doc.Keys)}
	if next.Keys == nil {
		next.Keys = map[string]entry{}
	}
	next.Keys[key] = entry{rev: next.Counter, value: value}
	data, err := next.encode()
	if err != nil {
		return "", err
	}
	if err := f.write(f.path, data, 0o600); err != nil {
		return "", f.handleWriteError(doc, err)
	}

	f.mu.Lock()
	f.doc = next
	f.wake()
	f.mu.Unlock()
	return revision(next.Counter), nil
}

// handleWriteError returns the error to report for a failed write. Unless the previous content doc is certainly still
// on disk and would survive a crash, it also makes later calls on f fail, because memory and disk may disagree.
func (f *File) handleWriteError(doc document, cause error) error {
	if !errors.Is(cause, durable.ErrUnsynced) {
		onDisk, err := readDocument(f.path)
		unchanged := err == nil && onDisk.equal(doc)
		// A write that lacks a descriptor fails before its rename. The read may lack one too.
		if unchanged || durable.NoDescriptor(cause) {
			return fmt.Errorf("nothing has changed: %w", cause)
		}
		cause = errors.Join(cause, err)
	}

	err := fmt.Errorf("it is not known which value would survive a crash; check the disk, then restart the server: %w", cause)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.broken = err
	f.wake()
	return err
}

// Wait blocks until a value has changed after the position since. It returns the changed keys and the next position.
// See [Store].
func (f *File) Wait(ctx context.Context, since Revision) ([]string, Revision, error) {
	for {
		if ctx.Err() != nil {
			return nil, "", fmt.Errorf("tracking: wait: %w", context.Cause(ctx))
		}

		f.mu.Lock()
		doc := f.doc
		changed := f.changed
		broken := f.broken
		f.mu.Unlock()
		if broken != nil {
			return nil, "", fmt.Errorf("tracking: wait for %s: %w", f.path, broken)
		}

		now := revision(doc.Counter)
		seen, err := strconv.ParseUint(string(since), 10, 64)
		switch {
		case err != nil || seen > doc.Counter:
			// The position is empty or unknown, so any key may have changed.
			return nil, now, nil
		case seen < doc.Counter:
			return doc.changedAfter(seen), now, nil
		}

		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// wake unblocks all calls of Wait. The caller holds f.mu.
func (f *File) wake() {
	close(f.changed)
	f.changed = make(chan struct{})
}

func revision(n uint64) Revision { return Revision(strconv.FormatUint(n, 10)) }

// changedAfter returns the sorted keys that were written after the revision seen.
func (d document) changedAfter(seen uint64) []string {
	var keys []string
	for key, e := range d.Keys {
		if e.rev > seen {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
