package main

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/web"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

const (
	// queryTimeout limits the whole query for the list of members.
	queryTimeout = 10 * time.Second
	// hedgeDelay is how long to wait for one server before also asking the next.
	hedgeDelay = time.Second
	// staleViewGrace is how long to wait for a better answer after one from a server without contact to the leader.
	staleViewGrace = 3 * time.Second
)

// isInTouch reports whether the view comes from a member that has contact with the leader, and so is up to date.
func (v clusterView) isInTouch() bool {
	if v.InTouch != nil {
		return *v.InTouch
	}

	// An older version does not report it.
	anyHealthy := slices.ContainsFunc(v.Members, func(m clusterMember) bool { return m.Healthy })
	return v.hasLeader() && anyHealthy
}

func (v clusterView) hasLeader() bool {
	return slices.ContainsFunc(v.Members, func(m clusterMember) bool { return m.Role == "leader" })
}

// A membersReply is one server's response to a request for the members.
type membersReply struct {
	from int // index of the server
	view clusterView
	err  error
}

// queryMembers asks the servers of c for the members, and returns the first view from a server that has contact with
// the leader, or else a stale view. The returned configuration lists the chosen server first.
func queryMembers(ctx context.Context, c httpapi.ClientConfig) (clusterView, httpapi.ClientConfig, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	replies := make(chan membersReply, len(c.Servers))
	asked := 0
	askNext := func() {
		if asked < len(c.Servers) {
			go askServer(ctx, c, asked, replies)
			asked++
		}
	}

	// Ask one server after another. If one is slow, ask the next concurrently.
	hedge := time.NewTicker(hedgeDelay)
	defer hedge.Stop()
	var stale, failed []membersReply
	var graceOver <-chan time.Time // nil until the first stale view
	askNext()

	for len(stale)+len(failed) < len(c.Servers) {
		select {
		case reply := <-replies:
			switch {
			case reply.err != nil:
				failed = append(failed, reply)
			case reply.view.isInTouch():
				for _, other := range stale {
					reply.view.Apart = append(reply.view.Apart, other.view.By)
				}
				return reply.view, startingWith(c, reply.from), nil
			default:
				stale = append(stale, reply)
				if graceOver == nil {
					graceOver = time.After(staleViewGrace)
				}
			}
			askNext()

		case <-hedge.C:
			askNext()

		case <-graceOver:
			best := bestStaleReply(stale)
			return best.view, startingWith(c, best.from), nil
		}
	}

	if len(stale) == 0 {
		slices.SortFunc(failed, byServer)
		return clusterView{}, c, queryError(failed)
	}
	best := bestStaleReply(stale)
	return best.view, startingWith(c, best.from), nil
}

// askServer asks the i-th server of c for the members, and sends its response to replies.
func askServer(ctx context.Context, c httpapi.ClientConfig, i int, replies chan<- membersReply) {
	c.Servers = c.Servers[i : i+1]
	reply := membersReply{from: i}
	reply.err = web.Call(ctx, c, http.MethodGet, membersPath, &reply.view)
	replies <- reply
}

func byServer(a, b membersReply) int { return a.from - b.from }

// bestStaleReply returns the reply of the first server that responded without contact to the leader. In its view, it
// marks all such servers as healthy.
func bestStaleReply(stale []membersReply) membersReply {
	best := slices.MinFunc(stale, byServer)
	for i, member := range best.view.Members {
		responded := slices.ContainsFunc(stale, func(reply membersReply) bool { return reply.view.By == member.ID })
		if responded {
			best.view.Members[i].Healthy = true
		}
	}
	return best
}

// startingWith returns c with its i-th server moved to the front.
func startingWith(c httpapi.ClientConfig, i int) httpapi.ClientConfig {
	c.Servers = slices.Concat(c.Servers[i:i+1], c.Servers[:i], c.Servers[i+1:])
	return c
}

// queryError picks the error to report when all servers failed: the first error response other than 503, or else all
// errors joined.
func queryError(failed []membersReply) error {
	var errs []error
	for _, reply := range failed {
		var statusErr *web.StatusError
		if errors.As(reply.err, &statusErr) && statusErr.Code != http.StatusServiceUnavailable {
			return reply.err
		}
		errs = append(errs, reply.err)
	}
	return errors.Join(errs...)
}
