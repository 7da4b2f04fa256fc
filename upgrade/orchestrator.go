package upgrade

import (
	"context"
	"io"
	"slices"
	"sync/atomic"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/bake"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/integrity"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/nextupgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/progress"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/successor"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/autoupdate"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/fleet"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/oldproc"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/rolling"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/restart"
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

	// The state of the loop.
	timers   *timers
	snapshot atomic.Pointer[Snapshot]         // written by New, and then only by the loop
	shortage atomic.Pointer[tracking.Waiting] // set if the last step lacked disk space or descriptors

	seen atomic.Pointer[sighting] // the last read of the record, by the loop or for a request

	// The state of operator requests. Machine checks have their own queue because other members request them: with one
	// queue, two members that check the cluster at the same time would wait for each other.
	starting                     chan struct{} // held while a run is being started
	clusterChecks, machineChecks *checkQueue
}

// New returns an [Orchestrator] for c, which does nothing until you call [Orchestrator.Run]. It returns an error if c
// is invalid, and that error lists all missing fields.
func New(c Config) (*Orchestrator, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	if c.CleanEnv {
		startup.Clean()
	}
	started := c.Started.ensureGuard()
	if c.Fleet == nil {
		if err := started.UseDir(context.Background(), c.StoreDir); err != nil {
			return nil, err
		}
	}
	if c.Replacer == nil {
		c.Replacer = &Executable{
			Program: c.Started.Program, Names: c.alternateNames(), Platform: c.Started.Platform(),
			Companions: c.Companions, Copier: c.Capabilities,
		}
	}
	if e := asBuiltin(c.Replacer); e != nil {
		c.Companions = e.Companions
	}
	if files := c.Started.data; files != nil {
		c.excludeOwnFiles(files)
	}
	c.Restart = withProbes(c.Restart, &started.Probes)
	asOld := c.prepareHandOver(started)
	member, inFleet := c.wireFleet(asOld)
	if c.Restart.Overlaps {
		c.Tracking = asOld.Fence(c.Tracking)
	}
	var relay peer.Relay
	var shared func(context.Context, archive.Digest) (io.ReadCloser, error)
	if member != nil {
		relay = member
		shared = member.Open
	}
	o := &Orchestrator{
		c: c, fleet: member, self: string(c.Cluster.Self()), started: started, timers: new(timers),
		asOld: asOld, old: oldproc.Find(started.Program, started.Barrier().Dir),
		starting: make(chan struct{}, 1), clusterChecks: newCheckQueue(), machineChecks: newCheckQueue(),
	}
	o.old.Sockets = c.Restart.Control
	log, machine := c.Logger, c.machine(started, asBuiltin(c.Replacer) == nil)
	if c.Feed != "" {
		machine.Withdrawn = func(version string) string { return o.feed.Withdrawn(version) }
	}
	store := record.WithLoopTimeout(c.Tracking, started.OnTrial)
	client := peer.NewClient(c.PeerClient, c.PeerPath)
	c.nameSender(store)

	o.life = lifecycle.New(o.self)
	o.record = record.New(record.Config{
		Self: o.self, Boot: started.BootID, Store: store, Cluster: c.Cluster, Life: o.life, Log: log, Fleet: inFleet,
		BeforeReplace: func(ctx context.Context, r tracking.Run) { o.events.Keep(ctx, &r) },
	})
	o.health = health.New(health.Config{Ready: c.Ready, Cluster: c.Cluster, Life: o.life})
	o.peers = peer.NewOthers(o.self, client, relay, log)
	o.notices = &events.Notices{Product: started.Identity.Product, Hook: c.Notify, Log: log}
	o.events = events.New(events.Config{
		Ended: c.Ended, Notify: c.Notify, NotifyCalls: &o.notices.Calls, Store: store, Record: o.record, Log: log,
	})
	o.binaries = binaries.New(binaries.Config{
		Started: started, Replacer: innerReplacer{c.Replacer}, Builtin: asBuiltin(c.Replacer),
		Companions: c.Companions, Copier: c.Capabilities, Log: log,
	})
	o.data = turn.NewData(c.Started.data, started)
	o.trust = staging.Trust{Configured: c.policy(started), Journal: started.Journal}
	if member != nil {
		o.trust.OnDisk = o.binaries.OnDisk
	}
	o.staging = staging.New(staging.Config{
		Self: o.self, StartedAt: started.At, Archives: c.Archives, Machine: machine, Trust: o.trust,
		Slots: c.UploadSlots, Timeout: c.StageTimeout, Prune: turn.Pruner(o.binaries, o.data, log),
		Record: o.record, Tracking: store, Cluster: c.Cluster, Peers: client, Shared: shared, Life: o.life, Log: log,
	})
	o.canary = canary.New(c.withMeasurements(canary.Config{
		Self: o.self, Started: started, Wake: o.record.Wake, Log: log,
		Ready:   func() bool { return o.health.StartTook() > 0 },
		Sampled: func(s traffic.Sample, r *rule.Resources) { o.successor.Sample(s, r) },
	}))
	o.integrity = integrity.New(integrity.Config{
		Started: started, Cluster: c.Cluster, Store: store, Peers: o.peers, Canary: o.canary, Wake: o.record.Wake, Log: log,
		Checksum: c.Checksum,
	})
	o.progress = progress.New(progress.Config{Cluster: c.Cluster, Record: o.record, Peers: o.peers, Log: log})

	parts := turn.Parts{
		Self: o.self, Zone: c.Zone, Started: started, Cluster: c.Cluster, Log: log, Record: o.record, Peers: o.peers,
		Health: o.health, Staging: o.staging, Release: o.staging.Verified, Trust: o.trust, Binaries: o.binaries, Data: o.data,
		Output: &o.output, Life: o.life, Canary: o.canary, Notices: o.notices, Integrity: o.integrity,
		NextUpgrade: nextupgrade.New(nextupgrade.Config{
			Started: started, Machine: machine, ProbeTimeout: c.ProbeTimeout, BeforeStart: c.inCatchUp,
			ArchiveKeys: c.Keys, FeedKeys: c.FeedOptions.Keys,
			FeedBuiltIn: c.feedBuiltIn, FeedFromEnv: c.feedFromEnv, FeedDir: c.feedDir,
			Feed: func() (string, *feed.Signed) { return o.feed.Copy() }, ReadCopy: autoupdate.ReadCopy,
		}),
	}
	app := &departure.App{
		Member: o.self, Restart: c.Restart, Busy: c.Busy, Drain: c.Drain, Stop: o.integrity.ExcuseRefusal(c.Stop), Log: log,
		BusyTimeout: c.BusyTimeout, DrainTimeout: c.DrainTimeout, StopTimeout: c.StopTimeout, GraceTime: c.GraceTime,
	}
	o.checker = turn.NewChecker(parts, turn.CheckConfig{
		Machine: machine, ProbeTimeout: c.ProbeTimeout, Readable: c.Readable, InFleet: member != nil, Limits: c.limits(),
	})
	o.successor = successor.New(successor.Config{
		Self: o.self, Started: started, Cluster: c.Cluster, Peers: o.peers, Canary: o.canary, Meter: c.Restart.Traffic,
		Rejections: o.integrity.Rejections, WhyNoRollback: o.checker.WhyNoRollback, MinHealthy: c.MinHealthy,
		Damaged: o.integrity.Damaged, DamagedAsLeader: o.integrity.DamagedAsLeader,
		LastRun: func() tracking.Run { return o.snapshot.Load().Run },
		Unready: o.health.Failing, InFleet: member != nil, Wake: o.record.Wake, Log: log,
	})
	o.trial = turn.NewTrial(parts, turn.TrialConfig{
		Limits: c.limits(), Checker: o.checker, Watched: machine.Watched, Confirm: c.Restart.Confirm, Lend: c.Restart.Lend,
		Sockets: c.Restart.Control,
	})
	o.shutdown = turn.NewShutdown(app, o.life, log)
	o.turn = turn.New(parts, turn.Config{
		App: app, Committed: c.Committed, RestartLease: c.RestartLease,
		Checker: o.checker, Trial: o.trial, Shutdown: o.shutdown,
	})
	rules := c.rules()
	rules.Rollout = tracking.Rollout{MaxDown: c.Rollout.MaxDown}
	o.rolling = rolling.New(rolling.Config{
		Parts: parts, App: app, Turn: o.turn, Checker: o.checker, ProbeTimeout: c.ProbeTimeout, Old: o.old, Retired: asOld.Retired(),
		Observe: o.observe, Report: o.machineReport, Rules: rules, Skip: c.SkipChecks, BeforeStart: c.inCatchUp,
		Confirm: func(ctx context.Context, v *decide.View, witnesses []cluster.Member) {
			o.progress.Confirm(ctx, v, witnesses, peer.Question{})
		},
	})
	o.bake = bake.New(bake.Config{
		Self: o.self, Started: started, LastRun: func() tracking.Run { return o.snapshot.Load().Run }, Observe: o.observe,
		WhyNoRollback: o.checker.WhyNoRollback, Unreadable: o.checker.Unreadable, Rollback: o.Rollback, Disabled: c.StartLimit < 0,
		Vouches: o.checker.Vouches, Unserved: o.canary.Unserved, MinHealthy: c.MinHealthy,
		Cluster: c.Cluster, Record: o.record, Health: o.health, Peers: o.peers, Notices: o.notices, Log: log,
	})
	o.feed = o.newFollower(o.notices)
	o.shutdown.Register(started, o.binaries.ForGuard())
	o.snapshot.Store(o.localSnapshot())
	asOld.Unfit = o.unfitToServe
	if member != nil {
		member.Parts = o.fleetParts(o.notices)
		asOld.Fleet = o.record
	}
	return o, nil
}

