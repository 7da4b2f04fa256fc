package turn

import (
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// checkPermission returns a step that relinquishes the permission to restart, if it has expired or this member has
// since become the leader. A leader must transfer leadership before it restarts. Otherwise checkPermission returns the
// zero step.
func (t *Turn) checkPermission(ctx context.Context, v decide.View) (decide.Step, error) {
	members, err := t.Record.Members(ctx, &v.Run)
	if err != nil {
		return decide.Step{}, err
	}
	v.Members = members
	v.Local.LeaseExpired = t.departure.Lease().Expired()
	return v.ReturnPermission(*v.Run.Turn(t.Self)), nil
}

// renewPermission renews a standalone server's permission to restart, after a drain that may have been long. No other
// member has to agree. It returns tracking.ErrConflict if the run, the membership or the installed binary has changed
// meanwhile.
func (t *Turn) renewPermission(ctx context.Context, v decide.View) error {
	// The permission is a lease. Its time counts from now, before the checks that justify it.
	renewed := t.departure.Lease()
	renewed.Sent = time.Now()

	if err := t.permitted(ctx); err != nil {
		return err
	}
	revision, err := t.Record.Revision(ctx)
	if err != nil {
		return err
	}
	v.Members, err = t.Record.Members(ctx, &v.Run)
	if err != nil {
		return err
	}

	// The run has changed if the revision differs. The membership has changed if the server is no longer standalone.
	recordChanged := revision != v.Rev || !v.Standalone()

	// checkManualInstall comes last, because it may undo the drain.
	if recordChanged || t.checkManualInstall(ctx, &v).Do != decide.ActNothing {
		return fmt.Errorf("upgrade: the state changed while clients were draining: %w", tracking.ErrConflict)
	}

	t.departure.Hold(renewed)
	return nil
}
