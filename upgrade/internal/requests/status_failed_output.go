package requests

import (
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// maxOutputs is the number of failed members whose output a Status includes.
const maxOutputs = 3

// addOutputs sets Output, the last lines from a failed binary, for up to maxOutputs failed members, beginning with the
// one that failed the run. members must be in the order of v.Members.
func (h *Handler) addOutputs(ctx context.Context, v *decide.View, members []api.StatusMember,
	peerReports map[string]peerapi.Report) {
	failed := failedMembersInOrder(v, members)
	if len(failed) == 0 || v.Run.Status == tracking.None {
		return
	}
	failed = failed[:min(len(failed), maxOutputs)]

	// The output of this member is in memory, and the others have to be asked for theirs.
	outputs := h.Peers.Outputs(ctx, *v, failed, peerReports)
	selfFailed := slices.ContainsFunc(failed, func(m cluster.Member) bool { return string(m.ID) == h.Self })
	ownRun, ownLines := h.Output.Get()
	if selfFailed && ownRun == v.Run.ID {
		outputs[h.Self] = ownLines
	}

	for i := range members {
		members[i].Output = slices.Clone(outputs[members[i].ID])
	}
}

// failedMembersInOrder returns the members that have failed, beginning with the one that failed the run. statuses must
// be in the order of v.Members.
func failedMembersInOrder(v *decide.View, statuses []api.StatusMember) []cluster.Member {
	var failed []cluster.Member
	for i, status := range statuses {
		if status.ID == v.Run.FailedMember {
			failed = slices.Insert(failed, 0, v.Members[i])
		} else if status.State == string(tracking.TurnFailed) {
			failed = append(failed, v.Members[i])
		}
	}
	return failed
}