// withProbes returns m with functions that can use what this process has learned by probing the next binary.
func withProbes(m restart.Method, probes *features.Probes) restart.Method {
	wrap := func(f func(context.Context, string) error) func(context.Context, string) error {
		if f == nil {
			return nil
		}
		return func(ctx context.Context, path string) error { return f(features.WithProbes(ctx, probes), path) }
	}

	m.Check = wrap(m.Check)
	m.Restart = wrap(m.Restart)
	return m
}

// prepareHandOver sets up a restart by hand-over, in which this process passes its sockets to a new one and keeps
// running to finish its work. It returns the object that tracks this process's stage in a hand-over and, if c.Restart
// is such a method, wraps it to update that object.
func (c *Config) prepareHandOver(started *guard.Started) *oldproc.Self {
	self := oldproc.NewSelf(started)
	self.StopTimeout = c.StopTimeout
	self.Packaged = c.packaged
	self.File, _ = c.Tracking.(*tracking.File)
	if files := c.Started.data; files != nil && !files.NoCopy {
		self.Data = files.Path
	}
	if c.Restart.Overlaps {
		c.Restart = self.Attach(c.Restart)
	}
	return self
}

// unfitToServe reports whether this process, the old one of a hand-over, should pass its clients on before the new one
// is ready. An operator who skips the check of readiness asks for that too.
func (o *Orchestrator) unfitToServe(ctx context.Context) bool {
	run := o.snapshot.Load().Run
	skipped := run.Overrides
	if run.Restart.InProgress() && !run.Restart.Drain {
		skipped = run.Restart.Overrides
	}
	if slices.Contains(skipped, precheck.ServerReady) {
		return true
	}
	return o.canary.FailsMostRequests() || o.health.Ready(ctx) != nil
}

