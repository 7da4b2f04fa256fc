package requests

import (
	"context"
	"fmt"
	"io"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
)

// StageAndStart stages and starts the upgrade of a standalone server.
func (h *Handler) StageAndStart(ctx context.Context, body io.Reader, opt api.StageOptions) (api.Staged, error) {
	members, err := h.Cluster.Members(ctx)
	if err != nil {
		return api.Staged{}, record.Unavailable(err)
	}
	if err := requireStandalone(members); err != nil {
		return api.Staged{}, err
	}

	staged, err := h.Stage(ctx, body, opt)
	if err != nil || staged.Stored { // a fleet may store an archive without staging it, which leaves nothing to start
		return staged, err
	}

	_, startErr := h.Start(ctx, api.StartOptions{By: opt.By, Note: opt.Note, Skip: opt.Skip})
	if startErr == nil {
		return staged, nil
	}

	// The start has failed, so remove the archive. One that was already staged before this call stays.
	if !staged.Already {
		if err := h.Unstage(context.WithoutCancel(ctx), api.UnstageOptions{By: opt.By}); err != nil {
			h.Log.Warn("cannot unstage an archive that could not be started", "error", err)
		}
	}
	return api.Staged{}, startErr
}

// requireStandalone refuses the single-call upgrade unless the cluster has exactly one member.
func requireStandalone(members []cluster.Member) error {
	if len(members) == 1 {
		return nil
	}
	return &api.Refusal{Kind: api.Unsupported, Reason: reasons.LegacyInCluster,
		Message: fmt.Sprintf("this server belongs to a cluster of %d; "+
			"the single-step upgrade is for a standalone server", len(members)),
		Remedy: "stage the archive (POST …/stage) and start it (POST …/run): " +
			"the members are then upgraded one at a time"}
}
