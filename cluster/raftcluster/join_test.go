package raftcluster_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/clustertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
)

func TestJoinMembership(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	t.Run("1", func(t *testing.T) {
		t.Parallel()
		clustertest.TestMembership(t, func(t *testing.T) []cluster.Membership {
			return []cluster.Membership{newJoined(t, 1).servers[0].node.Cluster}
		})
	})
	t.Run("3", func(t *testing.T) {
		t.Parallel()
		clustertest.TestCluster(t, hookedJoined)
	})
}

// This test moves large values, so it does not run in parallel.
func TestJoinStore(t *testing.T) {
	tiertest.Slow(t)
	trackingtest.TestStore(t, func(t *testing.T) (a, b tracking.Store) {
		f := newJoined(t, 3)
		return f.servers[0].node.Tracking, f.servers[2].node.Tracking
	})
}

// A restart of all members, from the log or, every other time, from a snapshot with some
// log behind it.
func TestJoinRestart(t *testing.T) {
	t.Parallel()
	trackingtest.TestRestart(t, func(t *testing.T) (tracking.Store, func() tracking.Store) {
		f := newJoined(t, 3)
		lives := 0
		return f.servers[2].node.Tracking, func() tracking.Store {
			lives++
			for _, s := range f.servers {
				if lives%2 == 1 {
					if err := s.raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
						t.Error(err)
					}
				}
				s.stop()
			}
			for _, s := range f.servers {
				s.start()
			}
			f.elect(f.servers[0])
			return f.servers[2].node.Tracking
		}
	})
}

func synced(t *testing.T, s *joiner) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := s.node.Cluster.Sync(ctx); err != nil {
		t.Fatalf("%s: %v", s.id, err)
	}
}

// Until a release is staged, the log and snapshots are the same as without this package. Members that lack the package
// keep working, whichever member leads.
func TestNothingIsWrittenBeforeStaging(t *testing.T) {
	t.Parallel()
	f := newJoined(t, 3)
	leader, away := f.servers[0], f.servers[2]
	away.plain = true // the manual upgrade that adds the package has not reached it
	away.restart()
	want := map[string]string{}
	var written []string
	set := func(s *joiner, keys ...string) {
		for _, key := range keys {
			s.set(key, "v")
			want[key] = "v"
			written = append(written, string(entryOf(key, "v")))
		}
	}
	set(leader, "a")
	synced(t, leader)
	synced(t, f.servers[1])
	if _, _, err := leader.node.Tracking.Load(t.Context(), "run"); err != nil {
		t.Fatal(err)
	}
	if _, err := leader.node.Cluster.Members(t.Context()); err != nil {
		t.Fatal(err)
	}
	away.stop()
	set(leader, "b", "c")

	last, err := leader.logs.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	var entries []string
	for i := uint64(1); i <= last; i++ {
		var l raft.Log
		if err := leader.logs.GetLog(i, &l); err != nil {
			t.Fatal(err)
		}
		if l.Type == raft.LogCommand {
			entries = append(entries, string(l.Data)+string(l.Extensions))
		}
	}
	if !slices.Equal(entries, written) {
		t.Errorf("the log has %q, want %q", entries, written)
	}
	leader.snapshot()
	plainSnapshot, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	if data, _ := leader.last(); !bytes.Equal(data, plainSnapshot) {
		t.Errorf("the snapshot is %q, want %q", data, plainSnapshot)
	}

	// It gets that snapshot, since the log before it is gone.
	away.startBehind()
	until(t, "the member without the package has all", func() bool { return maps.Equal(away.kv.all(), want) })
	if _, index := away.last(); index == 0 {
		t.Error("no snapshot was installed")
	}
	// The other members can read its entries and snapshots too.
	f.elect(away)
	leader.stop()
	set(away, "d", "e")
	away.snapshot()
	set(away, "f")
	leader.startBehind()
	until(t, "a member with the package has all", func() bool { return maps.Equal(leader.kv.all(), want) })
	if data, _ := leader.last(); !bytes.Contains(data, []byte(`"e"`)) {
		t.Errorf("the last snapshot is %q: that of the other program was not installed", data)
	}
}

// Sync returns once the state machine has all committed commands, however it started. Plain snapshots do not contain
// their index, and the last entries may be internal to raft.
func TestSyncWithoutAppliedIndex(t *testing.T) {
	t.Parallel()
	barrier := func(t *testing.T, s *joiner) {
		if err := s.raft.Barrier(0).Error(); err != nil {
			t.Fatal(err)
		}
	}
	for name, act := range map[string]func(t *testing.T, f *joined){
		"the leader begins from a snapshot that ends with a barrier": func(t *testing.T, f *joined) {
			barrier(t, f.servers[0])
			f.servers[0].snapshot()
			f.servers[0].restart()
			f.elect(f.servers[0])
		},
		"all begin from their snapshots": func(t *testing.T, f *joined) {
			for _, s := range f.servers {
				synced(t, s)
				s.snapshot()
			}
			for _, s := range f.servers {
				s.stop()
			}
			for _, s := range f.servers {
				s.start()
			}
			f.elect(f.servers[0])
		},
		"one was away, and gets a snapshot": func(t *testing.T, f *joined) {
			away := f.servers[2]
			away.stop()
			f.servers[0].set("while", "it was away")
			barrier(t, f.servers[0])
			f.servers[0].snapshot()
			away.startBehind()
			until(t, "it has the snapshot", func() bool {
				all, err := away.snaps.List()
				return err == nil && len(all) > 0
			})
		},
		"an operator restores a snapshot": func(t *testing.T, f *joined) {
			f.servers[0].snapshot()
			data, _ := f.servers[0].last()
			meta := raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: 1, Size: int64(len(data))}
			f.servers[0].set("a", "what is taken back")
			if err := f.servers[0].raft.Restore(&meta, bytes.NewReader(data), 0); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newJoined(t, 3)
			f.servers[0].set("a", "1")
			act(t, f)
			leader := f.servers[0]
			for _, s := range f.servers {
				synced(t, s)
				if got, want := s.kv.all(), leader.kv.all(); !maps.Equal(got, want) {
					t.Errorf("%s is in sync with %v, and the leader has %v", s.id, got, want)
				}
			}
			// Under concurrent writes, every write acknowledged before Sync is visible after it.
			for i := range 20 {
				key := fmt.Sprint("k", i)
				leader.set(key, "v")
				s := f.servers[i%3]
				synced(t, s)
				if s.kv.all()[key] != "v" {
					t.Fatalf("%s is in sync, and has no %s", s.id, key)
				}
			}
		})
	}
}
