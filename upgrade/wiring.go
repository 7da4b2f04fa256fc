package upgrade

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/bake"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/integrity"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/nextupgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/progress"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/successor"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/requests"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/autoupdate"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/rolling"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// chooseReplacer sets the default Replacer if there is none. If the Replacer is an Executable, its companions replace
// c.Companions.
func (c *Config) chooseReplacer() {
	if c.Replacer == nil {
		c.Replacer = &Executable{
			Program:    c.Started.Program,
			Names:      c.alternateNames(),
			Platform:   c.Started.Platform(),
			Companions: c.Companions,
			Copier:     c.Capabilities,
		}
	}
	if builtin := asBuiltin(c.Replacer); builtin != nil {
		c.Companions = builtin.Companions
	}
}

// buildComponents creates the components of o, from the lowest layer up. Where one needs a later component, it gets a
// function that looks that up when it is called. fleetRecord is nil outside a fleet.
func (o *Orchestrator) buildComponents(fleetRecord *record.Fleet) {
	c := &o.c
	customReplacer := asBuiltin(c.Replacer) == nil
	machine := c.machine(o.started, customReplacer)
	if c.Feed != "" {
		machine.Withdrawn = func(version string) string { return o.feed.Withdrawn(version) }
	}
	store := record.WithLoopTimeout(c.Tracking, o.started.OnTrial)
	client := peer.NewClient(c.PeerClient, c.PeerPath)

	o.buildMember(store, client, fleetRecord)
	o.buildFiles(machine, store, client)
	o.buildAnalysis(store)
	o.buildRun(machine)
	o.buildBake()
	o.feed = o.newFollower(o.notices)
	o.buildRequests()
}

// buildMember creates the components that access the record, the other members and the application's hooks.
func (o *Orchestrator) buildMember(store tracking.Store, client peer.Client, fleetRecord *record.Fleet) {
	c := &o.c
	sender := c.installation(store)
	endedHook := sender.Ended(c.Ended)
	notifyHook := sender.Notify(c.Notify)

	o.life = lifecycle.New(o.self)
	o.record = record.New(record.Config{
		Self:          o.self,
		Boot:          o.started.BootID,
		Store:         store,
		Cluster:       c.Cluster,
		Life:          o.life,
		Log:           c.Logger,
		Fleet:         fleetRecord,
		BeforeReplace: func(ctx context.Context, run runstate.Run) { o.events.Keep(ctx, &run) },
	})
	o.health = health.New(health.Config{Ready: c.Ready, Cluster: c.Cluster, Life: o.life})

	// The members of a fleet reach each other only through their database.
	var relay peer.Relay
	if o.fleet != nil {
		relay = o.fleet
	}
	o.peers = peer.NewOthers(o.self, client, relay, c.Logger)

	o.notices = &events.Notices{Product: o.started.Identity.Product, Hook: notifyHook, Log: c.Logger}
	o.events = events.New(events.Config{
		Ended:       endedHook,
		Notify:      notifyHook,
		NotifyCalls: &o.notices.Calls,
		Store:       store,
		Record:      o.record,
		Log:         c.Logger,
	})
}

// buildFiles creates the components that manage this machine's binaries, data copies and archives.
func (o *Orchestrator) buildFiles(machine precheck.Machine, store tracking.Store, client peer.Client) {
	c := &o.c
	o.binaries = binaries.New(binaries.Config{
		Started:    o.started,
		Replacer:   innerReplacer{c.Replacer},
		Builtin:    asBuiltin(c.Replacer),
		Companions: c.Companions,
		Copier:     c.Capabilities,
		Log:        c.Logger,
	})
	o.data = turn.NewData(o.started, turn.DataConfig{
		Files:       c.Started.data,
		HasReadable: c.hasOwnReadable(),
		Replicated:  turn.ReplicatedIn(c.Cluster),
		Log:         c.Logger,
	})

	o.trust = staging.Trust{Configured: c.policy(o.started), Journal: o.started.Journal}

	// Only a fleet shares a store of archives, and only its members roll back by installing an older archive.
	// The versions on disk limit how old that archive may be.
	var openShared func(context.Context, archive.Digest) (io.ReadCloser, error)
	if o.fleet != nil {
		o.trust.OnDisk = o.binaries.OnDisk
		openShared = o.fleet.Open
	}

	o.staging = staging.New(staging.Config{
		Self:      o.self,
		StartedAt: o.started.At,
		Archives:  c.Archives,
		Machine:   machine,
		Trust:     o.trust,
		Slots:     c.UploadSlots,
		Timeout:   c.StageTimeout,
		Prune:     turn.Pruner(o.binaries, o.data, c.Logger),
		Record:    o.record,
		Tracking:  store,
		Cluster:   c.Cluster,
		Peers:     client,
		Shared:    openShared,
		Life:      o.life,
		Log:       c.Logger,
	})
}

