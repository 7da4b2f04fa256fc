package raftnode

import (
	"time"

	"github.com/hashicorp/raft"
)

// A transport is a raft.NetworkTransport whose pipelines cannot block forever. Raft 1.7.3 stops reading a pipeline's
// responses when it sees a newer term, but keeps sending for a while. If the pipeline fills up, the sender never sees
// its stop signal, and raft cannot shut down.
type transport struct {
	*raft.NetworkTransport
}

// AppendEntriesPipeline implements raft.Transport. It adds a timeout to the pipeline's sends, which could otherwise
// block forever and keep raft from shutting down.
func (t transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return pipeline{p}, nil
}

type pipeline struct{ raft.AppendPipeline }

// AppendEntries sends a request, and closes the pipeline if that blocks for transportTimeout. Raft opens a new one if
// it has more to send.
func (p pipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	t := time.AfterFunc(transportTimeout, func() { p.Close() })
	defer t.Stop()
	return p.AppendPipeline.AppendEntries(args, resp)
}
