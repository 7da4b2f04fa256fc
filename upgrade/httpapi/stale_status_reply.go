package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A member that cannot reach the record responds to a request for the status with 503. The body has the keys of an
// Error and those of the stale status. Clients that do not expect a stale status therefore see an ordinary outage, and
// never take it for the result of a run.

// A staleError is the error of an Upgrader, with the stale status that accompanied it.
type staleError struct {
	error
	response statusResponse
}

func (e *staleError) Unwrap() error { return e.error }

// staleReply returns the response for e to the caller of r.
func (h *Handler) staleReply(r *http.Request, e *staleError) reply {
	body := struct {
		Error
		statusResponse
	}{encodeError("system", "upgrade", h.errorFor(r, e.error)), e.response}
	return jsonReply(body.Code, body)
}

// positionTime limits the wait for the position from which a long poll of the status begins.
const positionTime = time.Second

// pollPosition returns the position from which the long poll c waits for a change.
//
// A store without a quorum may fail or block here, and only the status can explain that. For the status, the position
// is then empty, so that the first wait only fetches it, and the status is read again.
func (h *Handler) pollPosition(ctx context.Context, c *call) (tracking.Revision, error) {
	if !c.statusView {
		return h.c.Upgrader.Wait(ctx, "")
	}

	ctx, cancel := context.WithTimeout(ctx, positionTime)
	defer cancel()
	position, err := h.c.Upgrader.Wait(ctx, "")
	if err != nil {
		return "", nil
	}
	return position, nil
}

// staleStatus returns the stale status in an error response, and whether there is one.
func (a response) staleStatus() (api.Status, bool) {
	var s api.Status
	if a.status != http.StatusServiceUnavailable || json.Unmarshal(a.body, &s) != nil {
		return api.Status{}, false
	}
	return s, s.Stale
}

// secondOpinionTime is how long the other servers have for a current status, after one has sent a stale one. A server
// needs two seconds if one of the members hangs.
const secondOpinionTime = 2200 * time.Millisecond

// askStatus requests the status with failover. If a server responds with a stale status, askStatus tries each other
// server once for a current one.
func (c *Client) askStatus(ctx context.Context) (response, error) {
	q := request{method: http.MethodGet, path: statusPath, query: statusQuery(), acceptsStale: true}
	first, firstErr := c.ask(ctx, q)
	if _, stale := first.staleStatus(); !stale {
		return first, firstErr
	}

	// The server has already waited for the cluster, so it is not asked again. But it may be the only one that is cut
	// off, so ask the others concurrently.
	ctx, cancel := context.WithTimeout(ctx, secondOpinionTime)
	defer cancel()
	others := c.serverOrder()[1:] // the preferred server is the one that has responded
	replies := make(chan outcome, len(others))
	for _, server := range others {
		go func() {
			answer, err := c.exchange(ctx, server, q)
			replies <- outcome{server, answer, err}
		}()
	}

	for range others {
		if r := <-replies; r.err == nil {
			c.markLive(r.server)
			return r.answer, nil
		}
	}
	return first, firstErr // no server has a current status, so the stale one stands
}

// asStale returns the staleError in err, or nil if there is none.
func asStale(err error) (stale *staleError) {
	errors.As(err, &stale)
	return stale
}
