package raftcluster_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/tracking"
)

// With NoSnapshotRestoreOnStart, a record that was not restored is not treated as empty.
func TestNotRestored(t *testing.T) {
	for name, c := range map[string]struct {
		before, after []string // keys that are written before the snapshot, and after it
		lost          bool
	}{
		"all of it":                {before: []string{"run"}, lost: true},
		"the beginning":            {before: []string{"run"}, after: []string{"plan", "run"}, lost: true},
		"a snapshot from before":   {after: []string{"run", "plan", "run"}},
		"nothing was ever written": {lost: true}, // indistinguishable from a lost record
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, 1)
				s := f.leader()
				s.conf.NoSnapshotRestoreOnStart = true
				revs := map[string]tracking.Revision{}
				write := func(keys []string) {
					for _, key := range keys {
						rev, err := s.store.Swap(t.Context(), key, revs[key], []byte("v"))
						if err != nil {
							t.Fatal(err)
						}
						revs[key] = rev
					}
				}
				write(c.before)
				if err := s.raft.Apply([]byte("an entry of the host"), 0).Error(); err != nil {
					t.Fatal(err)
				}
				if err := s.raft.Snapshot().Error(); err != nil {
					t.Fatal(err)
				}
				write(c.after)
				kept, err := s.app.Machine.Snapshot()
				if err != nil {
					t.Fatal(err)
				}
				s.restart()
				f.elect(s)

				_, rev, err := s.store.Load(t.Context(), "run")
				if reported := err != nil && strings.Contains(err.Error(), "Machine.Restore"); reported != c.lost || !c.lost && rev != revs["run"] {
					t.Errorf("Load = %q, %v", rev, err)
				}
				_, err = s.store.Swap(t.Context(), "other", "", nil)
				if (err != nil) != c.lost {
					t.Errorf("Swap = %v", err)
				}
				if !c.lost {
					return
				}
				// Follow the advice in the error.
				if err := s.app.Machine.Restore(kept); err != nil {
					t.Fatal(err)
				}
				if _, rev, err := s.store.Load(t.Context(), "run"); err != nil || rev != revs["run"] {
					t.Errorf("restored: Load = %q, %v; want %q", rev, err, revs["run"])
				}
			})
		})
	}
}
