package durable

import (
	"io"
	"time"
)

const (
	firstStep = 256 << 10 // bytes; small, so that the first sync measures the latency of the disk
	minStep   = 1 << 20
	maxStep   = 16 << 20

	// A step has this many bytes for each millisecond of latency, so that a slow disk
	// spends most of its time writing.
	stepPerMillisecond = 1 << 20
)

// A SyncWriter is a file that is being written.
type SyncWriter interface {
	io.Writer
	Sync() error
}

// A WriteBehind writes a large file without monopolizing the disk. An fsync by the application, for example of a raft
// log, waits for all earlier writes to the disk. WriteBehind therefore syncs the file in small steps, each in the
// background while the next is written. Starting the write-back early would not be enough, because the data would pile
// up in the disk's cache.
//
// After a sync has failed, every call returns that error, because the kernel reports it only once. A WriteBehind is not
// safe for concurrent use.
type WriteBehind struct {
	f       SyncWriter
	step    int           // bytes from one sync to the next
	pending int           // bytes written since the last sync began
	latency time.Duration // duration of the fastest sync so far
	syncing chan synced   // nil if no sync is under way
	err     error
}

type synced struct {
	took time.Duration
	err  error
}

// NewWriteBehind returns a WriteBehind that writes to f. It must be safe to call f.Sync during f.Write. Call Sync or
// Wait before closing f.
func NewWriteBehind(f SyncWriter) *WriteBehind {
	return &WriteBehind{f: f, step: firstStep, latency: time.Second}
}

// Write writes p to the file. Once b.step bytes are unsynced, it first waits for the previous background sync and
// starts the next, so that unsynced data never piles up and delays the application's own syncs.
func (b *WriteBehind) Write(p []byte) (int, error) {
	if b.pending >= b.step && b.Wait() == nil {
		b.beginSync()
	}
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.f.Write(p)
	b.pending += n
	return n, err
}

// beginSync starts a sync in the background. Wait collects its result.
func (b *WriteBehind) beginSync() {
	done := make(chan synced, 1)
	b.syncing = done
	b.pending = 0
	go func() {
		begun := time.Now()
		err := b.f.Sync()
		done <- synced{time.Since(begun), err}
	}()
}

// Wait waits for the background sync, if any, and adapts the number of bytes between syncs to its duration. It returns
// the first error of any sync.
func (b *WriteBehind) Wait() error {
	if b.syncing != nil {
		s := <-b.syncing
		b.syncing = nil
		b.err = s.err
		b.latency = min(b.latency, s.took)
		// The step at most doubles, so that one slow sync is not mistaken for a slow disk.
		fitting := int(b.latency.Milliseconds()) * stepPerMillisecond
		b.step = min(2*b.step, max(minStep, fitting), maxStep)
	}
	return b.err
}

// Sync makes all of the file durable.
func (b *WriteBehind) Sync() error {
	if b.Wait() == nil {
		b.err = b.f.Sync()
		b.pending = 0
	}
	return b.err
}
