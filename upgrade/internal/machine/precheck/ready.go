package precheck

import "context"

// ServerReady is the id of the check whether the server is well before its upgrade.
const ServerReady = "server-ready"

// serverReady: the host says so. Whoever goes on without it may have the release that
// mends what is wrong.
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
