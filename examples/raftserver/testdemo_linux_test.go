package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
)

// newTestDemo returns a three-member demo that has no binaries yet.
func newTestDemo(t testing.TB) *demo {
	t.Helper()
	dir, err := os.MkdirTemp("", "raftserver-")
	if err != nil {
		t.Fatal(err)
	}
	d := &demo{size: 3, minHealthy: 500 * time.Millisecond, memberTimeout: time.Minute}
	d.Scene = show.Scene{Product: product, Out: t.Output(), Dir: dir, Binary: filepath.Join(dir, product)}
	t.Cleanup(func() {
		for _, n := range d.nodes {
			if p := n.running(); p != nil && t.Failed() {
				t.Logf("log of %s:\n%s", n.id, p.LastLog())
			}
		}
		d.stop()
		os.RemoveAll(dir)
	})
	return d
}

// runCommand runs an upgrade command against a member, with a binary of any version.
func (d *demo) runCommand(t *testing.T, binary string, n *node, args ...string) ([]byte, error) {
	s := show.Scene{Dir: d.Dir, Binary: binary, Env: []string{"RAFTKVD_DATA=" + filepath.Join(n.dir, "data")}}
	return s.Prepare(t.Context(), append([]string{"upgrade"}, args...)...).Output()
}

// lostNothing stops the load, and fails the test if a request failed or a write was lost.
func (d *demo) lostNothing(t testing.TB) {
	t.Helper()
	if err := d.endLoad(t.Context()); err != nil {
		t.Fatal(err)
	}
	if s := d.sum; s.Lost != 0 || s.ReadsMissing != 0 || s.Writes.Sent == 0 || s.Writes.Failed+s.Reads.Failed != 0 {
		t.Errorf("%d writes are lost, %s for one; %d reads did not find theirs; writes %+v, reads %+v",
			s.Lost, s.FirstLost, s.ReadsMissing, s.Writes, s.Reads)
	}
}
