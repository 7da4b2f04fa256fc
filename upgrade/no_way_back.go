package upgrade

import (
	"context"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/upgrade/internal/run/fleet"
)

// NoWayBack durably marks the upgrade to this binary as irreversible. Call it before a migration that makes the
// application's data unreadable for the previous binary. From then on this binary is never rolled back automatically,
// and requested rollbacks are refused. If the binary fails, its member's upgrade fails with that reason.
//
// If NoWayBack returns an error, a rollback is still possible, so do not migrate. If no previous binary is kept, it has
// no effect, except under PRODUCT_NO_UPGRADE: it is then recorded in the upgrade directory, and older versions refuse to
// start. If neither package httpserver or daemon nor the old process has named that directory, [New] records it.
//
// In a [Fleet] the data is shared, so the call applies to all members, whether or not this one keeps a previous binary.
// Members with an older binary go out of service until they have updated. That can happen even if the call returns an
// error, so migrate in a transaction, call NoWayBack last, and commit only if it succeeds. The call fails while this
// release is being rolled back. After an operator has declared the schema unchanged, it fails until this release is
// installed again.
func (s *Started) NoWayBack(ctx context.Context) error {
	if err := s.barOlderVersions(ctx); err != nil {
		return err
	}
	return s.ensureGuard().NoWayBack(ctx)
}

// barOlderVersions records outside the journal that older versions cannot use the data: in the fleet's database if
// there is one, and otherwise in the upgrade directory.
func (s *Started) barOlderVersions(ctx context.Context) error {
	var backend Fleet
	if s.fleet != nil {
		backend = s.fleet()
	}
	if ctx.Err() != nil {
		return nil // the guard's NoWayBack reports it
	}

	if backend != nil {
		return fleet.MarkIrreversible(ctx, backend, s.ensureGuard(), hclog.NewNullLogger())
	}
	return s.ensureGuard().RaiseBarrier(ctx)
}

// InFleet registers a function that returns this server's [Fleet], or nil if it has none, so that [Started.NoWayBack]
// can notify the fleet before [New] is called. Otherwise the fleet is notified only once [Orchestrator.Run] has begun.
// Packages httpserver and daemon call InFleet for you.
func (s *Started) InFleet(get func() Fleet) { s.fleet = get }
