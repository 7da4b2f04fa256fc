package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// This file answers which rolling restarts and drains a quorum allows.

func (q *quorumRules) restartRisksOutage(restart *tracking.Restart) bool {
	isPending := func(id string) bool { return slices.Contains(restart.Pending, id) }
	return slices.ContainsFunc(q.Indispensable(), isPending)
}

func (*quorumRules) checkInstalledRestart() error { return nil }

// checkDrain refuses to drain a standalone server, unless the operator allows the outage.
func (q *quorumRules) checkDrain(drain *tracking.Restart) error {
	if !q.view().Standalone() || drain.Rules.AllowOutage {
		return nil
	}
	return &api.Refusal{
		Kind:    api.NotReady,
		Reason:  reasons.QuorumAtRisk,
		Member:  situation.DrainedMember(drain),
		Message: "this is a standalone server, so nothing serves its clients while it is stopped",
		Remedy:  "allow the outage (--allow-outage) if your clients can wait",
	}
}

// isDownForDrain is never true, because a membership may take a member's health from the route that the drain fails.
// The member is asked directly instead.
func (*quorumRules) isDownForDrain(string) bool { return false }

// beforeRestartOf counts member as healthy, since the restart may fix it.
func (q *quorumRules) beforeRestartOf(member string) *View {
	view := *q.view()
	view.Reports = nil // they are current only during a run

	view.Members = slices.Clone(view.Members)
	for i := range view.Members {
		if string(view.Members[i].ID) == member {
			view.Members[i].Healthy = true
		}
	}
	return &view
}
