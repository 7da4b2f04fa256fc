package raftcluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
)

// An appFSM is the state machine of a manually wired application. It counts its entries, and embeds the Machine.
type appFSM struct {
	*raftcluster.Machine
	applied atomic.Uint64
	entries atomic.Uint64
	gate    chan struct{} // Apply waits until it is closed
	open    sync.Once

	applying sync.Mutex // a test holds it to stall Apply
}

const recordTag = 'u' // marks the log entries of the record

func wrap(command []byte) []byte { return append([]byte{recordTag}, command...) }

func (h *appFSM) Apply(l *raft.Log) any {
	<-h.gate
	h.applying.Lock()
	defer h.applying.Unlock()
	defer h.applied.Store(l.Index)
	h.entries.Add(1)
	if command, found := bytes.CutPrefix(l.Data, []byte{recordTag}); found {
		return h.Machine.Apply(l.Index, command)
	}
	return nil
}

func (h *appFSM) Snapshot() (raft.FSMSnapshot, error) {
	record, err := h.Machine.Snapshot()
	return appSnapshot{h.applied.Load(), record}, err
}

func (h *appFSM) Restore(r io.ReadCloser) error {
	var applied uint64
	if _, err := fmt.Fscanf(r, "%d\n", &applied); err != nil {
		return err
	}
	record, err := io.ReadAll(r)
	if err == nil {
		err = h.Machine.Restore(record)
	}
	h.applied.Store(applied)
	return err
}

type appSnapshot struct {
	applied uint64
	record  []byte
}

func (s appSnapshot) Persist(sink raft.SnapshotSink) error {
	_, err := fmt.Fprintf(sink, "%d\n%s", s.applied, s.record)
	return errors.Join(err, sink.Close())
}

func (appSnapshot) Release() {}
