package raftcluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"github.com/leaderlast/leaderlast/internal/replica"
)

// recordEntry distinguishes the log entries of the record from the application's. It is stored in raft.Log.Extensions,
// which raft reserves for middleware, so a client that controls an entry's Data cannot forge it.
const recordEntry = "leaderlast record"

// Wrap returns a state machine for raft.NewRaft that stores the shared upgrade state alongside the application's state
// machine app, which sees only its own entries and snapshots.
//
// Until a release is staged, the log and snapshots are byte for byte what app would write, so members without this
// package can read them. From then on, each snapshot begins with the upgrade state. If your snapshots cannot have a
// prefix, for example because they are database files, use [WrapEntries].
//
// Because app never sees the entries of the upgrade state, it may never reach raft's commit index: wait with
// [Member.Sync] instead. Replay a log, as raft.RecoverCluster does, only through the returned state machine.
//
// During an upgrade, the returned state machine refuses snapshots, including those that the application requests. See
// docs/reference/cluster-trials.md.
func Wrap(app raft.FSM) raft.FSM {
	return withOptionalMethods(&wrapped{app: app, record: new(Machine), snapshots: true, replica: replica.New(app, true)})
}

// WrapEntries is like [Wrap], but passes snapshots through unchanged, so the application must save the upgrade state
// itself. Store the result of record.Snapshot anywhere in your snapshot, for example in a table. Pass it to
// record.Restore whenever you restore a snapshot, or pass nil if the snapshot has none.
func WrapEntries(app raft.FSM, record *Machine) raft.FSM {
	return withOptionalMethods(&wrapped{app: app, record: record, replica: replica.New(app, false)})
}

// A wrapped is a raft.FSM that dispatches each log entry to the record or to the application's state machine.
type wrapped struct {
	app       raft.FSM
	record    *Machine
	replica   *replica.Observer
	snapshots bool          // snapshots are prefixed with the record
	applied   atomic.Uint64 // index of the last command since the start, or since a snapshot was restored
}

// layer returns f. It lets Join find f inside the types that withOptionalMethods returns.
func (f *wrapped) layer() *wrapped { return f }

// withOptionalMethods returns f with exactly the optional interfaces that the application's state machine implements,
// because they change how raft calls it.
func withOptionalMethods(f *wrapped) raft.FSM {
	_, batches := f.app.(raft.BatchingFSM)
	_, stores := f.app.(raft.ConfigurationStore)
	switch {
	case batches && stores:
		return batchingConfigured{batching{f}}
	case batches:
		return batching{f}
	case stores:
		return configured{f}
	}
	return f
}

// isRecord reports whether the log entry l writes the shared upgrade record rather than the application's data.
func isRecord(l *raft.Log) bool { return string(l.Extensions) == recordEntry }

// Apply implements raft.FSM. It passes l to the upgrade record or to the application's state machine. It also notifies
// f.replica, which tracks rejected entries and checksums to detect a release that damages the data.
func (f *wrapped) Apply(l *raft.Log) any {
	defer f.applied.Store(l.Index) // only after the entry has taken effect
	if isRecord(l) {
		f.replica.Marked(l.Data)
		return f.record.Apply(l.Index, l.Data)
	}
	f.replica.Applying(true)
	result := f.app.Apply(l)
	f.replica.Applying(false)
	f.replica.Applied(l.Index, result)
	return result
}

type configured struct{ *wrapped }

// StoreConfiguration implements raft.ConfigurationStore.
func (f configured) StoreConfiguration(index uint64, c raft.Configuration) {
	f.app.(raft.ConfigurationStore).StoreConfiguration(index, c)
}

type batching struct{ *wrapped }

// ApplyBatch implements raft.BatchingFSM. It applies the entries of the upgrade record one by one, and collects the
// others for the application's ApplyBatch.
func (f batching) ApplyBatch(logs []*raft.Log) []any {
	results := make([]any, len(logs))
	var pending []int // the indexes in logs of the application's entries that are not applied yet
	for i, entry := range logs {
		if !isRecord(entry) {
			pending = append(pending, i)
			continue
		}

		// A marker is an entry at which all members compute a checksum, to compare their data. Members batch
		// differently, so the application must first apply all earlier entries.
		if f.replica.IsMarker(entry.Data) {
			f.applyToApp(logs, pending, results)
			pending = nil
			f.replica.Marked(entry.Data) // computes the checksum
		}
		results[i] = f.record.Apply(entry.Index, entry.Data)
	}
	f.applyToApp(logs, pending, results)

	f.applied.Store(logs[len(logs)-1].Index)
	return results
}

