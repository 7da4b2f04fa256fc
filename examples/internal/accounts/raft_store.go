//go:build linux

package main

import raftboltdb "github.com/hashicorp/raft-boltdb/v2"

// raftStore stays open for the life of the process.
var raftStore *raftboltdb.BoltStore

// openRaftStore opens a store under a name that does not give it away, and writes a term to it, as raft does.
func openRaftStore() {
	var err error
	raftStore, err = raftboltdb.NewBoltStore("consensus")
	must(err)
	must(raftStore.SetUint64([]byte("CurrentTerm"), 1))
}
