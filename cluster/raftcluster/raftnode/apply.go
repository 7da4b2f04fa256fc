package raftnode

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	mathrand "math/rand/v2"
	"time"

	"github.com/hashicorp/raft"
	"github.com/leaderlast/leaderlast/internal/backoff"
)

// MaxCommand is the maximum size in bytes of a command for [Node.Apply], and of the state machine's reply. Raft works
// best with much smaller commands.
const MaxCommand = 1 << 20

const (
	// enqueueTime is how long raft's main loop may take to accept a command.
	enqueueTime = 2 * time.Second
	// attemptTime bounds one call to a leader, which may be frozen.
	attemptTime = 10 * time.Second
	// leaderPollInterval is how often a pending call checks whether its target is still the leader.
	leaderPollInterval = 100 * time.Millisecond
	// minRetryDelay and maxRetryDelay bound the backoff between attempts. A leader change ends the delay early.
	minRetryDelay = 10 * time.Millisecond
	maxRetryDelay = 250 * time.Millisecond
)

// An FSMError is returned by [Node.Apply] if the application's state machine returned an error for the command. Text is
// the message of that error, which is all that is sent over the network. It is the same on every member.
type FSMError struct{ Text string }

// Error returns the message of the state machine's error.
func (e *FSMError) Error() string { return e.Text }

// Apply replicates command through raft, and returns the reply of the application's state machine, or its error as an
// [*FSMError]. It works on any member. While there is no leader, it retries until ctx is done.
//
// A command is applied at most once, even if the connection is lost on the way. If ctx is
// done first, the error wraps its cause. The command may then have been applied, or be
// applied later.
func (n *Node) Apply(ctx context.Context, command []byte) ([]byte, error) {
	if n.c.FSM == nil {
		return nil, fmt.Errorf("raftnode: apply: Config.FSM is nil: %w", errors.ErrUnsupported)
	}
	if len(command) > MaxCommand {
		return nil, fmt.Errorf("raftnode: apply: a command of %d bytes, more than %d: %w",
			len(command), MaxCommand, fs.ErrInvalid)
	}

	// Every attempt carries the same ID, by which the state machine recognizes a duplicate.
	var id commandID
	rand.Read(id[:])

	// The command can appear in the log only after this index. The state machine remembers only recent IDs, and uses
	// the index to tell whether it remembers enough of them.
	appliedBefore := n.fsm.applied.Load()

	maybeApplied := false // by an attempt whose reply was lost
	for {
		result, unsure, err := n.applyOnce(ctx, wrapApp(id, appliedBefore, command))
		if err != nil {
			return nil, fmt.Errorf("raftnode: apply: %w", err)
		}
		if unsure {
			maybeApplied = true
		}

		isStale := result.status == outcomeStale && len(result.reply) == 8 // such an outcome carries a log index
		if !isStale {
			return result.forCaller()
		}

		// The command was refused as stale: the state machine has forgotten some of the IDs after appliedBefore, so it
		// cannot rule out a duplicate.
		if maybeApplied {
			return nil, fmt.Errorf("raftnode: apply: more than %d other commands came between two attempts: "+
				"it is not known whether this one was applied", rememberCommands)
		}
		// No earlier attempt can have been applied, so this member is merely far behind. The reply holds the log index
		// of the refused attempt. The next attempt comes after that index, so the index is a safe new starting point.
		appliedBefore = binary.BigEndian.Uint64(result.reply)
	}
}

// forCaller converts the final outcome of a command to the results of [Node.Apply].
func (o outcome) forCaller() ([]byte, error) {
	switch o.status {
	case outcomeReply:
		return o.reply, nil
	case outcomeError:
		return nil, &FSMError{string(o.reply)}
	default:
		return nil, fmt.Errorf("raftnode: apply: an answer of a kind that this binary does not know (%d)", o.status)
	}
}

// applyOnce commits entry through the leader, and returns its outcome. unsure reports that an earlier attempt, whose
// reply was lost, may have been applied too.
func (n *Node) applyOnce(ctx context.Context, entry []byte) (o outcome, unsure bool, err error) {
	r, unsure, err := n.callLeader(ctx, kindApply, entry)
	if err != nil {
		return outcome{}, unsure, err
	}
	if r.status == replyFailed || len(r.body) == 0 {
		return outcome{}, unsure, errors.New(string(r.body))
	}
	return outcome{r.body[0], r.body[1:]}, unsure, nil
}

// callLeader sends an idempotent call to the leader, and retries until it gets replyDone or replyFailed, or ctx is
// done. unsure reports that an earlier attempt may have taken effect.
func (n *Node) callLeader(ctx context.Context, kind byte, body []byte) (answer reply, unsure bool, err error) {
	lastErr := errors.New("there is no leader")
	for attempt := 0; ; attempt++ {
		if ctx.Err() != nil {
			return reply{}, unsure, fmt.Errorf("%w; last attempt: %w", context.Cause(ctx), lastErr)
		}
		if n.port.accepting.Err() != nil { // the node is closing
			return reply{}, unsure, fmt.Errorf("node %s: %w", n.c.ID, fs.ErrClosed)
		}

		leaderChanged := n.member.LeaderChanged()
		got, err := n.attempt(ctx, kind, body)
		if err == nil && (got.status == replyDone || got.status == replyFailed) {
			return got, unsure, nil
		}
		if mayHaveTakenEffect(got, err) {
			unsure = true
		}
		lastErr = attemptFailure(got, err)
		n.pauseBeforeRetry(ctx, attempt, leaderChanged)
	}
}

