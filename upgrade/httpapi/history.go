package httpapi

import (
	"context"
	"net/http"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A Historian is an Upgrader that also knows how the last runs have ended, the latest
// first. *upgrade.Orchestrator is one. It is a separate interface because some hosts have
// written their Upgrader before it existed.
type Historian interface {
	History(ctx context.Context) ([]tracking.Ending, error)
}

func (h *Handler) history(c *call) (reply, error) {
	past, ok := h.c.Upgrader.(Historian)
	if !ok {
		return reply{}, &api.Refusal{Kind: api.Unsupported, Reason: ReasonNoHistory, Message: "this server keeps no history of its upgrades",
			Remedy: "Give the Upgrader of its httpapi.Config the method History."}
	}
	return h.read(c, func(ctx context.Context, g *readers) (reply, string, error) {
		runs, err := g.history.do(ctx, func(ctx context.Context) ([]tracking.Ending, error) {
			runs, err := past.History(ctx)
			runs = append([]tracking.Ending{}, runs...)
			if !g.mayRun {
				runs = edited(runs, redactEnding)
			}
			return runs, err
		})
		if err != nil {
			return reply{}, "", err
		}
		return withETag(runs)
	})
}

// ReasonNoHistory says that the server keeps no history: its Upgrader is no Historian.
const ReasonNoHistory = reasons.NoHistory

// History asks how the last runs have ended, the latest first. A server with an earlier
// version refuses it with the kind NotFound.
func (c *Client) History(ctx context.Context) ([]tracking.Ending, error) {
	a, err := c.ask(ctx, request{method: http.MethodGet, path: "system/upgrade/history"})
	if err != nil {
		return nil, err
	}
	var runs []tracking.Ending
	err = a.decode(&runs)
	return runs, err
}
