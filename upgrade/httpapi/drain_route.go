package httpapi

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

const drainPath = "system/upgrade/drain"

type drainBody struct {
	Member      string   `json:"member,omitempty"`
	Skip        []string `json:"skip,omitempty"`
	AllowOutage bool     `json:"allow_outage,omitempty"`
	Follows     string   `json:"follows,omitempty"`
	Withdraw    bool     `json:"withdraw,omitempty"`
}

// drain serves POST drain. It responds with 204 once the member may be stopped, and with 429 while the caller has to ask
// again.
func (h *Handler) drain(c *call) (reply, error) {
	var b drainBody
	if err := h.options(c, &b); err != nil {
		return reply{}, err
	}
	if b.Member == "" {
		return reply{}, refuseUnnamedDrain()
	}

	err := h.c.Upgrader.Drain(c.r.Context(), api.DrainOptions{
		By: c.by, Note: c.note, Member: b.Member, Skip: b.Skip, AllowOutage: b.AllowOutage,
		Follows: b.Follows, Withdraw: b.Withdraw,
	})
	if err != nil {
		return reply{}, err
	}

	if b.Withdraw {
		h.logChange(c, "withdrew a drain", "member", b.Member)
	} else {
		h.logChange(c, "drained a member", "member", b.Member, "skip", b.Skip, "allow_outage", b.AllowOutage)
	}
	return emptyReply(http.StatusNoContent), nil
}

// refuseUnnamedDrain returns the refusal of a drain without a member. No member can be the default: behind a load
// balancer, every machine that asks would get the permission of the one that answers.
func refuseUnnamedDrain() *api.Refusal {
	return &api.Refusal{Kind: api.Invalid, Reason: ReasonBadRequest, Message: "the drain names no member",
		Remedy: "Set member to the ID of the member that will be stopped; the status lists the IDs."}
}

// Drain asks once for permission to stop a member, and returns nil if it is given. Repeat the call after a refusal with
// the reason DrainPending, or of kind Unavailable. It ignores o.By and o.Note.
//
// o.Member is required, because the server that responds may be another machine.
func (c *Client) Drain(ctx context.Context, o api.DrainOptions) error {
	if o.Member == "" { // not every version of the server refuses this itself
		return refuseUnnamedDrain()
	}
	if err := c.findLiveServer(ctx); err != nil {
		return err
	}

	body, _ := json.Marshal(drainBody{o.Member, o.Skip, o.AllowOutage, o.Follows, o.Withdraw})
	_, err := c.exchange(ctx, c.server(), request{method: "POST", path: drainPath, body: body, changes: true})
	return err
}
