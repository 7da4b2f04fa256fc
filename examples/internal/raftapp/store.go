package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
)

// A log entry is "KIND KEY", and creates that key. Only newVersion knows newKind.
const oldKind, newKind = "put", "put-v2"

var (
	errExists = errors.New("the key exists")
	errFlaw   = errors.New("this release is faulty")
)

// An item identifies the entry that has created a key.
type item struct {
	Index uint64
	Kind  string
}

// A state is the content of a snapshot, and of the file state.json.
type state struct {
	Items   map[string]item
	Applied uint64 // the highest index that Apply has seen
	Record  []byte // with onDisk, the library's record as of the last snapshot
}

// A result hides an error of Apply from the library.
type result struct{ err error }

// A store is the state machine.
type store struct {
	record  raftcluster.Machine // used only with onDisk
	durable bool                // the state outlives the process
	logged  uint64              // the last index in the log at the start
	replay  time.Time           // when a slow replay has to end

	mu    sync.Mutex
	state state
}

func openStore(logged uint64) *store {
	s := &store{
		durable: has(onDisk) || has(replaySkipped) || has(replayFails),
		logged:  logged,
		state:   state{Items: map[string]item{}},
	}
	if data, err := os.ReadFile("state.json"); err == nil {
		check(json.Unmarshal(data, &s.state))
	}
	return s
}

// wrap returns the state machine for raft.
func (s *store) wrap() raft.FSM {
	var fsm raft.FSM = checksummed{s}
	if has(noChecksum) {
		fsm = s
	}

	if !has(onDisk) {
		return raftcluster.Wrap(fsm)
	}
	check(s.record.Restore(s.state.Record))
	return raftcluster.WrapEntries(fsm, &s.record)
}

// save writes a durable state to its file. The caller holds s.mu.
func (s *store) save() {
	if s.durable {
		check(os.WriteFile("state.tmp", must(json.Marshal(s.state)), 0o600))
		check(os.Rename("state.tmp", "state.json"))
	}
}

func (s *store) contains(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.Items[key] != item{}
}

// items returns all items as JSON, sorted by key.
func (s *store) items() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return must(json.Marshal(s.state.Items))
}

func (s *store) Apply(l *raft.Log) any {
	if has(slowReplay) && l.Index <= s.logged {
		s.delayReplay(l.Index)
	}

	kind, key, _ := strings.Cut(string(l.Data), " ")
	err := s.apply(key, item{Index: l.Index, Kind: kind})
	if has(inStruct) {
		return result{err}
	}
	return err
}

// delayReplay sleeps before the entry at index, so that the whole replay takes slowStart.
func (s *store) delayReplay(index uint64) {
	if s.replay.IsZero() {
		s.replay = time.Now().Add(slowStart)
	}

	entriesLeft := s.logged - index + 1
	share := time.Until(s.replay) / time.Duration(entriesLeft)
	time.Sleep(min(share, time.Second)) // the limit keeps the progress steady
}

// apply creates key, unless a habit or a flaw prevents that.
func (s *store) apply(key string, entry item) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.save()

	unknownKind := entry.Kind == newKind && version == oldVersion
	if unknownKind && has(unknownFails) {
		return errFlaw
	}
	if unknownKind && !has(unknownSkips) {
		crash("unknown kind of entry: " + entry.Kind)
	}

	replayed := entry.Index <= s.state.Applied
	s.state.Applied = max(s.state.Applied, entry.Index)
	if unknownKind {
		return nil
	}

	if replayed {
		// With both habits, replayed entries are skipped and fail in turn.
		fails := has(replayFails)
		if fails && has(replaySkipped) {
			fails = entry.Index%2 != 0
		}
		if fails {
			return errExists
		}
		if has(replaySkipped) {
			return nil
		}
	} else if releaseHas(rejectsAll) {
		return errFlaw
	}

	if old, exists := s.state.Items[key]; exists && old != entry {
		return errExists
	}
	if releaseHas(rejectsSome) && entry.Index%10 == 0 {
		return errExists
	}
	s.state.Items[key] = entry
	return nil
}

func (s *store) Snapshot() (raft.FSMSnapshot, error) {
	if releaseHas(snapshotPanics) {
		crash("Snapshot is faulty")
	}
	if releaseHas(snapshotFails) {
		return nil, errFlaw
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if has(onDisk) {
		s.state.Record = must(s.record.Snapshot())
		s.save()
	}
	return snapshot(must(json.Marshal(s.state))), nil
}

func (s *store) Restore(r io.ReadCloser) error {
	// A slow restore reads the first bytes one at a time.
	var head bytes.Buffer
	if has(slowRestore) {
		const steps = 40
		for range steps {
			time.Sleep(slowStart / steps)
			must(io.CopyN(&head, r, 1))
		}
	}

	var restored state
	if err := json.NewDecoder(io.MultiReader(&head, r)).Decode(&restored); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if restored.Applied > s.state.Applied { // a durable state is usually ahead of its snapshot
		s.state = restored
	}
	s.state.Record = restored.Record
	s.save()
	return s.record.Restore(restored.Record)
}

type checksummed struct{ *store }

func (s checksummed) Checksum() (string, []byte, error) {
	sum := sha256.Sum256(s.items())
	return "sha256", sum[:], nil
}

type snapshot []byte

func (snapshot) Release() {}

func (data snapshot) Persist(sink raft.SnapshotSink) error {
	if releaseHas(persistPanics) {
		crash("Persist is faulty")
	}
	if releaseHas(persistFails) {
		return errors.Join(errFlaw, sink.Cancel())
	}

	_, err := sink.Write(data)
	return errors.Join(err, sink.Close())
}
