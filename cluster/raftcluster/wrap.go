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

// recordEntry marks the entries of the record among those of the host. It is in their
// Extensions, which raft keeps for layers such as this one: whatever a client can have
// the host write into Data is an entry of the host.
const recordEntry = "leaderlast record"

// Wrap returns a state machine for raft.NewRaft that has the record of upgrades beside
// the state of the host. The host sees only its own entries and snapshots.
//
// Until something is staged, log and snapshots are what the host alone would write, byte
// for byte. So members without this package can read them. From then on a snapshot begins
// with the record. If nothing may be written before your snapshots (if they are database
// files, for example), use WrapEntries.
func Wrap(app raft.FSM) raft.FSM {
	return withOptionalMethods(&wrapped{app: app, record: new(Machine), snapshots: true, replica: replica.New(app, true)})
}

// WrapEntries is Wrap for hosts that keep the record in their own snapshots, which pass
// through unchanged. Put what record.Snapshot returns anywhere into the snapshot, a table
// for example. Give it to record.Restore whenever you restore a snapshot, with no data if
// the snapshot has none.
func WrapEntries(app raft.FSM, record *Machine) raft.FSM {
	return withOptionalMethods(&wrapped{app: app, record: record, replica: replica.New(app, false)})
}

// A wrapped is the record and the host's state machine over one log.
type wrapped struct {
	app       raft.FSM
	record    *Machine
	replica   *replica.Observer
	snapshots bool          // have the record in them
	applied   atomic.Uint64 // index of the last command since the start, or since a snapshot was restored
}

func (f *wrapped) layer() *wrapped { return f }

// withOptionalMethods returns f with those optional methods that the host has: raft treats a state
// machine otherwise that has them.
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

func isRecord(l *raft.Log) bool { return string(l.Extensions) == recordEntry }

// Apply implements raft.FSM.
func (f *wrapped) Apply(l *raft.Log) any {
	defer f.applied.Store(l.Index) // once it really is
	if isRecord(l) {
		f.replica.Marked(l.Data)
		return f.record.Apply(l.Index, l.Data)
	}
	result := f.app.Apply(l)
	f.replica.Applied(l.Index, result)
	return result
}

type configured struct{ *wrapped }

// StoreConfiguration implements raft.ConfigurationStore.
func (f configured) StoreConfiguration(index uint64, c raft.Configuration) {
	f.app.(raft.ConfigurationStore).StoreConfiguration(index, c)
}

type batching struct{ *wrapped }

// ApplyBatch implements raft.BatchingFSM.
func (f batching) ApplyBatch(logs []*raft.Log) []any {
	results := make([]any, len(logs))
	var own []*raft.Log
	var at []int // where they are in logs
	flush := func() {
		if len(own) == 0 {
			return
		}
		for i, result := range f.app.(raft.BatchingFSM).ApplyBatch(own) {
			if results[at[i]] = result; own[i].Type == raft.LogCommand {
				f.replica.Applied(own[i].Index, result)
			}
		}
		own, at = nil, nil
	}
	for i, l := range logs {
		if !isRecord(l) {
			own, at = append(own, l), append(at, i)
			continue
		}
		if f.replica.IsMarker(l.Data) { // each member has other batches
			flush()
			f.replica.Marked(l.Data)
		}
		results[i] = f.record.Apply(l.Index, l.Data)
	}
	flush()
	f.applied.Store(logs[len(logs)-1].Index)
	return results
}

type batchingConfigured struct{ batching }

// StoreConfiguration implements raft.ConfigurationStore.
func (f batchingConfigured) StoreConfiguration(index uint64, c raft.Configuration) {
	configured{f.wrapped}.StoreConfiguration(index, c)
}

// A snapshot with a record in it begins with recordHead, eight bytes that say how long the
// record is, and the record. What the host writes follows.
const recordHead = "leaderlast record before a snapshot 1\n"

// Snapshot implements raft.FSM.
func (f *wrapped) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.replica.Snapshotting(); err != nil {
		return nil, err
	}
	if !f.snapshots {
		return f.app.Snapshot()
	}
	record, err := f.record.Snapshot()
	if err != nil {
		return nil, err
	}
	app, err := f.app.Snapshot()
	if err != nil || f.record.blank() {
		return app, err
	}
	head := binary.BigEndian.AppendUint64([]byte(recordHead), uint64(len(record)))
	return &withRecord{app, append(head, record...)}, nil
}

// A withRecord is a snapshot of the host behind the record.
type withRecord struct {
	raft.FSMSnapshot
	head []byte
}

// Persist implements raft.FSMSnapshot.
func (s *withRecord) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s.head); err != nil {
		return errors.Join(fmt.Errorf("raftcluster: write the record into a snapshot: %w", err), sink.Cancel())
	}
	return s.FSMSnapshot.Persist(sink)
}

// Restore implements raft.FSM.
func (f *wrapped) Restore(r io.ReadCloser) error {
	f.applied.Store(0)
	f.replica.Restoring()
	if !f.snapshots {
		return f.app.Restore(r)
	}
	head := make([]byte, len(recordHead)+8)
	n, err := io.ReadFull(r, head)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("raftcluster: restore a snapshot: %w", err)
	}
	size, ours := bytes.CutPrefix(head, []byte(recordHead))
	if !ours || err != nil {
		if err := f.record.Restore(nil); err != nil {
			return err
		}
		return f.app.Restore(reread{io.MultiReader(bytes.NewReader(head[:n]), r), r})
	}
	length := binary.BigEndian.Uint64(size)
	record, err := io.ReadAll(io.LimitReader(r, int64(min(length, 1<<40))))
	if err != nil || uint64(len(record)) < length {
		return fmt.Errorf("raftcluster: restore a snapshot: %d bytes of the record, of %d: %w", len(record), length, errors.Join(err, io.ErrUnexpectedEOF))
	}
	if err := f.record.Restore(record); err != nil {
		return err
	}
	return f.app.Restore(r)
}

// A reread is a stream whose first bytes are read again.
type reread struct {
	io.Reader
	io.Closer
}
