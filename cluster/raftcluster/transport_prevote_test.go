package raftcluster_test

import (
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
)

// The first bytes of raft's requests.
const (
	voteRequest    = 1
	preVoteRequest = 4
)

// answerVotes makes transport refuse all votes and pre-votes, as a member in term does that has a leader.
func answerVotes(t *testing.T, transport *raft.NetworkTransport, term uint64) {
	go func() {
		for {
			select {
			case rpc := <-transport.Consumer():
				rpc.Respond(&raft.RequestVoteResponse{Term: term}, nil) // both responses have these fields
			case <-t.Context().Done():
				return
			}
		}
	}()
}

// A hangingUp is a port that closes a connection when a request arrives for which hangsUp returns true.
type hangingUp struct {
	raft.StreamLayer
	hangsUp func(request byte) bool
}

func (l hangingUp) Accept() (net.Conn, error) {
	conn, err := l.StreamLayer.Accept()
	return hangingUpConn{Conn: conn, hangsUp: l.hangsUp}, err
}

type hangingUpConn struct {
	net.Conn
	hangsUp func(request byte) bool
}

// Read relies on each of the small requests arriving in one piece.
func (c hangingUpConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.hangsUp(p[0]) {
		return 0, io.EOF
	}
	return n, err
}

func TestPreVoteOfOlderRaft(t *testing.T) {
	at := func(requests ...byte) func(byte) bool {
		return func(request byte) bool { return slices.Contains(requests, request) }
	}
	var hungUp atomic.Bool
	once := func(byte) bool { return !hungUp.Swap(true) }

	for name, tc := range map[string]struct {
		hangsUp     func(request byte) bool
		term        uint64
		wantGranted bool
		wantTerm    uint64
		wantErr     bool
	}{
		"raft 1.6":                  {hangsUp: at(preVoteRequest), term: 4, wantGranted: true, wantTerm: 5},
		"raft 1.6 in a later term":  {hangsUp: at(preVoteRequest), term: 9, wantGranted: false, wantTerm: 9},
		"raft 1.7 with a leader":    {hangsUp: at(), term: 4, wantGranted: false, wantTerm: 4},
		"raft 1.7 after a restart":  {hangsUp: once, term: 4, wantGranted: false, wantTerm: 4},
		"proxy of a stopped member": {hangsUp: at(preVoteRequest, voteRequest), wantErr: true},
	} {
		t.Run(name, func(t *testing.T) {
			port, _, err := raftcluster.ListenTCP("127.0.0.1:0", nil)
			noError(t, err)
			other := raft.NewNetworkTransport(hangingUp{port, tc.hangsUp}, 1, time.Minute, io.Discard)
			defer other.Close()
			answerVotes(t, other, tc.term)

			patient := raft.NetworkTransportConfig{Timeout: time.Minute}
			own := newTransport(t, raftcluster.TransportConfig{Network: patient})
			var resp raft.RequestPreVoteResponse
			err = own.RequestPreVote("m2", other.LocalAddr(), &raft.RequestPreVoteRequest{Term: 5}, &resp)
			if (err != nil) != tc.wantErr || resp.Granted != tc.wantGranted || resp.Term != tc.wantTerm {
				t.Errorf("got granted=%v in term %d, and the error %v", resp.Granted, resp.Term, err)
			}
		})
	}
}
