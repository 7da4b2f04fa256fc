package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Check tests the prerequisites of an upgrade on every member and for the cluster as a whole. It uses the archive that
// opt.Head describes, or else the staged archive. Failed checks are listed in the report and are not an error.
//
// Each member checks its own machine. If the members are to fetch the release wave by wave, only this member and the
// cluster are checked. Concurrent calls with the same options share one result.
//
// With opt.Installed, Check tests what [Orchestrator.Restart] needs to start the installed files instead.
func (o *Orchestrator) Check(ctx context.Context, opt api.CheckOptions) (api.CheckReport, error) {
	return o.requests.Check(ctx, opt)
}

// Plan previews an upgrade without changing anything. It reports the order of the members, the time limits, the effect
// on clients and any failed checks, for the archive that opt.Head describes or else for the staged archive.
func (o *Orchestrator) Plan(ctx context.Context, opt api.CheckOptions) (api.PlanReport, error) {
	return o.requests.Plan(ctx, opt)
}
