package raftnode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
	"github.com/leaderlast/leaderlast/internal/replica"
)

// The first byte of a log entry is a tag that selects its state machine. Old and new binaries share the log, so a tag
// must never change its meaning.
const (
	tagRecord = 1 // the record of upgrades: raftcluster.Machine
	tagApp    = 2 // an application command, which follows a header of appHeader bytes
)

// appHeader is the size of an application entry's header: the tag, the command's ID, and an index that was applied
// before the command was first sent.
const appHeader = 1 + len(commandID{}) + 8

// errUnknownEntry is the result of an entry whose tag this binary does not know.
var errUnknownEntry = errors.New("raftnode: entry of a kind that this binary does not know")

// An fsm is a raft.FSM that dispatches each log entry to the record or to the application's state machine.
type fsm struct {
	app     raft.FSM // nil if there is none
	machine *raftcluster.Machine
	replica *replica.Observer
	log     hclog.Logger

	seen    *outcomeCache
	foreign map[byte]bool // unknown tags that have been logged
	applied atomic.Uint64 // index of the last entry that has taken effect
}

// newFSM returns a raft state machine that holds the shared upgrade record beside the application's state machine app,
// which may be nil.
func newFSM(app raft.FSM, log hclog.Logger) *fsm {
	return &fsm{
		app:     app,
		machine: &raftcluster.Machine{},
		replica: replica.New(app, true),
		log:     log,
		seen:    &outcomeCache{},
		foreign: map[byte]bool{},
	}
}

// wrapRecord returns the log entry for a command of the upgrade record.
func wrapRecord(command []byte) []byte { return append([]byte{tagRecord}, command...) }

// wrapApp returns the log entry for an application command. id lets the state machine recognize a retry. appliedBefore,
// an index that was applied before the first attempt, shows whether its cache of IDs reaches back far enough for that.
func wrapApp(id commandID, appliedBefore uint64, command []byte) []byte {
	entry := make([]byte, 0, appHeader+len(command))
	entry = append(entry, tagApp)
	entry = append(entry, id[:]...)
	entry = binary.BigEndian.AppendUint64(entry, appliedBefore)
	return append(entry, command...)
}

// Apply implements raft.FSM. The first byte of the entry selects the upgrade record or the application's state machine.
// An entry of an unknown kind has no effect, and each such kind is logged once.
func (f *fsm) Apply(l *raft.Log) any {
	defer f.applied.Store(l.Index) // only after the entry has taken effect
	switch {
	case len(l.Data) > 0 && l.Data[0] == tagRecord:
		// An entry of the record may ask for a checksum of the application's data, which members then compare. Marked
		// computes the checksum in that case.
		f.replica.Marked(l.Data)
		return f.machine.Apply(l.Index, l.Data[1:])
	case len(l.Data) >= appHeader && l.Data[0] == tagApp:
		return f.applyApp(l)
	}

	f.logUnknownKind(l)
	return errUnknownEntry
}

// logUnknownKind logs that the entry l is of an unknown kind, unless that kind has been logged before.
func (f *fsm) logUnknownKind(l *raft.Log) {
	var tag byte
	if len(l.Data) > 0 {
		tag = l.Data[0]
	}
	if f.foreign[tag] {
		return
	}
	f.foreign[tag] = true
	f.log.Error("an entry of the log is of a kind that this binary does not know: it has no effect here; "+
		"run the same binary on all members before new kinds are written", "index", l.Index, "kind", tag)
}

// applyApp applies an application entry at most once. A duplicate gets the cached outcome, and an entry too old to
// check gets outcomeStale.
func (f *fsm) applyApp(l *raft.Log) outcome {
	id := commandID(l.Data[1:])
	if o, ok := f.seen.by[id]; ok {
		return o
	}
	if appliedBefore := binary.BigEndian.Uint64(l.Data[1+len(id):]); appliedBefore < f.seen.floor {
		// The cache has evicted commands applied since this one was first sent, so it may be a duplicate.
		return outcome{outcomeStale, binary.BigEndian.AppendUint64(nil, l.Index)}
	}
	o := f.callApp(l)
	f.seen.put(id, l.Index, o)
	return o
}

