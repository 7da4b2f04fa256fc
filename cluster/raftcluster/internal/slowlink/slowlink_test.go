package slowlink_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/internal/slowlink"
)

const limit = 2 * time.Second

// A link is a stream layer that connects to itself, at a limited rate.
type link struct {
	stopping       context.Context
	bytesPerSecond int
	accepted       chan net.Conn
	closed         chan struct{}
}

func (l *link) Addr() net.Addr { return &net.TCPAddr{} }

func (l *link) Close() error {
	close(l.closed)
	return nil
}

func (l *link) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *link) Dial(_ raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	near, far := net.Pipe()
	l.accepted <- throttled{far, l.bytesPerSecond}
	return slowlink.Extend(l.stopping, near, timeout), nil
}

type throttled struct {
	net.Conn
	bytesPerSecond int
}

func (c throttled) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	time.Sleep(time.Duration(n) * time.Second / time.Duration(c.bytesPerSecond))
	return n, err
}

// A member describes how the other end treats each call.
type member struct {
	bytesPerSecond int
	work           time.Duration // between the end of the call and the reply
}

// timeCall makes call through raft's own transport, and returns how long it took.
func timeCall(stopping context.Context, to member, call func(*raft.NetworkTransport) error) (time.Duration, error) {
	stream := &link{stopping, to.bytesPerSecond, make(chan net.Conn), make(chan struct{})}
	transport := raft.NewNetworkTransport(stream, 0, limit, io.Discard)
	go func() {
		select {
		case rpc := <-transport.Consumer():
			if rpc.Reader != nil {
				io.Copy(io.Discard, rpc.Reader)
			}
			time.Sleep(to.work)
			rpc.Respond(struct{ Term uint64 }{1}, nil)
		case <-stream.closed:
		}
	}()

	began := time.Now()
	err := call(transport)
	took := time.Since(began)

	transport.Close()
	time.Sleep(24 * time.Hour) // lets the member finish
	return took, err
}

func entries(count, size int) func(*raft.NetworkTransport) error {
	request := new(raft.AppendEntriesRequest)
	for range count {
		request.Entries = append(request.Entries, &raft.Log{Data: make([]byte, size)})
	}
	return func(t *raft.NetworkTransport) error {
		return t.AppendEntries("m2", "m2", request, new(raft.AppendEntriesResponse))
	}
}

func snapshot(size int) func(*raft.NetworkTransport) error {
	return func(t *raft.NetworkTransport) error {
		request := &raft.InstallSnapshotRequest{Size: int64(size)}
		data := bytes.NewReader(make([]byte, size))
		return t.InstallSnapshot("m2", "m2", request, new(raft.InstallSnapshotResponse), data)
	}
}

func transfer(t *raft.NetworkTransport) error {
	return t.TimeoutNow("m2", "m2", new(raft.TimeoutNowRequest), new(raft.TimeoutNowResponse))
}

func TestSlowCallsSucceed(t *testing.T) {
	slow := member{bytesPerSecond: 32 << 10}
	for name, c := range map[string]struct {
		to   member
		call func(*raft.NetworkTransport) error
	}{
		"a full batch":     {to: slow, call: entries(64, 256<<10)},
		"one large entry":  {to: slow, call: entries(1, 8<<20)},
		"a small batch":    {to: slow, call: entries(64, 2<<10)},
		"a large snapshot": {to: slow, call: snapshot(16 << 20)},
		"a slow restore":   {to: member{bytesPerSecond: 1 << 30, work: 30 * time.Second}, call: snapshot(100)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if took, err := timeCall(t.Context(), c.to, c.call); err != nil || took <= limit {
					t.Errorf("%v after %v, want success after more than %v", err, took, limit)
				}
			})
		})
	}
}

func TestCallsToAFrozenMemberEnd(t *testing.T) {
	frozen := member{bytesPerSecond: 1 << 30, work: time.Hour}
	for name, c := range map[string]struct {
		call      func(*raft.NetworkTransport) error
		stopAfter time.Duration
		want      time.Duration
	}{
		"a transfer":               {call: transfer, stopAfter: time.Hour, want: limit},
		"a heartbeat":              {call: entries(0, 0), stopAfter: time.Hour, want: limit},
		"a full batch":             {call: entries(64, 256<<10), stopAfter: time.Hour, want: time.Minute},
		"a batch at a shutdown":    {call: entries(64, 256<<10), stopAfter: time.Second, want: time.Second + limit},
		"a snapshot at a shutdown": {call: snapshot(16 << 20), stopAfter: time.Second, want: time.Second + limit},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				stopping, cancel := context.WithTimeout(t.Context(), c.stopAfter)
				defer cancel()

				took, err := timeCall(stopping, frozen, c.call)
				if err == nil || took.Round(time.Second) != c.want {
					t.Errorf("%v after %v, want a timeout after %v", err, took, c.want)
				}
			})
		})
	}
}