// buildAnalysis creates the components that judge a binary by its traffic, its replica and its replication progress.
func (o *Orchestrator) buildAnalysis(store tracking.Store) {
	c := &o.c
	o.responder = response.New(response.Config{
		Self:     o.self,
		Started:  o.started,
		Sockets:  c.Restart.Control,
		Observe:  o.observe,
		Rollback: o.Rollback,
		Record:   o.record,
		Peers:    o.peers,
		Log:      c.Logger,
	})

	o.canary = canary.New(c.withMeasurements(canary.Config{
		Self:    o.self,
		Started: o.started,
		Wake:    o.record.Wake,
		Log:     c.Logger,
		Ready:   func() bool { return o.health.StartTook() > 0 },
		Sampled: func(s traffic.Sample, r *rule.Resources) { o.successor.Sample(s, r) },
	}))

	o.integrity = integrity.New(integrity.Config{
		Started:  o.started,
		Cluster:  c.Cluster,
		Store:    store,
		Peers:    o.peers,
		Canary:   o.canary,
		Wake:     o.record.Wake,
		Log:      c.Logger,
		Checksum: c.Checksum,
	})

	o.progress = progress.New(progress.Config{Cluster: c.Cluster, Record: o.record, Peers: o.peers, Log: c.Logger})
}

// buildRun creates the components that check, carry out and monitor upgrades, rollbacks and rolling restarts.
func (o *Orchestrator) buildRun(machine precheck.Machine) {
	c := &o.c
	parts := o.turnParts(machine)
	app := &departure.App{
		Member:       o.self,
		Restart:      c.Restart,
		Busy:         c.Busy,
		Drain:        c.Drain,
		Stop:         o.integrity.ExcuseRefusal(c.Stop),
		Deferred:     c.Started.runDeferred,
		Log:          c.Logger,
		BusyTimeout:  c.BusyTimeout,
		DrainTimeout: c.DrainTimeout,
		StopTimeout:  c.StopTimeout,
		GraceTime:    c.GraceTime,
	}

	o.checker = turn.NewChecker(parts, turn.CheckConfig{
		Machine:      machine,
		ProbeTimeout: c.ProbeTimeout,
		Readable:     c.Readable,
		InFleet:      o.fleet != nil,
		Limits:       c.limits(),
	})
	o.buildSuccessor()

	o.trial = turn.NewTrial(parts, turn.TrialConfig{
		Limits:    c.limits(),
		Checker:   o.checker,
		Watched:   machine.Watched,
		Confirm:   c.Restart.Confirm,
		Lend:      c.Restart.Lend,
		Sockets:   c.Restart.Control,
		Responder: o.responder,
	})
	o.shutdown = turn.NewShutdown(app, o.life, c.Logger)
	o.turn = turn.New(parts, turn.Config{
		App:          app,
		Committed:    c.Committed,
		RestartLease: c.RestartLease,
		Checker:      o.checker,
		Trial:        o.trial,
		Shutdown:     o.shutdown,
	})

	// A rolling restart has no waves, so only MaxDown applies to it.
	restartRules := c.rules()
	restartRules.Rollout = tracking.Rollout{MaxDown: c.Rollout.MaxDown}
	o.rolling = rolling.New(rolling.Config{
		Parts:        parts,
		App:          app,
		Turn:         o.turn,
		Checker:      o.checker,
		ProbeTimeout: c.ProbeTimeout,
		Old:          o.old,
		Retired:      o.asOld.Retired(),
		Observe:      o.observe,
		Report:       o.machineReport,
		Rules:        restartRules,
		Skip:         c.SkipChecks,
		BeforeStart:  c.inCatchUp,
		Confirm: func(ctx context.Context, v *decide.View, witnesses []cluster.Member) {
			o.progress.Confirm(ctx, v, witnesses, peer.Question{})
		},
	})
}

