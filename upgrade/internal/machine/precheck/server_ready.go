package precheck

import (
	"context"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// ServerReady is the ID of the check that the server is healthy before its upgrade.
const ServerReady = api.CheckServerReady

// serverReady checks that the application reports itself ready. Operators can skip it to install a release that fixes
// the problem.
func (p Machine) serverReady(ctx context.Context) finding {
	if p.Ready == nil {
		return notRun("its readiness was not checked")
	}
	if err := p.Ready(ctx); err != nil {
		return fails("The server is not ready.", err.Error(),
			"Fix the error that its readiness check reports. If the new release is the fix, continue without this check.", "")
	}
	if p.NoHook {
		return passes("it takes part in upgrades").titled("The server runs; it has no readiness check.")
	}
	return passes("its readiness check passes")
}
