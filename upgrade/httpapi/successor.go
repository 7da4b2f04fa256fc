package httpapi

import (
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/rollout"
)

// A successor is the JSON body that may come with a run which follows another one.
type successor struct {
	Skip        []string `json:"skip"`
	Forget      []string `json:"forget"`
	AllowOutage bool     `json:"allow_outage"`
}

func (h *Handler) retry(c *call) (reply, error) {
	var sent successor
	o, err := h.successor(c, &sent, &sent)
	if err != nil {
		return reply{}, err
	}
	run, err := h.c.Upgrader.Retry(c.r.Context(), o)
	if err != nil {
		return reply{}, err
	}
	h.logChange(c, "retried", "run", run, "skip", o.Skip, "forget", o.Forget, "allow_outage", o.AllowOutage)
	return runReply(run), nil
}

func (h *Handler) rollback(c *call) (reply, error) {
	now, err := asked(c.r.URL.Query(), "now")
	if err != nil {
		return reply{}, err
	}
	restore, err := asked(c.r.URL.Query(), "restore-data")
	if err != nil {
		return reply{}, err
	}
	var sent struct {
		successor
		Now         bool   `json:"now"`
		To          string `json:"to"`
		RestoreData bool   `json:"restore_data"`

		Rollout tracking.Rollout `json:"rollout"`
	}
	q, err := h.successor(c, &sent, &sent.successor)
	if err != nil {
		return reply{}, err
	}
	o := api.RollbackOptions{By: q.By, Note: q.Note, Skip: q.Skip, Forget: q.Forget, AllowOutage: q.AllowOutage, Now: now || sent.Now}
	if o.To, err = either("to", c.r.URL.Query().Get("to"), sent.To); err != nil {
		return reply{}, err
	}
	o.RestoreData, o.Rollout = restore || sent.RestoreData, sent.Rollout
	if o.Now { // that cancels
		if err := h.permit(c.r, endpoint{rights: []Right{RightAbort}}); err != nil {
			return reply{}, err
		}
	}
	run, err := h.c.Upgrader.Rollback(c.r.Context(), o)
	if err != nil {
		return reply{}, err
	}
	h.logChange(c, "rolled back", "run", run, "skip", o.Skip, "forget", o.Forget,
		"allow_outage", o.AllowOutage, "now", o.Now, "restore_data", o.RestoreData, "rollout", rollout.Flags(o.Rollout))
	return runReply(run), nil
}

// successor reads how a run begins that follows another one: from the query, and from
// the body, which is decoded into a struct that has sent in it.
func (h *Handler) successor(c *call, into any, sent *successor) (api.RetryOptions, error) {
	q := c.r.URL.Query()
	o := api.RetryOptions{By: c.by, Note: c.note, Skip: q["skip"], Forget: q["forget"]}
	var err error
	if o.AllowOutage, err = asked(q, "allow-outage"); err != nil {
		return o, err
	}
	if err := h.options(c, into); err != nil {
		return o, err
	}
	o.Skip, o.Forget = append(o.Skip, sent.Skip...), append(o.Forget, sent.Forget...)
	o.AllowOutage = o.AllowOutage || sent.AllowOutage
	return o, nil
}
