// Member is the only member of a cluster, for TestDataOfReleasedCommits, which builds it with
// the packages of a released commit.
//
//	member DIR NAME
//
// It prints as JSON what it finds in DIR. Then it stores a command and a key of the record
// that end up in a snapshot, and one more of each that stay in the log.
package main

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"io"
	"log"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
)

func main() {
	dir, name := os.Args[1], os.Args[2]
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	conf := raft.DefaultConfig()
	conf.HeartbeatTimeout, conf.ElectionTimeout = 100*time.Millisecond, 100*time.Millisecond
	conf.LeaderLeaseTimeout = 100 * time.Millisecond
	conf.TrailingLogs = 0 // what is in a snapshot is nowhere else
	fsm := &counts{seen: map[string]int{}}
	node := must(raftnode.Open(ctx, raftnode.Config{
		ID: "a", Dir: dir, Listener: l, TLS: must(must(democerts.New()).TLS("a")), FSM: fsm, Raft: conf,
		Bootstrap: []raft.Server{{ID: "a", Address: raft.ServerAddress(l.Addr().String())}},
	}))
	check(node.Barrier(ctx))

	record := map[string]string{}
	for _, key := range []string{"snapshot", "log"} {
		value, _, err := node.Tracking().Load(ctx, key)
		check(err)
		record[key] = string(value)
	}
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"Commands": fsm.seen, "Record": record, "Term": node.Raft().CurrentTerm(),
	}))

	store := func(key string) {
		must(node.Apply(ctx, []byte(name+" "+key)))
		_, rev, err := node.Tracking().Load(ctx, key)
		check(err)
		must(node.Tracking().Swap(ctx, key, rev, []byte(name)))
	}
	store("snapshot")
	check(node.Raft().Snapshot().Error())
	store("log")
	check(node.Close(ctx))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

// counts has the same snapshots as the state machine of that name in the tests.
type counts struct{ seen map[string]int }

func (c *counts) Apply(l *raft.Log) any {
	c.seen[string(l.Data)]++
	return nil
}

func (c *counts) Snapshot() (raft.FSMSnapshot, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(c.seen)
	return saved(b.Bytes()), err
}

func (c *counts) Restore(r io.ReadCloser) error { return gob.NewDecoder(r).Decode(&c.seen) }

type saved []byte

func (s saved) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return err
	}
	return sink.Close()
}

func (saved) Release() {}
