package upgrade

import (
	"context"
	"sync/atomic"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/bake"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/integrity"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/progress"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/successor"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/requests"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/autoupdate"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/fleet"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/oldproc"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/rolling"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
)

// An Orchestrator performs one server's part in upgrades, and handles operator requests such as [Orchestrator.Stage],
// [Orchestrator.Start] and [Orchestrator.Rollback]. Create it with [New], and then call [Orchestrator.Run].
//
// Every member of a cluster runs an Orchestrator, and an operator can send a request to any of them. None commands
// another: each reads the shared record, computes the next step with the same function, and takes that step only after
// writing it to the record.
//
// An Orchestrator is safe for concurrent use.
type Orchestrator struct {
	c       Config
	self    string
	started *guard.Started // the internal state behind c.Started

	// The components, from the lowest layer up. Each owns its state, and uses only those listed before it.
	life      *lifecycle.State
	record    *record.Record
	health    *health.Monitor
	peers     *peer.Others
	events    *events.Notifier
	notices   *events.Notices
	binaries  *binaries.Set
	data      *turn.Data
	trust     staging.Trust
	staging   *staging.Stager
	output    crashlog.Last
	asOld     *oldproc.Self
	old       *oldproc.Others
	responder *response.Responder
	canary    *canary.Analyzer
	integrity *integrity.Monitor
	progress  *progress.Checker
	checker   *turn.Checker
	successor *successor.Monitor
	trial     *turn.Trial
	shutdown  *turn.Shutdown
	turn      *turn.Turn
	rolling   *rolling.Restarter

	// These two call the Orchestrator's public methods, as an operator does.
	bake *bake.Monitor
	feed *autoupdate.Follower

	fleet *fleet.Member // nil without Config.Fleet

	// requests does the work of the operators' requests, with all of the above.
	requests *requests.Handler

	// The state of the loop.
	timers   *timers
	snapshot atomic.Pointer[cachedState]      // written by New, and then only by the loop
	shortage atomic.Pointer[tracking.Waiting] // set if the last step lacked disk space or descriptors

}

// New returns an [Orchestrator] for c, which does nothing until you call [Orchestrator.Run]. It returns an error if c
// is invalid, and that error lists all missing fields.
func New(c Config) (*Orchestrator, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}

	// Apply the settings that concern the process and its files.
	started := c.Started.ensureGuard()
	if c.Fleet == nil {
		// Without a fleet's database, a packaged server records NoWayBack in StoreDir. UseDir fails if such a record
		// bars this binary.
		if err := started.UseDir(context.Background(), c.StoreDir); err != nil {
			return nil, err
		}
	}
	c.chooseReplacer()
	c.useClusterCertificates()
	if files := c.Started.data; files != nil {
		c.excludeOwnFiles(files)
	}

	// Wrap the restart method and the backend. asOld tracks this process in its role as the old process of a hand-over.
	asOld := c.prepareHandOver(started)
	fleetMember, fleetRecord := c.wireFleet(asOld)
	if c.Restart.Overlaps {
		// After a hand-over, only the new process may write to the record.
		c.Tracking = asOld.Fence(c.Tracking)
	}

	o := &Orchestrator{
		c:       c,
		self:    string(c.Cluster.Self()),
		started: started,
		asOld:   asOld,
		old:     oldproc.Find(started.Program, started.Barrier().Dir),
		fleet:   fleetMember,
		timers:  new(timers),
	}
	o.old.Sockets = c.Restart.Control
	o.buildComponents(fleetRecord)
	o.shutdown.Register(started, o.binaries.ForGuard())
	o.snapshot.Store(o.localSnapshot())

	// asOld and fleetMember were created before the components that they use, so connect them now.
	asOld.Unfit = o.unfitToServe
	if fleetMember != nil {
		fleetMember.Parts = o.fleetParts(o.notices)
		asOld.Fleet = o.record
	}
	return o, nil
}
