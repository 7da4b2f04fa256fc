package httpapi

import (
	"context"
	"net/http"

	"github.com/leaderlast/leaderlast/tracking"
)

// history responds with the results of past upgrades and rollbacks, redacted for read-only callers.
func (h *Handler) history(c *call) (reply, error) {
	return h.read(c, func(ctx context.Context, group *readers) (reply, string, error) {
		// Concurrent callers of one group share one read, and so one redaction.
		runs, err := group.history.do(ctx, func(ctx context.Context) ([]tracking.Ending, error) {
			endings, err := h.c.Upgrader.History(ctx)
			endings = append([]tracking.Ending{}, endings...) // an empty history is [] in JSON, not null
			if !group.mayRun {
				endings = edited(endings, redactEnding)
			}
			return endings, err
		})
		if err != nil {
			return reply{}, "", err
		}
		return withETag(runs)
	})
}

// History returns the results of recent upgrades and rollbacks, newest first.
func (c *Client) History(ctx context.Context) ([]tracking.Ending, error) {
	a, err := c.ask(ctx, request{method: http.MethodGet, path: "system/upgrade/history"})
	if err != nil {
		return nil, err
	}
	var runs []tracking.Ending
	err = a.decode(&runs)
	return runs, err
}
