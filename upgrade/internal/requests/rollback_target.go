package requests

import (
	"context"
	"fmt"

	shellquote "github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// checkRollbackTarget returns nil if there is a version to roll back to, it is the version wanted, and it can read the
// data. wanted is "" if the operator has named no version.
func (h *Handler) checkRollbackTarget(ctx context.Context, v *decide.View, wanted string) error {
	target := v.RollbackPlan()
	switch {
	case target.To == "" && len(target.ByName) > 0:
		// The only candidate is a release that was rolled back, which the operator has to name.
		return &api.Refusal{Kind: api.NotReady, Reason: reasons.NoPrevious,
			Message: "the only version to roll back to is " + target.ByName[0] + ", which was rolled back",
			Remedy:  "to return to it anyway, name it: rollback --to " + shellquote.Join(target.ByName[0])}
	case target.To == "":
		why := "no member keeps a version that ran on all of them before " + v.Local.Version
		return h.refuseNoPrevious(ctx, v, why)
	case wanted == "" && v.LeadsForward(target.To):
		// The target would be a step forward, which the operator has to ask for by name too.
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.OtherTarget,
			Message: target.To + " is not older than the running version, and may be a release that was rolled back",
			Remedy:  "to install it anyway, name it: rollback --to " + shellquote.Join(target.To)}
	}

	if err := requireTarget(wanted, target.To); err != nil {
		return err
	}
	return v.Unreadable(target.To)
}

// requireTarget returns a refusal if the caller has named a version, wanted, that differs from the rollback target to.
func requireTarget(wanted, to string) error {
	if wanted == "" || wanted == to {
		return nil
	}
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.OtherTarget,
		Message: fmt.Sprintf("the rollback target is now %s, not %s", to, wanted),
		Remedy:  "look at the status, and try again if " + to + " is what you want"}
}

// refuseNoPrevious returns the refusal for a rollback that has no target. The reason is more specific if the binary
// kept for a rollback is identical to the running one.
func (h *Handler) refuseNoPrevious(ctx context.Context, v *decide.View, why string) *api.Refusal {
	no := &api.Refusal{Kind: api.NotReady, Reason: reasons.NoPrevious, Member: h.Self,
		Message: "there is nothing to roll back to: " + why,
		Remedy:  "build the older code as a newer release, and install that"}
	if d, err := h.Binaries.PreviousDigest(ctx); err == nil && string(d) == v.Local.Digest {
		no.Reason = reasons.PreviousIsRunning
		no.Message = fmt.Sprintf("%s keeps only the running binary: %s", h.Self, why)
	}
	return no
}