// turnParts returns the lower components, which the checker, the trial, the turn and the rolling restart share.
func (o *Orchestrator) turnParts(machine precheck.Machine) turn.Parts {
	c := &o.c
	nextUpgrade := nextupgrade.New(nextupgrade.Config{
		Started:      o.started,
		Machine:      machine,
		ProbeTimeout: c.ProbeTimeout,
		BeforeStart:  c.inCatchUp,
		ArchiveKeys:  c.Keys,
		FeedKeys:     c.FeedOptions.Keys,
		FeedBuiltIn:  c.feedBuiltIn,
		FeedFromEnv:  c.feedFromEnv,
		FeedDir:      c.feedDir,
		Feed:         func() (string, *feed.Signed) { return o.feed.Copy() },
		ReadCopy:     autoupdate.ReadCopy,
	})

	return turn.Parts{
		Self:        o.self,
		Zone:        c.Zone,
		Started:     o.started,
		Cluster:     c.Cluster,
		Log:         c.Logger,
		Record:      o.record,
		Peers:       o.peers,
		Health:      o.health,
		Staging:     o.staging,
		Release:     o.staging.Verified,
		Trust:       o.trust,
		Binaries:    o.binaries,
		Data:        o.data,
		Output:      &o.output,
		Life:        o.life,
		Canary:      o.canary,
		Notices:     o.notices,
		Integrity:   o.integrity,
		NextUpgrade: nextUpgrade,
	}
}

// buildSuccessor creates the component that judges a new binary as the leader. It needs o.checker.
func (o *Orchestrator) buildSuccessor() {
	o.successor = successor.New(successor.Config{
		Self:            o.self,
		Started:         o.started,
		Cluster:         o.c.Cluster,
		Peers:           o.peers,
		Canary:          o.canary,
		Meter:           o.c.Restart.Traffic,
		Rejections:      o.integrity.Rejections,
		WhyNoRollback:   o.checker.WhyNoRollback,
		MinHealthy:      o.c.MinHealthy,
		Damaged:         o.integrity.Damaged,
		DamagedAsLeader: o.integrity.DamagedAsLeader,
		LastRun:         o.lastRun,
		Unready:         o.health.Failing,
		InFleet:         o.fleet != nil,
		Wake:            o.record.Wake,
		Log:             o.c.Logger,
	})
}

// buildBake creates the component that observes a binary after it was accepted.
func (o *Orchestrator) buildBake() {
	o.bake = bake.New(bake.Config{
		Self:          o.self,
		Started:       o.started,
		LastRun:       o.lastRun,
		WhyNoRollback: o.checker.WhyNoRollback,
		Unreadable:    o.checker.Unreadable,
		Disabled:      o.c.StartLimit < 0,
		Vouches:       o.checker.Vouches,
		Unserved:      o.canary.Unserved,
		MinHealthy:    o.c.MinHealthy,
		Cluster:       o.c.Cluster,
		Record:        o.record,
		Health:        o.health,
		Peers:         o.peers,
		Notices:       o.notices,
		Log:           o.c.Logger,
	})
}

