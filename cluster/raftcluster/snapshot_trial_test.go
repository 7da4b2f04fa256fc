package raftcluster

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/internal/replica"
)

// A persister is a state machine without a state, whose snapshots are written by the function itself.
type persister func(raft.SnapshotSink) error

func (persister) Apply(*raft.Log) any                   { return nil }
func (persister) Restore(io.ReadCloser) error           { return nil }
func (persister) Release()                              {}
func (p persister) Snapshot() (raft.FSMSnapshot, error) { return p, nil }
func (p persister) Persist(to raft.SnapshotSink) error  { return p(to) }

func TestTrialDiscardsOnlyAFirstSnapshot(t *testing.T) {
	closes := func(to raft.SnapshotSink) error { return to.Close() }
	for name, test := range map[string]struct {
		persist  persister
		earlier  bool
		wantKept int
		wantErr  bool
	}{
		"first":            {persist: closes},
		"first, left open": {persist: func(raft.SnapshotSink) error { return nil }},
		"first, failing":   {persist: func(raft.SnapshotSink) error { return errors.New("broken") }, wantErr: true},
		"second":           {persist: closes, earlier: true, wantKept: 2},
		"needs its own sink": {
			persist:  func(to raft.SnapshotSink) error { return to.(*raft.FileSnapshotSink).Close() },
			wantKept: 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, store, observer := startSoleVoter(t, test.persist)
			if test.earlier {
				if err := errors.Join(r.Snapshot().Error(), r.Apply(nil, 0).Error()); err != nil {
					t.Fatal(err)
				}
			}
			var reported error
			observer.OnPersist(func(err error) { reported = err })
			observer.Postpone(time.Now().Add(time.Hour))

			err := observer.TakeOne()

			if (err != nil) != test.wantErr || (reported != nil) != test.wantErr {
				t.Errorf("TakeOne returned %v, and reported %v", err, reported)
			}
			kept, err := store.List()
			if err != nil || len(kept) != test.wantKept {
				t.Errorf("%d snapshots are kept, want %d; error: %v", len(kept), test.wantKept, err)
			}
			if got := observer.Snapshotted(0); got != (test.wantKept > 0) {
				t.Errorf("Snapshotted = %v with %d snapshots", got, test.wantKept)
			}

			observer.Postpone(time.Time{})
			err = errors.Join(r.Apply(nil, 0).Error(), r.Snapshot().Error())
			if (err != nil) != test.wantErr {
				t.Errorf("the next ordinary snapshot returned %v", err)
			}
		})
	}
}

// startSoleVoter starts a cluster of one member, which has applied one entry.
func startSoleVoter(t *testing.T, app raft.FSM) (*raft.Raft, raft.SnapshotStore, *replica.Observer) {
	t.Helper()
	config := raft.DefaultConfig()
	config.LocalID = "m1"
	config.LogOutput = io.Discard
	config.HeartbeatTimeout = 20 * time.Millisecond
	config.LeaderLeaseTimeout = config.HeartbeatTimeout
	store, err := raft.NewFileSnapshotStore(t.TempDir(), 3, io.Discard)
	if err != nil {
		t.Fatal(err)
	}

	fsm := Wrap(app).(*wrapped)
	logs := raft.NewInmemStore()
	address, transport := raft.NewInmemTransport("")
	r, err := raft.NewRaft(config, fsm, logs, logs, store, transport)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Shutdown().Error() })
	r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "m1", Address: address}}})
	<-r.LeaderCh()

	_, err = New(Config{Raft: r, Local: "m1", Applied: fsm.applied.Load, Replica: fsm.replica})
	if err := errors.Join(err, r.Apply(nil, 0).Error()); err != nil {
		t.Fatal(err)
	}
	return r, store, fsm.replica
}
