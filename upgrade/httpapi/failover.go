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

// askNextAfter is for how long a server may say nothing before somebody else is asked.
const askNextAfter = 5 * time.Second

// ask asks the servers in turn, and all of them again after a while, until one
// answers.
//
// One that takes the connection and says nothing may hang, or only be slow. It keeps
// the question, and after some seconds the next one is asked the same. But what changes
// something is left with the first: it may do that an hour later, once it goes on. That
// is sent again only where the connection has ended, since nothing can come of it later;
// each of these calls may be repeated at once.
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

// findLiveServer makes the server that is asked first one that answers, if there is a choice.
func (c *Client) findLiveServer(ctx context.Context) error {
	if len(c.servers) == 1 {
		return nil
	}
	if last := c.lastContact.Load(); last != nil && last.server == c.server() && time.Since(last.at) < askNextAfter {
		return nil
	}
	_, err := c.ask(ctx, request{method: http.MethodGet, path: statusPath, query: statusQuery()})
	if err != nil && (temporary(err) || ctx.Err() != nil) {
		return err
	}
	return nil // any other "no" is an answer
}

// outcomeUnknown is for a change that a server was asked for, and never said a word of.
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

// An failover is one question on its way to an answer.
type failover struct {
	c       *Client
	ctx     context.Context
	q       request
	replies chan outcome
	pending map[string]bool // who has the question, and has not answered
	last    error           // the trouble of this round that tells most
	before  error           // that of the round before
}

// An outcome is what came of the question to one server.
type outcome struct {
	server string
	answer response
	err    error
}

// run returns the first reply that is more than trouble for the moment, or the last
// trouble.
func (a *failover) run() outcome {
	for round := 0; ; round++ {
		turn := a.c.serverOrder()
		for i, server := range turn {
			if a.pending[server] {
				continue
			}
			a.send(server)
			if r, ok := a.await(func() bool { return !a.pending[server] }, a.hedgeDelay()); ok {
				return r
			}
			if a.pending[server] {
				a.skipSlow(server, turn[i+1:])
			}
		}
		if round >= a.c.retries {
			r, ok := a.await(func() bool { return len(a.pending) == 0 }, 0)
			if !ok {
				r.err = a.last
			}
			return r
		}
		if r, ok := a.await(func() bool { return false }, backoff(round)); ok {
			return r
		}
		a.before, a.last = cmp.Or(a.last, a.before), nil
	}
}

func (a *failover) send(server string) {
	a.pending[server] = true
	go func() {
		got, err := a.c.exchange(a.ctx, server, a.q)
		a.replies <- outcome{server, got, err}
	}()
}

// await waits for a reply that settles the question, from whoever has it. ok is false
// where none came until enough is true, or within limit, if that is not 0.
func (a *failover) await(enough func() bool, limit time.Duration) (r outcome, ok bool) {
	var late <-chan time.Time
	if limit > 0 {
		t := time.NewTimer(limit)
		defer t.Stop()
		late = t.C
	}
	for !enough() {
		select {
		case r = <-a.replies:
		case <-late:
			return outcome{}, false
		case <-a.ctx.Done():
			r = outcome{err: fmt.Errorf("httpapi: ask %s: %w", a.c.base(a.c.server()), context.Cause(a.ctx))}
		}
		delete(a.pending, r.server)
		switch earlier := cmp.Or(a.last, a.before); {
		case a.ctx.Err() != nil && r.err != nil && earlier != nil:
			r.err = fmt.Errorf("%w; given up: %w", earlier, r.err)
			return r, true
		case a.ctx.Err() != nil, errors.Is(r.err, errNoAnswer):
			return r, true
		case r.err == nil, !temporary(r.err) && (a.q.changes || !busy(r.err)):
			a.c.markLive(r.server)
			return r, true
		}
		a.c.moveOnFrom(r.server)
		// What a server said of its trouble tells more than silence.
		if a.last == nil || unreachable(a.last) {
			a.last = r.err
		}
	}
	return outcome{}, false
}

// hedgeDelay is how long to wait for a server before the next one is asked too, 0 if that
// is not to be. All get their turn before the time of the caller is up.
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

// skipSlow goes on from a server that says nothing; rest are those of this round.
func (a *failover) skipSlow(server string, rest []string) {
	a.c.moveOnFrom(server)
	if a.c.silent == nil {
		return
	}
	next := ""
	if i := slices.IndexFunc(rest, func(s string) bool { return !a.pending[s] }); i >= 0 {
		next = a.c.base(rest[i])
	}
	a.c.silent(a.c.base(server), next)
}

// A contact is when a server has answered.
type contact struct {
	server string
	at     time.Time
}

func (c *Client) server() string {
	return c.servers[int(c.current.Load())%len(c.servers)]
}

// serverOrder returns the servers in the order in which to ask them.
func (c *Client) serverOrder() []string {
	first := int(c.current.Load()) % len(c.servers)
	return append(slices.Clone(c.servers[first:]), c.servers[:first]...)
}

// markLive notes that server does: it is asked first from now on.
func (c *Client) markLive(server string) {
	if i := slices.Index(c.servers, server); i >= 0 {
		c.current.Store(int64(i))
		c.lastContact.Store(&contact{server, time.Now()})
	}
}

// moveOnFrom goes on to the server after this one, unless somebody did already.
func (c *Client) moveOnFrom(server string) {
	if i := c.current.Load(); c.servers[int(i)%len(c.servers)] == server {
		c.current.CompareAndSwap(i, (i+1)%int64(len(c.servers)))
	}
}

// base is the address of a server as it was given.
func (c *Client) base(server string) string { return strings.TrimSuffix(server, c.prefix) }
