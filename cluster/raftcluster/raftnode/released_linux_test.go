package raftnode_test

import (
	"bytes"
	"encoding/json"
	"maps"
	"os/exec"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// stored is what a member finds in its directory, as testdata/member.go prints it.
type stored struct {
	Commands map[string]int
	Record   map[string]string
	Term     uint64 // once it leads
}

// An upgrade opens the log, the snapshots and the term that an older library version has written, and after a rollback
// that version opens ours. make proof also runs this with a newer raft.
func TestDataOfReleasedCommits(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	ignoreTerm := cmpopts.IgnoreFields(stored{}, "Term")
	committest.Since(t, committest.First, func(t *testing.T, commit string) {
		binary := committest.BuildWith(t, t.TempDir(), commit, "testdata/member.go")
		ca, err := democerts.New()
		if err != nil {
			t.Fatal(err)
		}
		s := &site{t: t, ca: ca}
		m := s.add("a", func(c *raftnode.Config) { c.Raft.TrailingLogs = 0 })

		first := runReleased(t, binary, m.dir)
		want := stored{
			Commands: map[string]int{"old snapshot": 1, "old log": 1},
			Record:   map[string]string{"snapshot": "old", "log": "old"},
		}
		second := runCurrent(t, m)
		if diff := cmp.Diff(want, second, ignoreTerm); diff != "" {
			t.Fatalf("after the upgrade (-want +got):\n%s", diff)
		}

		want = stored{
			Commands: map[string]int{"old snapshot": 1, "old log": 1, "new snapshot": 1, "new log": 1},
			Record:   map[string]string{"snapshot": "new", "log": "new"},
		}
		third := runReleased(t, binary, m.dir)
		if diff := cmp.Diff(want, third, ignoreTerm); diff != "" {
			t.Errorf("after the rollback (-want +got):\n%s", diff)
		}
		if first.Term >= second.Term || second.Term >= third.Term {
			t.Errorf("the terms are %d, %d and %d: one was forgotten", first.Term, second.Term, third.Term)
		}
	})
}

func runReleased(t *testing.T, binary, dir string) (found stored) {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), binary, dir, "old")
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &found)
	}
	if err != nil {
		t.Fatalf("the released program failed: %v\n%s", err, &stderr)
	}
	return found
}

// runCurrent does what testdata/member.go does, with the raft that this test is built with.
func runCurrent(t *testing.T, m *member) stored {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	m.start()
	defer m.stop()
	ctx := testContext(t)
	check(m.Barrier(ctx))
	found := stored{Commands: maps.Clone(m.fsm.seen), Record: map[string]string{}, Term: m.Raft().CurrentTerm()}
	replace := func(key string) {
		_, err := m.Apply(ctx, []byte("new "+key))
		check(err)
		value, rev, err := m.Tracking().Load(ctx, key)
		check(err)
		found.Record[key] = string(value)
		_, err = m.Tracking().Swap(ctx, key, rev, []byte("new"))
		check(err)
	}
	replace("snapshot")
	check(m.Raft().Snapshot().Error())
	replace("log")
	return found
}
