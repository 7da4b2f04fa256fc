package upgrade

import (
	"cmp"
	"context"
	"io"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Stage reads a release archive from body, verifies it, and returns once every member has fetched and verified it. It
// installs nothing; call [Orchestrator.Start] for that. The archive replaces a run that has ended, or the staged run
// that opt.Replace names.
//
// Staging the same archive again succeeds. If the upgrade to that archive has finished and every member runs it, Stage
// changes nothing, and Start returns the finished run.
//
// If a member is slow or becomes unreachable, Stage fails after [Config.StageTimeout]. The members keep fetching, and
// staging the same archive again waits for them.
//
// When the server shuts down, Stage returns as soon as the current Read of body does. If body has an Abort method,
// Stage calls it then, and it must unblock that Read.
//
// # Refusals
//
// If the archive, the request or this machine is at fault, the error is a [*Refusal], and nothing of the archive is
// kept. In particular, Stage is refused:
//
//   - before it reads body, if a member does not respond or cannot read the record;
//   - while a different archive is staged, or a run is in progress;
//   - if the archive does not fit on a member's disk. Other skippable checks are left to Start.
//
// # Fleets
//
// A fleet proceeds without members that do not respond, reject the archive or lack the space, unless that applies to
// most of its healthy members. Start then decides whether the upgrade can do without them. If [Started.NoWayBack] has
// left no member in service, staging another archive cancels the upgrade in progress.
//
// With opt.FetchByWave, Stage returns once the archive is in the fleet's store. Staging it again without that option
// makes every member fetch it.
//
// A fleet may need the archive of its target or rollback target, although a member would refuse it as a downgrade.
// Stage accepts such an archive if it is signed, and stores it without staging it: see [api.Staged.Stored].
func (o *Orchestrator) Stage(ctx context.Context, body io.Reader, opt api.StageOptions) (api.Staged, error) {
	return o.requests.Stage(ctx, body, opt)
}

// StageAndStart upgrades a standalone server in a single call, which combines [Orchestrator.Stage] and
// [Orchestrator.Start]. If the start fails, an archive that this call has staged is removed again. It is refused in a
// cluster of several members.
func (o *Orchestrator) StageAndStart(ctx context.Context, body io.Reader, opt api.StageOptions) (api.Staged, error) {
	return o.requests.StageAndStart(ctx, body, opt)
}

// MaxArchive returns the size in bytes of the largest archive that [Orchestrator.Stage] accepts. See
// [Config.MaxArchive].
func (o *Orchestrator) MaxArchive() int64 { return cmp.Or(o.c.MaxArchive, archive.DefaultMaxSize) }
