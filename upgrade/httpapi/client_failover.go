package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// askNextAfter is how long the client waits for a server before it also asks the next one.
const askNextAfter = 5 * time.Second

// ask sends q to each server in turn until one responds, and retries the whole list with back-off.
//
// A server that accepts the connection but does not respond may hang or just be slow. A read-only request stays open
// there, and after a few seconds is also sent to the next server. A request that changes state is not duplicated,
// because the first server might still execute it an hour later. It is resent only after its connection has ended, when
// it can no longer have a delayed effect; all such requests are safe to repeat immediately.
func (c *Client) ask(ctx context.Context, q request) (response, error) {
	if q.changes {
		if err := c.findLiveServer(ctx); err != nil {
			return response{}, err
		}
	}
	ctx, done := context.WithCancel(ctx)
	defer done()
	a := failover{c: c, ctx: ctx, q: q, replies: make(chan outcome, len(c.servers)), pending: map[string]bool{}}
	r := a.run()
	if errors.Is(r.err, errNoAnswer) && q.changes {
		return response{}, outcomeUnknown(r.err)
	}
	return r.answer, r.err
}

// findLiveServer makes sure that the preferred server responds, by requesting the status with failover. It does nothing
// if there is only one server, or if the preferred one responded recently. Uploads and state-changing requests call it
// first, because they wait for a single server and must not pick one that hangs.
func (c *Client) findLiveServer(ctx context.Context) error {
	if len(c.servers) == 1 {
		return nil
	}
	if last := c.recentContact(); last != nil && last.server == c.server() {
		return nil
	}
	_, err := c.ask(ctx, request{method: http.MethodGet, path: statusPath, query: statusQuery()})
	if err != nil && (temporary(err) || ctx.Err() != nil) {
		return err
	}
	return nil // a permanent refusal still shows that the server responds
}

// outcomeUnknown amends the error of an unanswered state-changing request with the advice that it may have succeeded.
func outcomeUnknown(err error) error {
	var refusal *api.Refusal
	if !errors.As(err, &refusal) {
		return err
	}
	amended := *refusal
	amended.Remedy = "The request may have succeeded, or may still succeed: " +
		"check the status before you ask again."
	return &amended
}

// A failover holds the state of one request while it is tried on several servers.
type failover struct {
	c          *Client
	ctx        context.Context
	q          request
	replies    chan outcome
	pending    map[string]bool // servers that have the request and have not responded
	roundErr   error           // the most informative error of this round
	earlierErr error           // the same for the latest earlier round that had an error
}

// An outcome is the response or error from one server.
type outcome struct {
	server string
	answer response
	err    error
}

// run tries the servers in rounds, and returns the first response or permanent error. If the retries run out, it
// returns the last temporary error.
func (a *failover) run() outcome {
	for round := 0; ; round++ {
		if result, final := a.askEachServer(); final {
			return result
		}

		if round >= a.c.retries {
			return a.awaitPending()
		}

		// Back off before the next round, but accept a late response meanwhile.
		never := func() bool { return false }
		if result, final := a.await(never, retryDelay(round)); final {
			return result
		}

		// Keep this round's error as a fallback, and begin the next round without one.
		a.earlierErr = cmp.Or(a.roundErr, a.earlierErr)
		a.roundErr = nil
	}
}

// askEachServer asks one server after the other. A request to a slow server stays pending while the next is asked. If
// the outcome of any request ends the failover, askEachServer returns that outcome with final set.
func (a *failover) askEachServer() (_ outcome, final bool) {
	order := a.c.serverOrder()
	for i, server := range order {
		if a.pending[server] {
			continue // it has not answered since an earlier round
		}
		a.send(server)

		answered := func() bool { return !a.pending[server] }
		if result, final := a.await(answered, a.hedgeDelay()); final {
			return result, true
		}
		if a.pending[server] {
			a.skipSlow(server, order[i+1:])
		}
	}
	return outcome{}, false
}

// awaitPending returns the outcome of the failover after its last round, when only pending requests can still succeed.
func (a *failover) awaitPending() outcome {
	allAnswered := func() bool { return len(a.pending) == 0 }
	const noLimit = 0
	result, final := a.await(allAnswered, noLimit)
	if !final { // every server has failed with a temporary error
		result.err = a.roundErr
	}
	return result
}

// send sends the request to server in the background. The outcome arrives on a.replies.
func (a *failover) send(server string) {
	a.pending[server] = true
	go func() {
		got, err := a.c.exchange(a.ctx, server, a.q)
		a.replies <- outcome{server, got, err}
	}()
}

