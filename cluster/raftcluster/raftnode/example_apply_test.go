package raftnode_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
)

// A counter is a raft.FSM that counts its commands.
type counter struct{ n int }

func (c *counter) Apply(l *raft.Log) any {
	c.n++
	return fmt.Appendf(nil, "%s is command %d", l.Data, c.n) // a []byte, an error, or nil
}

func (c *counter) Snapshot() (raft.FSMSnapshot, error) { return counterSnapshot(c.n), nil }

func (c *counter) Restore(r io.ReadCloser) error {
	_, err := fmt.Fscan(r, &c.n)
	return err
}

type counterSnapshot int

func (s counterSnapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := fmt.Fprintln(sink, int(s)); err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

func (counterSnapshot) Release() {}

// A cluster of one member applies two commands. In a larger one, Apply works on any member.
func ExampleNode_Apply() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "raft-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	authority, err := democerts.New() // a real cluster has certificates of its own: see LoadTLS
	if err != nil {
		log.Fatal(err)
	}
	certs, err := authority.TLS("m1")
	if err != nil {
		log.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()

	node, err := raftnode.Open(ctx, raftnode.Config{
		ID: "m1", Dir: dir, Listener: l, TLS: certs, FSM: &counter{}, Logger: hclog.NewNullLogger(),
		Bootstrap: []raft.Server{{ID: "m1", Address: raft.ServerAddress(l.Addr().String())}},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close(ctx)

	for _, command := range []string{"ping", "pong"} {
		reply, err := node.Apply(ctx, []byte(command)) // waits until there is a leader
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(string(reply))
	}
	// Output:
	// ping is command 1
	// pong is command 2
}