// mayHaveTakenEffect reports whether the leader may have carried out a call whose attempt has failed, with err or else
// with the reply got. Among errors, only a failure to dial proves that the call was not sent.
func mayHaveTakenEffect(got reply, err error) bool {
	if err != nil {
		var notSent *dialError
		return !errors.As(err, &notSent)
	}
	return got.status == replyUnknown
}

// attemptFailure returns why an attempt to call the leader has failed: err, or else the meaning of the reply got.
func attemptFailure(got reply, err error) error {
	switch {
	case err != nil:
		return err
	case got.status == replyUnknown:
		return errors.New(string(got.body))
	default: // replyNotLeader
		return errors.New("there is no leader")
	}
}

// pauseBeforeRetry waits for a delay with jitter that grows with attempt. It returns early if the leader changes, ctx
// is done, or the node closes.
func (n *Node) pauseBeforeRetry(ctx context.Context, attempt int, leaderChanged <-chan struct{}) {
	pause := backoff.Delay(attempt, minRetryDelay, maxRetryDelay)
	select {
	case <-leaderChanged:
	case <-n.after(pause + mathrand.N(pause)):
	case <-ctx.Done():
	case <-n.port.ctx.Done():
	}
}

// attempt makes the call once on the current leader, which may be the local member. It stops waiting if the leader
// changes.
func (n *Node) attempt(ctx context.Context, kind byte, body []byte) (reply, error) {
	_, id := n.raft.LeaderWithID()
	switch id {
	case "":
		return reply{status: replyNotLeader}, nil
	case raft.ServerID(n.c.ID):
		return n.answer(ctx, kind, body), nil
	}

	to, ok := n.server(id)
	if !ok {
		return reply{status: replyNotLeader}, nil
	}
	return n.callWhileLeader(ctx, to, kind, body)
}

// callWhileLeader sends a call to leader, another member, and returns its reply. It cancels the call after a timeout,
// or once that member is no longer the leader.
func (n *Node) callWhileLeader(ctx context.Context, leader raft.Server, kind byte, body []byte) (reply, error) {
	timedOut := fmt.Errorf("no answer from the leader %s within %v", leader.ID, n.attemptTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, n.attemptTimeout, timedOut)
	defer cancel()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	poll := time.NewTicker(leaderPollInterval)
	defer poll.Stop()

	type result struct {
		answer reply
		err    error
	}
	done := make(chan result, 1)
	started := n.port.tasks.run(func() {
		answer, err := n.caller.call(ctx, leader, kind, body)
		done <- result{answer, err}
	})
	if !started {
		// The node is closing. The status replyNotLeader tells the caller that the call has had no effect.
		return reply{status: replyNotLeader}, nil
	}

	// Wait for the call. It always sends to done, also after a timeout or abort, because those end its context.
	for {
		select {
		case got := <-done:
			return got.answer, got.err
		case <-poll.C:
			// A frozen leader never answers, but it is soon replaced. Abort the call when that happens.
			if _, current := n.raft.LeaderWithID(); current != leader.ID {
				abort(fmt.Errorf("%s is no longer the leader", leader.ID))
			}
		}
	}
}

// applyHere commits an application entry through the local raft, which must be the leader.
func (n *Node) applyHere(ctx context.Context, entry []byte) reply {
	if len(entry) < appHeader || entry[0] != tagApp {
		return failed(fmt.Errorf("raftnode: not a command: %w", fs.ErrInvalid))
	}
	f := n.raft.Apply(entry, enqueueTime)
	if r := n.awaitFuture(ctx, f); r.status != replyDone {
		return r
	}
	o, ok := f.Response().(outcome)
	if !ok {
		return failed(fmt.Errorf("raftnode: %v", f.Response()))
	}
	return reply{replyDone, append([]byte{o.status}, o.reply...)}
}

// awaitFuture waits for a raft operation, and converts its result to a reply. The status is replyDone after success,
// replyNotLeader if raft has rejected the operation without effect, and otherwise replyUnknown.
func (n *Node) awaitFuture(ctx context.Context, f raft.Future) reply {
	done := make(chan error, 1)
	go func() { done <- f.Error() }() // Close does not wait for this, since a raft that shuts down may never answer
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-n.port.ctx.Done(): // the node is closing
		err = fs.ErrClosed
	}

	switch {
	case err == nil:
		return reply{status: replyDone}
	case errors.Is(err, raft.ErrNotLeader),
		errors.Is(err, raft.ErrLeadershipTransferInProgress),
		errors.Is(err, raft.ErrEnqueueTimeout):
		return reply{status: replyNotLeader, body: []byte(err.Error())}
	default:
		return reply{replyUnknown, []byte(err.Error())}
	}
}

// Barrier waits until this member has applied everything that the cluster had committed at the time of the call. Call
// it before reading the state machine to avoid stale reads. It works on any member. See [raftcluster.Member.Sync] for a
// rare exception just after a leader change.
func (n *Node) Barrier(ctx context.Context) error { return n.member.Sync(ctx) }