// buildRequests creates the component that carries out the requests of operators. It needs all other components.
func (o *Orchestrator) buildRequests() {
	c := &o.c

	// Clients need to know of a long Stop hook, because this member may be unreachable while it stops. That applies
	// only to a restart without overlap, in which no other process serves meanwhile.
	var longStop time.Duration
	if c.Stop != nil && c.StopTimeout > defaultStopTimeout && !c.Restart.Overlaps {
		longStop = c.StopTimeout
	}

	o.requests = requests.New(requests.Config{
		Self:    o.self,
		Zone:    c.Zone,
		Started: o.started,
		Cluster: c.Cluster,
		Log:     c.Logger,

		Rules:      c.rules(),
		Rollout:    c.Rollout,
		BakeTime:   c.BakeTime,
		SkipChecks: c.SkipChecks,

		Restart:       c.Restart,
		LongStop:      longStop,
		MaxArchive:    o.MaxArchive(),
		Disabled:      c.disabledBy,
		Packaged:      o.isPackaged(),
		Drains:        c.Drain != nil,
		Startable:     c.Startable != nil,
		NoRollback:    c.StartLimit < 0,
		AllowUnsigned: c.AllowUnsigned,

		Life:      o.life,
		Record:    o.record,
		Health:    o.health,
		Peers:     o.peers,
		Events:    o.events,
		Binaries:  o.binaries,
		Data:      o.data,
		Trust:     o.trust,
		Staging:   o.staging,
		Output:    &o.output,
		AsOld:     o.asOld,
		Old:       o.old,
		Canary:    o.canary,
		Integrity: o.integrity,
		Progress:  o.progress,
		Checker:   o.checker,
		Turn:      o.turn,
		Rolling:   o.rolling,
		Bake:      o.bake,
		Feed:      o.feed,
		Fleet:     o.fleet,

		Observe:        o.observe,
		ObserveOwn:     o.observeOwn,
		ProbeUnhealthy: o.probeUnhealthy,
		LocalReport:    o.localReport,
		LocalWait:      o.localWait,
	})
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
		Product:       s.Identity.Product,
		Program:       s.Program.Base(),
		Names:         c.alternateNames(),
		Platforms:     []archive.Platform{s.Platform()},
		Keys:          c.Keys,
		Threshold:     c.Threshold,
		AllowUnsigned: c.AllowUnsigned,
		MaxSize:       c.MaxArchive,
		MaxUnpacked:   c.MaxUnpacked,
	}
}

// machine returns the fixed inputs for the pre-upgrade checks of this machine.
func (c Config) machine(s *guard.Started, customReplacer bool) precheck.Machine {
	return precheck.Machine{
		Member:         string(c.Cluster.Self()),
		Program:        s.Program,
		Names:          c.alternateNames(),
		Platform:       s.Platform(),
		Companions:     c.Companions,
		CustomReplacer: customReplacer,
		Version:        s.Identity.Version,
		Copier:         c.Capabilities,
		Method:         c.Restart,
		Certificates:   &s.Certificates,
		Store:          c.StoreDir,
		Skip:           c.SkipChecks,
		StartLimit:     c.StartLimit,
		Watched:        c.needsWatchdog(s),
		NoHook:         c.Ready == nil,
		SkipsDeferred:  c.skipsDeferredCalls(),
		Startable:      c.Startable,
		StartableCalls: new(cutoff.Hook),
		Privileges:     s.Start.Privileges,
		Disabled:       c.disabledBy,
		LateData:       c.Started.lateData,
		Grant:          precheck.GrantOf(s.Program.Path, gainedCapabilities(s), s.Start.Privileges),
	}
}

// gainedCapabilities returns the file capabilities of the binary that have taken effect in this process.
func gainedCapabilities(s *guard.Started) capabilities.Set {
	if s.Privileges == nil {
		return 0
	}
	return s.Privileges.Expected(s.Program.Path) & s.Privileges.Attainable
}

// withMeasurements returns analysis with its sources of traffic and resource data added.
func (c Config) withMeasurements(analysis canary.Config) canary.Config {
	// An application that skips canary analysis needs no measurements.
	if slices.Contains(c.SkipChecks, api.CheckCanary) {
		if meter := c.Restart.Traffic; meter != nil {
			meter.Disable()
		}
		return analysis
	}

	// Outside a fleet, a leader's traffic may differ from a follower's, so the analysis has to know who leads.
	if c.Fleet == nil {
		analysis.Cluster = c.Cluster
	}

	analysis.Sockets = c.Restart.Control
	analysis.Meter = c.Restart.Traffic
	if slices.Contains(c.SkipChecks, api.CheckResponseContent) {
		analysis.Meter.DisableInspection()
	}

	// Resource usage is measured per process. Only a booted server has its process to itself; in a test it may not.
	if analysis.Started.Booted {
		analysis.Usage = traffic.ReadUsage
	}
	return analysis
}

// limits returns the crash and time limits for the trial of the next binary.
func (c Config) limits() turn.Limits {
	return turn.Limits{
		StartLimit:     c.StartLimit,
		StartTime:      c.StartTime,
		MinHealthy:     c.MinHealthy,
		MemberTimeout:  c.MemberTimeout,
		ConfirmTimeout: c.ConfirmTimeout,
		Adaptive:       c.adaptiveConfirm,
	}
}
