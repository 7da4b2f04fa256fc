package raftnode_test

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A slowRestorer needs longer for a snapshot than a small raft call may take.
type slowRestorer struct{ raft.FSM }

func (s slowRestorer) Restore(r io.ReadCloser) error {
	time.Sleep(3 * time.Second)
	return s.FSM.Restore(r)
}

// If the call timed out, the leader would repeat the snapshot for ever, and never send the entries after it.
func TestMemberWithASlowRestoreCatchesUp(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	s := newSite(t, func(c *raftnode.Config) {
		c.Raft.TrailingLogs = 0
		c.FSM = slowRestorer{c.FSM}
	}, "a", "b", "c")
	leader := s.leader()
	behind := s.others()[0]
	apply := func(command string) {
		if _, err := leader.Apply(testContext(t), []byte(command)); err != nil {
			t.Fatal(err)
		}
	}

	behind.stop()
	for i := range 3 { // the first may already be on its way to the member
		apply(fmt.Sprint("in the snapshot: ", i))
	}
	if err := leader.Raft().Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	apply("after the snapshot")

	behind.start()
	await(t, "the entry after the snapshot", func() bool { return behind.fsm.count("after the snapshot") == 1 })
}