// await collects the responses of the pending servers. If one ends the failover, await returns it with final set.
// It stops without an outcome when enough reports true, or when limit has passed. A limit of 0 means no limit.
func (a *failover) await(enough func() bool, limit time.Duration) (_ outcome, final bool) {
	var timeout <-chan time.Time
	if limit > 0 {
		timer := time.NewTimer(limit)
		defer timer.Stop()
		timeout = timer.C
	}

	for !enough() {
		var result outcome
		select {
		case result = <-a.replies:
		case <-timeout:
			return outcome{}, false
		case <-a.ctx.Done():
			// The caller has given up. This result has no server, and always ends the failover.
			result.err = fmt.Errorf("httpapi: ask %s: %w", a.c.base(a.c.server()), context.Cause(a.ctx))
		}
		delete(a.pending, result.server)

		// settle records a temporary error, and reports any other result as final.
		if settled, final := a.settle(result); final {
			return settled, true
		}
	}
	return outcome{}, false
}

// settle decides whether result ends the failover, and if so returns the outcome for the caller. Otherwise it records
// the temporary error of result.
func (a *failover) settle(result outcome) (_ outcome, final bool) {
	// If the caller has given up, an earlier error explains what it was waiting for.
	if a.ctx.Err() != nil {
		earlier := cmp.Or(a.roundErr, a.earlierErr)
		if result.err != nil && earlier != nil {
			result.err = fmt.Errorf("%w; given up: %w", earlier, result.err)
		}
		return result, true
	}
	if errors.Is(result.err, errNoAnswer) {
		return result, true // a request that has timed out is not repeated
	}
	if a.isFinalResponse(result) {
		a.c.markLive(result.server)
		return result, true
	}

	// The error is temporary, so the client turns to another server.
	a.c.moveOnFrom(result.server)

	// The round records its first error. A recorded connection failure says little, so any later error replaces it.
	if a.roundErr == nil || unreachable(a.roundErr) {
		a.roundErr = result.err
	}
	return outcome{}, false
}

// isFinalResponse reports whether result is a success, or an error for which the request is not repeated.
func (a *failover) isFinalResponse(result outcome) bool {
	if result.err == nil {
		return true
	}

	busyRead := busy(result.err) && !a.q.changes
	if !temporary(result.err) && !busyRead {
		return true
	}

	_, stale := result.answer.staleStatus()
	return stale && a.q.acceptsStale
}

// hedgeDelay returns how long to wait for a server before also asking the next, or 0 if the request must not be
// duplicated. The delay is short enough to try every server before the caller's deadline.
func (a *failover) hedgeDelay() time.Duration {
	if a.q.changes {
		return 0
	}
	end, ok := a.ctx.Deadline()
	if !ok {
		return askNextAfter
	}
	return max(min(askNextAfter, time.Until(end)/time.Duration(len(a.c.servers)+1)), time.Millisecond)
}

// skipSlow makes later requests start with another server than this one, which has not responded in time. It notifies
// the ClientConfig.Silent callback, naming the next server to be asked from rest, the remaining servers of this round.
func (a *failover) skipSlow(server string, rest []string) {
	a.c.moveOnFrom(server)
	if a.c.silent == nil {
		return
	}
	// Shortly before the caller's deadline, a server gets so little time that even one that keeps responding misses it.
	if a.hedgeDelay() < askNextAfter && a.c.recentContact() != nil {
		return
	}
	next := ""
	if i := slices.IndexFunc(rest, func(s string) bool { return !a.pending[s] }); i >= 0 {
		next = a.c.base(rest[i])
	}
	a.c.silent(a.c.base(server), next)
}

// A contact records when a server last responded.
type contact struct {
	server string
	at     time.Time
}

// recentContact returns the last response if it came within askNextAfter, and otherwise nil.
func (c *Client) recentContact() *contact {
	if last := c.lastContact.Load(); last != nil && time.Since(last.at) < askNextAfter {
		return last
	}
	return nil
}

// server returns the API URL of the preferred server, which is asked first.
func (c *Client) server() string {
	return c.servers[int(c.current.Load())%len(c.servers)]
}

// serverOrder returns the servers in the order in which to ask them.
func (c *Client) serverOrder() []string {
	first := int(c.current.Load()) % len(c.servers)
	return append(slices.Clone(c.servers[first:]), c.servers[:first]...)
}

// markLive records that server has responded, and makes it the preferred server.
func (c *Client) markLive(server string) {
	if i := slices.Index(c.servers, server); i >= 0 {
		c.current.Store(int64(i))
		c.lastContact.Store(&contact{server, time.Now()})
	}
}

// moveOnFrom makes the server after the given one the preferred server, unless another request has already moved on.
func (c *Client) moveOnFrom(server string) {
	if i := c.current.Load(); c.servers[int(i)%len(c.servers)] == server {
		c.current.CompareAndSwap(i, (i+1)%int64(len(c.servers)))
	}
}

// base returns a server's URL as it was configured, without the API prefix.
func (c *Client) base(server string) string { return strings.TrimSuffix(server, c.prefix) }
