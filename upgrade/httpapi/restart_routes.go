package httpapi

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

const restartPath = "system/upgrade/restart"

// headerFollows carries api.RestartOptions.Follows.
const headerFollows = "Upgrade-Follows"

type restartBody struct {
	Members     []string `json:"members,omitempty"`
	Skip        []string `json:"skip,omitempty"`
	AllowOutage bool     `json:"allow_outage,omitempty"`

	Installed      bool `json:"installed,omitempty"`
	AllowDowngrade bool `json:"allow_downgrade,omitempty"`

	Stagger time.Duration `json:"stagger_ns,omitempty"`
}

// restart serves POST restart, which begins a rolling restart of the members.
func (h *Handler) restart(c *call) (reply, error) {
	var sent restartBody
	if err := h.options(c, &sent); err != nil {
		return reply{}, err
	}

	id, err := h.c.Upgrader.Restart(c.r.Context(), api.RestartOptions{
		By:             c.by,
		Note:           c.note,
		Members:        sent.Members,
		Skip:           sent.Skip,
		AllowOutage:    sent.AllowOutage,
		Installed:      sent.Installed,
		AllowDowngrade: sent.AllowDowngrade,
		Stagger:        sent.Stagger,
		Follows:        c.r.Header.Get(headerFollows),
	})
	if err == nil {
		h.logChange(c, "began a restart", "id", id, "members", sent.Members, "skip", sent.Skip,
			"allow_outage", sent.AllowOutage, "installed", sent.Installed, "allow_downgrade", sent.AllowDowngrade,
			"stagger", sent.Stagger)
	}
	return runReply(id), err
}

// cancelRestart serves DELETE restart, which cancels a rolling restart. The Upgrader does that through an option of
// Unstage, its general method for cancelling.
func (h *Handler) cancelRestart(c *call) (reply, error) {
	id := c.r.URL.Query().Get("id")
	if id == "" {
		return reply{}, badRequest("id is missing; it names the restart to cancel")
	}

	options := api.UnstageOptions{By: c.by, Note: c.note, Restart: id}
	if err := h.c.Upgrader.Unstage(c.r.Context(), options); err != nil {
		return reply{}, err
	}
	h.logChange(c, "cancelled a restart", "id", id)
	return emptyReply(http.StatusNoContent), nil
}

// Restart begins a rolling restart, and returns its ID. It ignores o.By and o.Note. The request is never retried, since
// that could restart the members twice: after a refusal of kind Unavailable, check the status.
func (c *Client) Restart(ctx context.Context, o api.RestartOptions) (string, error) {
	if err := c.findLiveServer(ctx); err != nil {
		return "", err
	}

	body, _ := json.Marshal(restartBody{o.Members, o.Skip, o.AllowOutage, o.Installed, o.AllowDowngrade, o.Stagger})
	q := request{method: "POST", path: restartPath, body: body, changes: true}
	if o.Follows != "" {
		q.header = map[string]string{headerFollows: o.Follows}
	}

	a, err := c.exchange(ctx, c.server(), q)
	if temporary(err) {
		err = outcomeUnknown(err)
	}
	return a.header.Get(headerRun), err
}

// CancelRestart cancels the rolling restart or drain with that ID, unless it has ended. It does not wait for the end.
func (c *Client) CancelRestart(ctx context.Context, id string) error {
	_, err := c.ask(ctx, request{method: "DELETE", path: restartPath, query: url.Values{"id": {id}}, changes: true})
	return err
}
