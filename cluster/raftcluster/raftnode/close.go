package raftnode

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/hashicorp/raft"
)

// Close shuts the node down: it stops accepting, closes all connections, and closes raft and its store. It does not
// transfer leadership; call Membership().TransferLeadership first.
//
// Close waits for everything that [Open] has started, until ctx is done and for at most ten seconds. After a timeout,
// the error names the parts that are still running, and the store stays open if raft is among them. The process can
// safely restart even then, because no acknowledged write is lost. A second Close waits for the first.
func (n *Node) Close(ctx context.Context) error {
	timedOut := fmt.Errorf("timed out after %v: %w", closeTimeout, context.DeadlineExceeded)
	ctx, cancel := context.WithTimeoutCause(ctx, closeTimeout, timedOut)
	defer cancel()

	if n.closing.CompareAndSwap(false, true) {
		if err := n.shutdown(ctx); err != nil {
			n.err = fmt.Errorf("raftnode: close %s: %w", n.c.ID, err)
		}
		close(n.closed)
		return n.err
	}

	// Another call is closing the node.
	select {
	case <-n.closed:
		return n.err
	case <-ctx.Done():
		return fmt.Errorf("raftnode: close %s, which is being closed already: %w", n.c.ID, context.Cause(ctx))
	}
}

// shutdown closes whatever Open has opened so far.
func (n *Node) shutdown(ctx context.Context) error {
	var errs stopErrors
	errs.add("stop accepting", n.port.stop(ctx))

	// Begin raft's shutdown before closing its connections, so that it neither dials again nor waits for an
	// unresponsive member.
	var raftShutdown raft.Future // nil if raft was never started
	if n.raft != nil {
		n.flushPending(ctx)
		raftShutdown = n.raft.Shutdown()
	}
	n.port.closeConns()
	n.caller.close()
	n.closePeerHTTP(&errs)

	// Wait for raft, and then for the goroutines that serve the connections.
	raftStopped := true
	if raftShutdown != nil {
		raftStopped = errs.await(ctx, "raft", raftShutdown.Error)
	}
	if n.transport != nil {
		n.transport.CloseStreams()
		n.transport.Close()
	}
	n.port.tasks.close()
	errs.await(ctx, "connections", func() error { return n.port.tasks.wait(ctx) })

	// The store may be closed only if raft has stopped using it.
	if n.store != nil && raftStopped {
		errs.await(ctx, "store", n.store.Close)
	}
	return errors.Join(errs...)
}

// closePeerHTTP closes the HTTP server for other members and the idle connections to them, if that server was started.
// It adds a failure to errs.
func (n *Node) closePeerHTTP(errs *stopErrors) {
	if n.peers == nil {
		return
	}
	if err := n.peers.Close(); !errors.Is(err, http.ErrServerClosed) {
		errs.add("peers", err)
	}
	n.client.CloseIdleConnections()
}

// stopErrors collects the failures of a shutdown, which continues after each of them.
type stopErrors []error

// add records err as a failure of the named part, unless err is nil.
func (e *stopErrors) add(part string, err error) {
	if err != nil {
		*e = append(*e, fmt.Errorf("%s: %w", part, err))
	}
}

// await runs stop, and reports whether it returned before ctx was done. It records an error or a timeout as a failure
// of the named part.
func (e *stopErrors) await(ctx context.Context, part string, stop func() error) (returned bool) {
	done := make(chan error, 1)
	go func() { done <- stop() }()
	select {
	case err := <-done:
		e.add(part, err)
		return true
	case <-ctx.Done():
		e.add(part+": has not stopped", context.Cause(ctx))
		return false
	}
}

// flushPending lets a leader apply its pending commands, for at most finishTimeout. At shutdown, raft never answers
// callers whose entries are still queued for the state machine.
func (n *Node) flushPending(ctx context.Context) {
	if n.raft.State() != raft.Leader {
		return
	}
	done := make(chan error, 1)
	go func() { done <- n.raft.Barrier(finishTimeout).Error() }()
	select {
	case <-done:
	case <-time.After(finishTimeout):
	case <-ctx.Done():
	}
}