// alternateNames returns the names that the binary may have in an archive, other than its file name.
func (c Config) alternateNames() (names []string) {
	for _, name := range []string{c.ProgramName, c.Started.Identity.Product} {
		if name != "" && name != c.Started.Program.Base() && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// policy returns the rules that an archive must satisfy: product, platform, signatures and size.
func (c Config) policy(s *guard.Started) archive.Policy {
	return archive.Policy{
		Product: s.Identity.Product, Program: s.Program.Base(), Names: c.alternateNames(), Platforms: []archive.Platform{s.Platform()},
		Keys: c.Keys, Threshold: c.Threshold, AllowUnsigned: c.AllowUnsigned,
		MaxSize: c.MaxArchive, MaxUnpacked: c.MaxUnpacked,
	}
}

// machine returns the fixed inputs for the pre-upgrade checks of this machine.
func (c Config) machine(s *guard.Started, customReplacer bool) precheck.Machine {
	return precheck.Machine{
		Member: string(c.Cluster.Self()), Program: s.Program, Names: c.alternateNames(), Platform: s.Platform(),
		Companions: c.Companions, CustomReplacer: customReplacer, Copier: c.Capabilities, Method: c.Restart, Store: c.StoreDir,
		Skip: c.SkipChecks, StartLimit: c.StartLimit, Watched: c.needsWatchdog(s), NoHook: c.Ready == nil,
		Startable: c.Startable, StartableCalls: new(cutoff.Hook), Privileges: s.Start.Privileges, Disabled: c.disabledBy,
		Grant: precheck.GrantOf(s.Program.Path, gainedCapabilities(s), s.Start.Privileges),
	}
}

// gainedCapabilities returns the file capabilities of the binary that have taken effect in this process.
func gainedCapabilities(s *guard.Started) capabilities.Set {
	if s.Privileges == nil {
		return 0
	}
	return s.Privileges.Expected(s.Program.Path) & s.Privileges.Attainable
}

// withMeasurements returns a with the sources of traffic and resource data for canary analysis. If the application
// skips that analysis, it disables the traffic meter and returns a unchanged.
func (c Config) withMeasurements(a canary.Config) canary.Config {
	if slices.Contains(c.SkipChecks, api.CheckCanary) {
		if meter := c.Restart.Traffic; meter != nil {
			meter.Disable()
		}
		return a
	}
	if c.Fleet == nil {
		a.Cluster = c.Cluster
	}
	a.Meter = c.Restart.Traffic
	if slices.Contains(c.SkipChecks, api.CheckResponseContent) {
		a.Meter.DisableInspection()
	}
	if a.Started.Booted { // otherwise the server shares its process, as in a test
		a.Usage = traffic.ReadUsage
	}
	return a
}

// limits returns the crash and time limits for the trial of the next binary.
func (c Config) limits() turn.Limits {
	return turn.Limits{
		StartLimit: c.StartLimit, StartTime: c.StartTime, MinHealthy: c.MinHealthy, MemberTimeout: c.MemberTimeout,
		ConfirmTimeout: c.ConfirmTimeout, Adaptive: c.adaptiveConfirm,
	}
}