// callApp passes the command in l to the application's state machine, and converts the result to an outcome.
func (f *fsm) callApp(l *raft.Log) outcome {
	if f.app == nil {
		return outcome{outcomeError, []byte("this program has no state machine")}
	}

	// The application gets the entry without this package's header.
	entry := *l
	entry.Data = l.Data[appHeader:]

	// f.replica is told when the application's Apply begins and ends, and counts the entries that it rejects.
	f.replica.Applying(true)
	result := f.app.Apply(&entry)
	f.replica.Applying(false)
	f.replica.Applied(l.Index, result)

	switch r := result.(type) {
	case nil:
		return outcome{outcomeReply, nil}
	case []byte:
		if len(r) > MaxCommand {
			return outcome{outcomeError, fmt.Appendf(nil, "the state machine answered with %d bytes, more than %d", len(r), MaxCommand)}
		}
		return outcome{outcomeReply, append([]byte(nil), r...)}
	case error:
		return outcome{outcomeError, []byte(r.Error())}
	default:
		return outcome{outcomeError, fmt.Appendf(nil, "the state machine answered with a %T, want []byte, error or nil", r)}
	}
}

// snapshotMagic begins a snapshot. It is followed by the applied index, the outcome cache and the record (each prefixed
// with its length), and the application's snapshot.
const snapshotMagic = "leaderlast raft snapshot 1\n"

// Snapshot implements raft.FSM. It puts the applied index, the outcomes of recent commands and the upgrade record
// before the application's snapshot. It fails while an upgrade postpones snapshots.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.replica.Snapshotting(); err != nil {
		return nil, err
	}
	record, err := f.machine.Snapshot()
	if err != nil {
		return nil, fmt.Errorf("raftnode: snapshot of the record: %w", err)
	}

	s := &snapshot{replica: f.replica}
	s.head = append(s.head, snapshotMagic...)
	s.head = binary.BigEndian.AppendUint64(s.head, f.applied.Load())
	for _, part := range [][]byte{f.seen.encode(), record} {
		s.head = binary.BigEndian.AppendUint64(s.head, uint64(len(part)))
		s.head = append(s.head, part...)
	}

	if f.app != nil {
		s.app, err = f.app.Snapshot()
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

type snapshot struct {
	head    []byte
	app     raft.FSMSnapshot // nil if there is none
	replica *replica.Observer
}

// Persist implements raft.FSMSnapshot. It writes the library's state, followed by the application's snapshot.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s.head); err != nil {
		sink.Cancel()
		return fmt.Errorf("raftnode: write the record's snapshot: %w", err)
	}
	if s.app != nil {
		return s.replica.Persist(sink, func(to replica.Sink) error { return s.app.Persist(to) })
	}
	return s.replica.Persist(sink, replica.Sink.Close)
}

// Release implements raft.FSMSnapshot.
func (s *snapshot) Release() {
	if s.app != nil {
		s.app.Release()
	}
}

// Restore implements raft.FSM. It reads the applied index, the outcomes of recent commands and the upgrade record, and
// passes the rest of the snapshot to the application.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()

	head := make([]byte, len(snapshotMagic)+8)
	if _, err := io.ReadFull(r, head); err != nil {
		return fmt.Errorf("raftnode: restore: %w", err)
	}
	if string(head[:len(snapshotMagic)]) != snapshotMagic {
		return fmt.Errorf("raftnode: restore: not a snapshot that this binary reads: it begins with %q", head)
	}
	appliedIndex := binary.BigEndian.Uint64(head[len(snapshotMagic):])

	// Two parts follow: the outcomes of recent commands, and the upgrade record.
	encodedOutcomes, err := readPart(r)
	if err != nil {
		return fmt.Errorf("raftnode: restore: %w", err)
	}
	record, err := readPart(r)
	if err != nil {
		return fmt.Errorf("raftnode: restore: %w", err)
	}
	outcomes, err := decodeOutcomeCache(encodedOutcomes)
	if err != nil {
		return fmt.Errorf("raftnode: restore: %w", err)
	}

	// Restore the record, and then the application's state from the rest of r.
	if err := f.machine.Restore(record); err != nil {
		return fmt.Errorf("raftnode: restore the record: %w", err)
	}
	if f.app != nil {
		if err := f.replica.Restore(r, f.app.Restore); err != nil {
			return err
		}
	}

	f.seen = outcomes
	f.applied.Store(appliedIndex)
	return nil
}

// readPart reads one length-prefixed part of a snapshot.
func readPart(r io.Reader) ([]byte, error) {
	var length [8]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint64(length[:])
	if size > 1<<40 {
		return nil, fmt.Errorf("a part of %d bytes", size)
	}
	part, err := io.ReadAll(io.LimitReader(r, int64(size)))
	if err == nil && uint64(len(part)) < size {
		err = io.ErrUnexpectedEOF
	}
	return part, err
}
