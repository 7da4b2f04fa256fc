package httpapi

import (
	"net/http"

	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// retry serves POST retry, which continues a failed upgrade or rollback, and responds with the ID of the new run.
func (h *Handler) retry(c *call) (reply, error) {
	o, err := h.runOptions(c, rollout.Retry)
	if err != nil {
		return reply{}, err
	}
	run, err := h.c.Upgrader.Retry(c.r.Context(), o.ForRetry())
	if err != nil {
		return reply{}, err
	}
	h.logChange(c, "retried", "run", run, "skip", o.Skip, "forget", o.Forget, "allow_outage", o.AllowOutage)
	return runReply(run), nil
}

// rollbackOptions returns the options of a rollback, or a refusal if the caller lacks a right that they need.
func (h *Handler) rollbackOptions(c *call) (rollout.Options, error) {
	o, err := h.runOptions(c, rollout.Rollback)
	if err == nil && o.Now { // this also cancels the upgrade in progress
		err = h.permit(c.r, endpoint{rights: []Right{RightAbort}})
	}
	return o, err
}

// planRollback serves POST rollback/plan, which responds with what POST rollback would do, or with its refusal.
func (h *Handler) planRollback(c *call) (reply, error) {
	o, err := h.rollbackOptions(c)
	if err != nil {
		return reply{}, err
	}
	plan, err := h.c.Upgrader.PlanRollback(c.r.Context(), o.ForRollback(o.To))
	if err != nil {
		return reply{}, err
	}
	return jsonReply(http.StatusOK, plan), nil
}

// rollback serves POST rollback, and responds with the ID of the run.
func (h *Handler) rollback(c *call) (reply, error) {
	o, err := h.rollbackOptions(c)
	if err != nil {
		return reply{}, err
	}
	run, err := h.c.Upgrader.Rollback(c.r.Context(), o.ForRollback(o.To))
	if err != nil {
		return reply{}, err
	}
	h.logChange(c, "rolled back", "run", run, "skip", o.Skip, "forget", o.Forget,
		"allow_outage", o.AllowOutage, "now", o.Now, "restore_data", o.RestoreData, "rollout", rollout.Flags(o.Rollout))
	return runReply(run), nil
}
