package httpapi

import (
	"context"
	"net/http"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A Historian is an [Upgrader] that also reports the results of past upgrades and rollbacks. *upgrade.Orchestrator
// implements it. It is a separate interface so that existing Upgrader implementations keep compiling.
type Historian interface {
	// History returns the results of recent upgrades and rollbacks, newest first.
	History(ctx context.Context) ([]tracking.Ending, error)
}

// history responds with the results of past upgrades and rollbacks, redacted for read-only callers.
func (h *Handler) history(c *call) (reply, error) {
	past, ok := h.c.Upgrader.(Historian)
	if !ok {
		return reply{}, &api.Refusal{Kind: api.Unsupported, Reason: ReasonNoHistory,
			Message: "this server keeps no history of its upgrades",
			Remedy:  "Give the Upgrader of its httpapi.Config the method History."}
	}

	return h.read(c, func(ctx context.Context, group *readers) (reply, string, error) {
		// Concurrent callers of one group share one read, and so one redaction.
		runs, err := group.history.do(ctx, func(ctx context.Context) ([]tracking.Ending, error) {
			endings, err := past.History(ctx)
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

// ReasonNoHistory is the reason code for a history request to a server whose [Upgrader] does not implement [Historian].
const ReasonNoHistory = reasons.NoHistory

// History returns the results of recent upgrades and rollbacks, newest first. Servers with older library versions
// refuse it with the kind NotFound.
func (c *Client) History(ctx context.Context) ([]tracking.Ending, error) {
	a, err := c.ask(ctx, request{method: http.MethodGet, path: "system/upgrade/history"})
	if err != nil {
		return nil, err
	}
	var runs []tracking.Ending
	err = a.decode(&runs)
	return runs, err
}
