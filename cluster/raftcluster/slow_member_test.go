package raftcluster_test

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A large call outlasts the transport's timeout, but not raft's shutdown, which would otherwise wait for a minute.
func TestLargeCallToASlowMember(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const timeout = 500 * time.Millisecond
	slow, err := raft.NewTCPTransport("127.0.0.1:0", nil, 1, time.Minute, io.Discard)
	noError(t, err)
	defer slow.Close()

	transport := newTransport(t, raftcluster.TransportConfig{Network: raft.NetworkTransportConfig{Timeout: timeout}})
	r := startRaft(t, transport, "m1", &kv{}, raft.Server{ID: "m1", Address: transport.LocalAddr()})
	results := make(chan error)
	send := func() {
		batch := &raft.AppendEntriesRequest{Entries: []*raft.Log{{Data: make([]byte, 2<<20)}}}
		results <- transport.AppendEntries("m2", slow.LocalAddr(), batch, new(raft.AppendEntriesResponse))
	}

	go send()
	call := <-slow.Consumer()
	time.Sleep(2 * timeout)
	call.Respond(new(raft.AppendEntriesResponse), nil)
	noError(t, <-results)

	go send()
	<-slow.Consumer()
	r.Shutdown() // without Error, the transport stays open
	select {
	case err := <-results:
		if err == nil {
			t.Error("a call without a reply has succeeded")
		}
	case <-time.After(30 * time.Second):
		t.Error("the call outlasts the shutdown")
	}
}
