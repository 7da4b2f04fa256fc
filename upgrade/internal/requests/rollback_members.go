package requests

import (
	"context"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// chooseRollbackMembers finds out which members can take part in a rollback, and returns v and request adjusted to
// that. It returns an error if the rollback cannot start with those members.
func (l *launcher) chooseRollbackMembers(ctx context.Context, v decide.View,
	request decide.Launch) (decide.View, decide.Launch, error) {
	// Find the members that respond, although the membership still reports them as unhealthy.
	unseen := l.h.ProbeUnhealthy(ctx, &v, peer.IsNotReady)
	if len(unseen) > 0 {
		// Those that have only stopped applying the log count as healthy, since the rollback may fix them.
		l.h.Progress.CountStalled(ctx, &v, unseen)
	}

	request.Forget = v.WithOlderLibraries(request.Forget)

	// Leave out the member whose absence a drain has reserved.
	v, request, blockedByDrain := v.LeaveOutHolder(request)
	if blockedByDrain != nil {
		return v, request, l.refuseForDrain(ctx, request.By, blockedByDrain)
	}

	if err := v.Startable(request); err != nil {
		return v, request, l.retryIfUnseen(ctx, &v, unseen, err)
	}
	return v, request, nil
}

// refuseForDrain returns refusal for a rollback that cannot do without a drained member. It first holds back the next
// drain, so that the operator can repeat the request before that begins.
func (l *launcher) refuseForDrain(ctx context.Context, operator string, refusal error) error {
	if l.dry != nil {
		return refusal
	}
	if err := l.h.Rolling.MakeWay(ctx, operator); err != nil {
		return err
	}
	return refusal
}

// withoutHealthy returns a copy of ids without the members that are healthy in v.
func withoutHealthy(v *decide.View, ids []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), v.Healthy)
}

// checkRollback asks every reachable member whether it can perform the rollback r, before r is written to the record.
// It returns this member's result, and a refusal if a member that is not excluded cannot.
func (h *Handler) checkRollback(ctx context.Context, v decide.View, r runstate.Run,
	request decide.Launch) (runstate.Checked, error) {
	r.By = request.By // some checks only warn an operator

	// Check this member and the others concurrently.
	var refusals []*api.Refusal
	var others sync.WaitGroup
	others.Go(func() { refusals = h.Peers.CheckRollback(ctx, v, r.Archive.Version, request) })
	own, ownRefusal := h.Checker.ForRollback(ctx, &v, &r, request.Skip)
	others.Wait()

	if ownRefusal != nil {
		refusals = slices.Insert(refusals, 0, ownRefusal)
	}
	return own, v.CheckRollbackExclusions(refusals, request.Forget)
}

// requireVersions refuses a rollback if a failed upgrade seems to have reached no member, but a healthy member is
// missing from answers. That member may have restarted into the new version since its last report, which would change
// the rollback target. answers is nil if members cannot be queried.
func requireVersions(v *decide.View, answers map[string]peerapi.Report, excluded []string) error {
	failedUpgrade := v.Run.Kind != tracking.KindRollback && v.Run.Status == tracking.Failed
	if answers == nil || !failedUpgrade || v.AnyRuns(v.RunVersion()) {
		return nil
	}

	for _, m := range v.Without(excluded).Members {
		id := string(m.ID)
		answered := id == v.Self || answers[id].Member != ""
		if m.Healthy && !answered {
			return &api.Refusal{Kind: api.NotReady, Reason: reasons.MemberUnhealthy, Member: id,
				Message: id + " has not reported its version, which determines the rollback target",
				Remedy: "try again; if this persists, check the log of " + id +
					", and that the members reach each other"}
		}
	}
	return nil
}
