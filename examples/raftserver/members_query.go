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
	leads := slices.ContainsFunc(v.Members, func(m clusterMember) bool { return m.Role == "leader" })
	return leads && slices.ContainsFunc(v.Members, func(m clusterMember) bool { return m.Healthy })
}

// A membersReply is one server's response to a request for the members.
type membersReply struct {
	from int // index of the server
	view clusterView
	err  error
}

// queryMembers asks the servers of c for the members, and returns the first view from a server that has contact with
// the leader. If a server is slow, the next one is asked concurrently. If none has contact, it returns the view of the
// first server in c that responded, with all responders marked healthy. The returned configuration lists the chosen
// server first.
func queryMembers(ctx context.Context, c httpapi.ClientConfig) (clusterView, httpapi.ClientConfig, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	answers := make(chan membersReply, len(c.Servers))
	asked := 0
	ask := func() {
		if asked == len(c.Servers) {
			return
		}
		a := membersReply{from: asked}
		one := c
		one.Servers = c.Servers[asked : asked+1]
		asked++
		go func() {
			a.err = web.Call(ctx, one, http.MethodGet, membersPath, &a.view)
			answers <- a
		}()
	}
	var known, failed []membersReply
	var enough <-chan time.Time
	next := time.NewTicker(hedgeDelay)
	defer next.Stop()
	ask()
	for done := false; !done && len(known)+len(failed) < len(c.Servers); {
		select {
		case a := <-answers:
			switch {
			case a.err != nil:
				failed = append(failed, a)
			case a.view.isInTouch():
				for _, other := range known {
					a.view.Apart = append(a.view.Apart, other.view.By)
				}
				return a.view, startingWith(c, a.from), nil
			default:
				known = append(known, a)
			}
			if len(known) == 1 && enough == nil {
				enough = time.After(staleViewGrace)
			}
			ask()
		case <-next.C:
			ask()
		case <-enough:
			done = true
		}
	}
	byServer := func(a, b membersReply) int { return a.from - b.from }
	slices.SortFunc(known, byServer)
	slices.SortFunc(failed, byServer)
	if len(known) == 0 {
		return clusterView{}, c, queryError(failed)
	}
	best := known[0]
	for i, m := range best.view.Members {
		best.view.Members[i].Healthy = m.Healthy || slices.ContainsFunc(known, func(a membersReply) bool { return a.view.By == m.ID })
	}
	return best.view, startingWith(c, best.from), nil
}

// startingWith returns c with its i-th server moved to the front.
func startingWith(c httpapi.ClientConfig, i int) httpapi.ClientConfig {
	c.Servers = append([]string{c.Servers[i]}, slices.Delete(slices.Clone(c.Servers), i, i+1)...)
	return c
}

// queryError picks the error to report when all servers failed: the first error response other than 503, or else all
// errors joined.
func queryError(failed []membersReply) error {
	var errs []error
	for _, a := range failed {
		var statusErr *web.StatusError
		if errors.As(a.err, &statusErr) && statusErr.Code != http.StatusServiceUnavailable {
			return a.err
		}
		errs = append(errs, a.err)
	}
	return errors.Join(errs...)
}
