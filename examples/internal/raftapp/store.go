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

var errExists, errFlaw = errors.New("the key exists"), errors.New("this release is faulty")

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
	s := &store{durable: has(onDisk) || has(replaySkipped) || has(replayFails), logged: logged, state: state{Items: map[string]item{}}}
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
		if s.replay.IsZero() {
			s.replay = time.Now().Add(slowStart)
		}
		time.Sleep(min(time.Until(s.replay)/time.Duration(s.logged-l.Index+1), time.Second)) // the limit keeps the progress steady
	}
	kind, key, _ := strings.Cut(string(l.Data), " ")
	err := s.apply(key, item{l.Index, kind})
	if has(inStruct) {
		return result{err}
	}
	return err
}

func (s *store) apply(key string, it item) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.save()
	replayed := it.Index <= s.state.Applied
	unknown := it.Kind == newKind && version == oldVersion
	if unknown && has(unknownFails) {
		return errFlaw
	}
	if unknown && !has(unknownSkips) {
		crash("unknown kind of entry: " + it.Kind)
	}
	s.state.Applied = max(s.state.Applied, it.Index)
	switch old, exists := s.state.Items[key]; {
	case unknown, replayed && has(replaySkipped) && (!has(replayFails) || it.Index%2 == 0):
	case releaseHas(rejectsAll) && !replayed:
		return errFlaw
	case replayed && has(replayFails), exists && old != it, releaseHas(rejectsSome) && it.Index%10 == 0:
		return errExists
	default:
		s.state.Items[key] = it
	}
	return nil
}

func (s *store) Snapshot() (raft.FSMSnapshot, error) {
	if releaseHas(snapshotPanics) {
		crash("Snapshot is faulty")
	} else if releaseHas(snapshotFails) {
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
	const steps = 40
	var head bytes.Buffer
	for i := 0; has(slowRestore) && i < steps; i++ {
		time.Sleep(slowStart / steps)
		must(io.CopyN(&head, r, 1))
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
	} else if releaseHas(persistFails) {
		return errors.Join(errFlaw, sink.Cancel())
	}
	_, err := sink.Write(data)
	return errors.Join(err, sink.Close())
}
