package raftnode

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"time"
)

// answerCalls serves another member's calls on c, one at a time, until c is closed. If the caller disconnects, its
// current call is cancelled.
func (n *Node) answerCalls(c *conn) {
	defer c.Close()
	input := &callInput{reader: bufio.NewReader(c), peeked: make(chan error, 1)}

	// The caller closes a connection after idleTime without a call. This side waits longer, to let the caller go first.
	c.SetReadDeadline(time.Now().Add(2 * idleTime))
	// A background peek reports the first byte of each call on input.peeked. The first peek has no call to cancel.
	if !n.startPeek(input, func() {}) {
		return // the node is closing
	}
	for {
		if err := <-input.peeked; err != nil { // waits for the first byte of the next call
			return
		}
		kind, body, ok := n.readAuthorisedCall(c, input.reader)
		if !ok {
			return
		}
		answer, ok := n.answerWhileConnected(input, kind, body) // also starts the peek for the next call
		if !ok {
			return
		}
		if err := n.writeAnswer(c, answer); err != nil {
			return
		}
		c.SetReadDeadline(time.Now().Add(2 * idleTime))
	}
}

// A callInput is the incoming side of a connection on which another member sends calls.
type callInput struct {
	reader *bufio.Reader
	peeked chan error // gets nil when the next call begins, or an error when the caller disconnects
}

// startPeek starts a goroutine that waits for the next byte or a disconnect, and then sends the result to input.peeked.
// Until then, nothing else may use input.reader. startPeek returns false if the node is closing.
func (n *Node) startPeek(input *callInput, onDisconnect func()) bool {
	return n.port.tasks.run(func() {
		_, err := input.reader.Peek(1)
		if err != nil {
			onDisconnect()
		}
		input.peeked <- err
	})
}

// answerWhileConnected serves one call. Meanwhile it peeks for the next call, so that a disconnect cancels this one. It
// returns false if the node is closing.
func (n *Node) answerWhileConnected(input *callInput, kind byte, body []byte) (reply, bool) {
	ctx, cancel := context.WithCancel(n.port.ctx)
	defer cancel()
	if !n.startPeek(input, cancel) {
		return reply{}, false
	}
	return n.answer(ctx, kind, body), true
}

// readAuthorisedCall reads one call from reader, the buffered input of c. If the call is incomplete or the caller is no
// longer a member, it logs that and returns false.
func (n *Node) readAuthorisedCall(c *conn, reader *bufio.Reader) (kind byte, body []byte, ok bool) {
	c.SetReadDeadline(time.Now().Add(frameTime))
	kind, body, err := readFrame(reader)
	if err != nil {
		n.log.Warn("call was interrupted", "member", c.id, "error", err)
		return 0, nil, false
	}
	c.SetReadDeadline(time.Time{})

	// A member may have been removed since it connected.
	if err := n.authorise(c.id); err != nil {
		n.port.logRefusal(c, err)
		return 0, nil, false
	}
	return kind, body, true
}

// writeAnswer sends answer on c, or a failure in its place if it is too large for a frame.
func (n *Node) writeAnswer(c *conn, answer reply) error {
	if len(answer.body) > maxFrame {
		answer = failed(fmt.Errorf("raftnode: the reply of %s: %d bytes: %w", n.c.ID, len(answer.body), errFrame))
	}
	c.SetWriteDeadline(time.Now().Add(frameTime))
	return writeFrame(c, answer.status, answer.body)
}

// answer serves one call on the local member: a request for its raftcluster.Member, an application command to commit,
// or a membership change. It never forwards the call.
func (n *Node) answer(ctx context.Context, kind byte, body []byte) reply {
	switch kind {
	case kindAsk:
		answer, err := n.member.Answer(ctx, body)
		if err != nil {
			return failed(err)
		}
		return reply{replyDone, answer}
	case kindApply:
		return n.applyHere(ctx, body)
	case kindMembers:
		var change memberChange
		if err := json.Unmarshal(body, &change); err != nil {
			return failed(fmt.Errorf("raftnode: change of members: %w", err))
		}
		return n.changeHere(ctx, change)
	default:
		return failed(fmt.Errorf("raftnode: %s does not know call %d: it runs an older binary", n.c.ID, kind))
	}
}
