package upgrade

import (
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/lameduck"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/fleet"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/oldproc"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// validateFleet returns an error if the fleet settings are invalid, or are used without Config.Fleet.
func (c Config) validateFleet() error {
	if c.Fleet == nil {
		if c.MemberID != "" || c.MinAvailable != "" {
			return errors.New("upgrade: Config.MemberID and Config.MinAvailable require Config.Fleet, which is not set")
		}
		return nil
	}

	var errs []error
	if c.Cluster != nil || c.Tracking != nil || c.PeerClient != nil {
		errs = append(errs, errors.New("upgrade: Config.Fleet replaces Cluster, Tracking and PeerClient: leave those nil"))
	}
	if c.Checksum != nil {
		errs = append(errs, errors.New("upgrade: members of a Config.Fleet have no replicas: leave Config.Checksum nil"))
	}
	if err := c.MemberID.Check(); err != nil && c.MemberID != "" {
		errs = append(errs, fmt.Errorf("upgrade: Config.MemberID: %w", err))
	}
	if _, err := fleet.MinAvailable(c.MinAvailable); err != nil {
		errs = append(errs, fmt.Errorf("upgrade: Config.MinAvailable: %w", err))
	}
	return errors.Join(errs...)
}

// wireFleet creates this server's fleet member, and sets c.Cluster and c.Tracking from c.Fleet. It returns the member
// and the fleet settings for the record, or nils if c.Fleet is nil.
func (c *Config) wireFleet(asOld *oldproc.Self) (*fleet.Member, *record.Fleet) {
	if c.Fleet == nil {
		return nil, nil
	}

	started := c.Started.ensureGuard()
	backend := c.Fleet
	id, err := fleet.Identify(started, backend, string(c.MemberID))
	if err != nil {
		c.Logger.Warn("cannot save the identity of this member, its next start counts as a new machine",
			"member", id, "error", err)
	}

	saved := started.Journal.Now().Fleet
	if wasMember := saved.Seen != ""; wasMember {
		// The fleet's tables have existed before. Missing tables now mean an outage, which new ones would hide.
		c.forbidNewTables(started.Identity.Product)
	}

	// The fence, asOld, blocks this process's writes once it has started a successor process.
	member := fleet.New(fencedFleet{backend, asOld}, id, started, c.Logger)
	c.Cluster = member
	c.Tracking = backend.Record()
	c.Started.InFleet(func() Fleet { return backend })

	if drain := c.Drain; drain != nil {
		c.Drain = func(ctx context.Context) (func(), error) {
			if member.IsOnlyMember() {
				ctx = lameduck.AsOnlyMember(ctx)
			}
			return drain(ctx)
		}
	}

	minAvailable, _ := fleet.MinAvailable(c.MinAvailable) // validateFleet has checked it
	return member, &record.Fleet{
		MinAvailable: minAvailable,
		Swapped:      member.Swapped,
		Seen:         saved.Rev,
		SeenMark:     saved.Mark,
	}
}

// forbidNewTables keeps the fleet's backend from creating its tables, unless the operator allows that in the
// environment. It is for a server that has been a member before, to which missing tables mean an outage.
func (c *Config) forbidNewTables(product string) {
	creator, createsStorage := c.Fleet.(interface{ ExpectRecord() })
	if !createsStorage {
		return
	}
	if binfile.IsSet(product, "NEW_DATABASE") {
		c.Logger.Warn("this start creates the fleet's tables if they are missing, which spoils a restore",
			"because", binfile.Variable(product, "NEW_DATABASE")+" is set")
		return
	}
	creator.ExpectRecord()
}

// A fencedFleet refuses writes to the record once this process has started its successor in a hand-over.
type fencedFleet struct {
	Fleet
	self *oldproc.Self
}

func (f fencedFleet) Record() tracking.Store { return f.self.Fence(f.Fleet.Record()) }

// fleetParts returns the engine components that a fleet member uses. Call it after all of them are created.
func (o *Orchestrator) fleetParts(notices *events.Notices) fleet.Parts {
	return fleet.Parts{
		Record:     o.record,
		Health:     o.health,
		Staging:    o.staging,
		Archives:   o.c.Archives,
		Turn:       o.turn,
		Notices:    notices,
		Output:     &o.output,
		Life:       o.life,
		Rules:      o.c.rules(),
		Check:      o.Check,
		Objection:  o.rolling.Objection,
		EndBake:    o.bake.End,
		FromFeed:   o.feed.Archive,
		Detours:    o.feed.Detours,
		Disabled:   o.c.disabledBy,
		FeedState:  o.feed.Known,
		AtPath:     o.binaries.AtPath,
		Reread:     func() { _ = o.Internal().PeerLook(context.Background()) },
		Observe:    o.observeOwn,
		ObserveAll: o.observe,
		ObserveRun: func(ctx context.Context) (decide.View, error) { return o.observeBy(ctx, o.record.ReadRun) },
		Report: func(ctx context.Context) peerapi.Report {
			r, _ := o.machineReport(ctx) // the loop gets the same error
			return r
		},
	}
}

// rules returns the limits for a run that is started on this member.
func (c Config) rules() tracking.Rules {
	return tracking.Rules{
		MaxUnavailable: 1,
		MemberTimeout:  c.MemberTimeout,
		RestartLease:   c.RestartLease,
		MinHealthy:     c.MinHealthy,
	}
}