// applyToApp passes the entries of logs with the given indexes to the application as one batch. It stores their results
// at the same indexes of results.
func (f batching) applyToApp(logs []*raft.Log, indexes []int, results []any) {
	if len(indexes) == 0 {
		return
	}
	batch := make([]*raft.Log, len(indexes))
	for i, index := range indexes {
		batch[i] = logs[index]
	}

	f.replica.Applying(true)
	answers := f.app.(raft.BatchingFSM).ApplyBatch(batch)
	f.replica.Applying(false)

	for i, result := range answers {
		results[indexes[i]] = result
		if batch[i].Type == raft.LogCommand {
			f.replica.Applied(batch[i].Index, result)
		}
	}
}

type batchingConfigured struct{ batching }

// StoreConfiguration implements raft.ConfigurationStore.
func (f batchingConfigured) StoreConfiguration(index uint64, c raft.Configuration) {
	configured{f.wrapped}.StoreConfiguration(index, c)
}

// recordHead begins a snapshot that contains the record. The record's length in eight bytes, the record and the
// application's snapshot follow.
const recordHead = "leaderlast record before a snapshot 1\n"

// Snapshot implements raft.FSM. It returns the application's snapshot, which it may prefix with the upgrade record. It
// fails while an upgrade postpones snapshots.
func (f *wrapped) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.replica.Snapshotting(); err != nil {
		return nil, err
	}

	var head []byte
	if f.snapshots { // Wrap sets this; with WrapEntries, the application saves the record itself
		encoded, err := f.record.Snapshot()
		if err != nil {
			return nil, err
		}
		// The prefix is added only once the record has been written. Until then, members without this package can read
		// the snapshot.
		if !f.record.blank() {
			head = binary.BigEndian.AppendUint64([]byte(recordHead), uint64(len(encoded)))
			head = append(head, encoded...)
		}
	}

	app, err := f.app.Snapshot()
	if err != nil {
		return nil, err
	}
	return &wrappedSnapshot{app, head, f.replica}, nil
}

// A wrappedSnapshot is the application's snapshot, prefixed with the record unless head is nil.
type wrappedSnapshot struct {
	raft.FSMSnapshot
	head    []byte
	replica *replica.Observer
}

// Persist implements raft.FSMSnapshot.
func (s *wrappedSnapshot) Persist(sink raft.SnapshotSink) error {
	if s.head != nil {
		if _, err := sink.Write(s.head); err != nil {
			return errors.Join(fmt.Errorf("raftcluster: write the record into a snapshot: %w", err), sink.Cancel())
		}
	}
	return s.replica.Persist(sink, func(to replica.Sink) error { return s.FSMSnapshot.Persist(to) })
}

// Restore implements raft.FSM. If f.snapshots is set, it restores the upgrade record from the start of the snapshot, or
// empties it if the snapshot has none. The application restores the rest.
func (f *wrapped) Restore(r io.ReadCloser) error {
	f.applied.Store(0)
	if !f.snapshots {
		return f.replica.Restore(r, f.app.Restore)
	}

	record, rest, err := splitSnapshot(r)
	if err != nil {
		return fmt.Errorf("raftcluster: restore a snapshot: %w", err)
	}
	if err := f.record.Restore(record); err != nil {
		return err
	}
	return f.replica.Restore(rest, f.app.Restore)
}

// splitSnapshot reads the upgrade record from the start of the snapshot r, and returns it with a reader for the
// application's part. record is nil if the snapshot has none.
func splitSnapshot(r io.ReadCloser) (record []byte, rest io.ReadCloser, err error) {
	head := make([]byte, len(recordHead)+8)
	n, err := io.ReadFull(r, head)
	tooShort := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	if err != nil && !tooShort {
		return nil, nil, err
	}

	if tooShort || !bytes.HasPrefix(head, []byte(recordHead)) {
		// The whole snapshot is the application's, including the bytes that were just read.
		return nil, reread{Reader: io.MultiReader(bytes.NewReader(head[:n]), r), Closer: r}, nil
	}

	length := binary.BigEndian.Uint64(head[len(recordHead):])
	record, err = io.ReadAll(io.LimitReader(r, int64(min(length, 1<<40)))) // a damaged length could overflow an int64
	if err != nil || uint64(len(record)) < length {
		return nil, nil, fmt.Errorf("%d bytes of the record, of %d: %w",
			len(record), length, errors.Join(err, io.ErrUnexpectedEOF))
	}
	return record, r, nil
}

// A reread is a stream whose first bytes are read again.
type reread struct {
	io.Reader
	io.Closer
}
