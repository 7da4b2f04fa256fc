package durable

import (
	"io"
	"time"
)

const (
	firstStep = 256 << 10 // bytes; so few that their sync shows the latency of the disk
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

// A WriteBehind fills a large file without keeping the disk from others. An fsync of the
// host, such as that of a raft log, waits for all that the disk was given before it. So
// the file is synced in small steps, each while the next one is written. It is not enough
// to start the write-back early: the bytes then pile up in the cache of the disk.
//
// The first error of a sync is returned by every later call, because the kernel tells it
// only once. A WriteBehind is for one goroutine.
type WriteBehind struct {
	f       SyncWriter
	step    int           // bytes from one sync to the next
	pending int           // bytes written since the last sync began
	latency time.Duration // of the quickest sync
	syncing chan synced   // nil if no sync is under way
	err     error
}

type synced struct {
	took time.Duration
	err  error
}

// NewWriteBehind writes to f, whose Sync must be safe to call during a Write. Call Sync
// or Wait before f is closed.
func NewWriteBehind(f SyncWriter) *WriteBehind {
	return &WriteBehind{f: f, step: firstStep, latency: time.Second}
}

// Write waits while the disk is more than a step behind.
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

func (b *WriteBehind) beginSync() {
	done := make(chan synced, 1)
	b.syncing, b.pending = done, 0
	go func() {
		begun := time.Now()
		err := b.f.Sync()
		done <- synced{time.Since(begun), err}
	}()
}

// Wait returns when no sync is under way.
func (b *WriteBehind) Wait() error {
	if b.syncing != nil {
		s := <-b.syncing
		b.syncing, b.err, b.latency = nil, s.err, min(b.latency, s.took)
		// Steps grow by doubling: one slow sync is not taken for a slow disk.
		fitting := int(b.latency.Milliseconds()) * stepPerMillisecond
		b.step = min(2*b.step, max(minStep, fitting), maxStep)
	}
	return b.err
}

// Sync makes all of the file durable.
func (b *WriteBehind) Sync() error {
	if b.Wait() == nil {
		b.pending, b.err = 0, b.f.Sync()
	}
	return b.err
}
