package requests

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Healthy returns nil if this member should receive clients.
func (h *Handler) Healthy(ctx context.Context) error {
	if err := h.Life.ShuttingDown(); err != nil {
		return err
	}
	if h.Rolling.Drained() {
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.Drained, Member: h.Self,
			Message: h.Self + " is drained", Remedy: "restart it, or return it to service with cancel"}
	}

	if h.Fleet != nil {
		if err := h.Fleet.InService(); err != nil {
			return err
		}
	}
	if err := h.Health.Ready(ctx); err != nil {
		return err
	}

	// Fleet members have no replica that could be behind.
	if h.Fleet != nil {
		return nil
	}
	if !h.Health.CaughtUp(ctx, health.MaxAge) {
		return h.CatchingUp()
	}
	if h.Progress.StaysBehind() {
		return &api.Refusal{Kind: api.Unavailable, Reason: reasons.CatchingUp, Member: h.Self,
			Message: h.Self + " " + doesNotFollowLog, Remedy: h.remedyForLag()}
	}
	return nil
}

// CatchingUp returns the refusal of a member that has not reached the state of a leader since its start.
func (h *Handler) CatchingUp() *api.Refusal {
	return &api.Refusal{Kind: api.Unavailable, Reason: reasons.CatchingUp, Member: h.Self,
		Message: h.Self + " has not caught up with a leader since its start",
		Remedy:  "wait for its replay; if there is no leader, start the other members"}
}

// doesNotFollowLog continues a sentence about a member for which isBehind holds.
const doesNotFollowLog = "does not store or apply the entries that the cluster has committed"

// remedyForLag returns what to do if this member does not follow the log.
func (h *Handler) remedyForLag() string {
	return "check the log, the disk and the network of " + h.Self
}

// isBehind reports whether this member fails to follow the log of another. During a run, its report has that instead.
func (h *Handler) isBehind(ctx context.Context, v *decide.View) bool {
	follows := v.Rules().Replicates() && !v.Leads()
	return follows && !decide.UnderWay(&v.Run) && h.Progress.Behind(ctx)
}
