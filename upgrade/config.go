package upgrade

import (
	"context"
	"net/http"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A Config configures an [Orchestrator]. Its fields are grouped by topic, beginning with those that most servers need.
// All hooks are optional, and a zero limit selects its default. A hook that outlasts its limit may be abandoned, and is
// not called again until it has returned. docs/reference/settings.md lists the limits, and what a panic means.
//
// Packages httpserver and daemon expose a Config as their Upgrade field and fill in the wiring, so a standalone server
// typically sets only hooks such as Ready and Stop.
//
// If you call [New] yourself, set Started, Archives, Cluster, Tracking, Restart, and either Keys or AllowUnsigned. A
// cluster also requires PeerClient. In a fleet, Fleet replaces Cluster, Tracking and PeerClient.
type Config struct {
	// # Releases
	//
	// Keys are the public keys that may sign release archives. Either Keys or AllowUnsigned is required.
	Keys []archive.PublicKey

	// Threshold is the number of different keys that must have signed an archive. The default is 1.
	Threshold int

	// AllowUnsigned also accepts unsigned archives. Each use is logged and shown in the status. The setting permanently
	// loses its effect once a signed release has been installed on this machine.
	AllowUnsigned bool

	// Feed enables automatic updates. It is the URL or directory of the signed list of releases that "upgrade publish"
	// writes. The server only announces new releases until an operator sets a policy, and always requires them to be
	// signed.
	//
	// The environment variable PRODUCT_FEED, such as KVD_FEED for the product kvd, overrides this field. If the result
	// is empty or "off", no request is ever made.
	Feed string

	// FeedOptions holds the advanced settings for Feed.
	FeedOptions FeedOptions

	// # Health and shutdown hooks
	//
	// Ready returns nil if the server is working. Without this hook, a running server counts as healthy.
	//
	// A new binary is accepted once it has been continuously ready for MinHealthy. A server that is not ready is not
	// upgraded, unless the operator skips the check "server-ready". Ready is therefore also called on every member for
	// a check, a plan and a start, again before the member changes its files, and when other members ask. Each call is
	// limited to five seconds, and calls never overlap.
	Ready func(ctx context.Context) error

	// Stop closes stores and child processes, right before the binary is replaced and the process restarts. It is never
	// undone, and must not remove the server from its cluster. Call your server's own Shutdown here: listeners and
	// packet connections of [restart.Sockets] stay open for the next binary even if Stop closes them.
	//
	// With packages httpserver and daemon, Stop takes the place of main's deferred calls, which a restart otherwise runs.
	//
	// Stop is limited by StopTimeout. If it fails or times out, the run's result reports that work was cut. A rollback
	// continues without a Stop that exceeds StopTimeout or would use up RestartLease.
	//
	// In a hand-over (Restart.Overlaps), the old process keeps serving while the new one starts, and the restart
	// method's own hooks replace Drain and Stop. With every method, however, a failing new binary calls both before it
	// rolls itself back, and continues without them if they time out.
	Stop func(ctx context.Context) error

	// Drain stops accepting clients before a restart. It returns once no request is in flight, with a function that
	// resumes accepting. Packages httpserver and daemon default to [restart.Sockets.Drain]. Otherwise, if Drain is nil,
	// the restart waits for GraceTime instead.
	//
	// A cluster member drains before it asks the leader for permission to restart, and calls undo if that is refused. A
	// standalone server drains as late as possible, right before Stop.
	//
	// If Drain fails or exceeds DrainTimeout, the upgrade fails. A rollback continues instead, and aborts the requests
	// in flight. If you wrap restart.Sockets.Drain, pass ctx to it, so that it can give up early for a slow request,
	// and count those that it aborts.
	Drain func(ctx context.Context) (undo func(), err error)

	// Startable returns nil if the server could start again now: its configuration would load, and the files that it
	// reads at startup still exist. A failure here would stop both the new binary and a rollback, so an error refuses
	// the upgrade or rolling restart, unless the operator skips the check "next-start".
	//
	// It is called for a check, a plan and a start, before this member drains, and again before Stop if seconds have
	// passed since. It must change nothing, and is limited to ten seconds. A panic counts as an error. A timeout does
	// not refuse a rollback, and neither does an error of x509.Certificate.Verify. An operator's rollback is only warned
	// of any error, since the settings may already be those of the previous version.
	//
	// If Startable is nil, the check warns about privileges that the server has dropped since it started. Otherwise the
	// hook is trusted to know whether the next start needs them.
	Startable func(ctx context.Context) error

	// Busy postpones this member's upgrade while it returns a reason, such as "a backup is running". Other members go
	// first, and the status shows the reason's first 200 characters. Busy is called when the member's turn begins,
	// right before Drain, and every five seconds while it returns a reason. Work that starts after the last call is
	// left to Drain and Stop.
	//
	// The upgrade proceeds after BusyTimeout, or if the operator resumes the waiting run or skips the check "busy".
	// Busy is not called for a rollback, or on an outdated fleet member. It is limited to two seconds; a timeout or a
	// panic counts as not busy.
	Busy func(ctx context.Context) (reason string)

	// # Logging and notifications
	//
	// Logger receives the library's log messages. The default is hclog's default logger, named "upgrade".
	Logger Logger

	// Ended receives the result of each upgrade or rollback, whether it finished, failed or was cancelled. Only the
	// leader calls it, and each call is limited to 30 seconds. Package notify provides a webhook for it.
	//
	//   - After an error it is retried, with growing delays, until it returns nil or [ErrGivenUp]. The result stays in
	//     the shared record until then, even across later runs, so another process continues if this one exits.
	//   - If the error has a method RetryAfter() time.Duration, the delay is at least that long, up to an hour.
	//   - It may be called twice with the same Ending.ID, even by two processes at the same time.
	//   - The first call may report a run that ended before the application had this hook.
	Ended func(ctx context.Context, e Ending) error

	// Notify receives all events other than the end of a run: a run has started or needs an operator, a release fails
	// its probe, a new release is available, the feed or an automatic update has a problem, an alarm is raised,
	// or this member is too old for its fleet's data.
	//
	// Each call is limited to 30 seconds, and errors are retried as for Ended. Notify may be called twice with the same
	// Notice.ID, and from two goroutines at once.
	Notify func(ctx context.Context, n Notice) error

	// # Wiring: required by New, but filled in by packages httpserver and daemon
	//
	// Started is the result of [Boot].
	Started *Started

	// Archives is this member's local store for release archives, such as the result of [archive.OpenDir]. The
	// Orchestrator deletes everything in it that it does not need.
	Archives archive.Store

	// Cluster lists the members and their leader, as this member sees them. Use [cluster.Single] for a standalone
	// server.
	Cluster cluster.Membership

	// Tracking stores the record, the upgrade state that all members share. A standalone server can use
	// [tracking.NewFile].
	Tracking tracking.Store

	// Restart is the method that restarts the server into the installed binary, such as [restart.Sockets.Exec].
	Restart restart.Method

	// # Automatic rollback
	//
	// MinHealthy is how long a new binary must stay healthy to be accepted. The default is 10 seconds.
	//
	// Canary analysis, which compares the binary's traffic with that of the previous one, may prolong this trial. Under
	// traffic, the trials of the canary and of the new leader take a minute, or MinHealthy if that is longer.
	//
	// A value below the default also shortens those two trials, which suits tests. They are then prolonged only while
	// requests are failing, for at most a minute while they are missing, and for the canary of an automatic update.
	MinHealthy time.Duration

	// ConfirmTimeout is how long a new binary has, from its start, to complete MinHealthy before it is rolled back.
	// Unhealthy time adds up across restarts. Once Run has been called, time in which the record is unreadable does not
	// count, unless other members can read it. [Started.StillStarting] resets the limit. The limit still applies if the
	// run ends first, because the end of a run accepts no binary.
	//
	// With raftcluster.Wrap, WrapEntries or raftnode, reading the snapshot in Restore and applying the backlog reset
	// the limit too, up to MemberTimeout. In a rolling restart only the backlog does, so allow for a long restore.
	//
	// If MemberTimeout is set, the default is half of it, but at least twice MinHealthy. Otherwise that value is only
	// the upper bound, and the default is ten times as long as the running binary took to become ready, but at least
	// MinHealthy plus two minutes.
	ConfirmTimeout time.Duration

	// StartLimit is the number of failed starts after which a new binary is rolled back. The default is 3. A negative
	// value disables automatic rollback.
	//
	// As many crashes roll back an accepted binary during its run and BakeTime. In the rest of its observation, until
	// ten minutes after the run, they do so only if Readable vouches for the data.
	StartLimit int

	// StartTime is how long a new binary must keep running for its start not to count as failed. The default is one
	// minute. A requested shutdown ([Started.AskedToEnd]) never counts as a failed start.
	StartTime time.Duration

	// BakeTime is how long after an upgrade the members roll back a failing binary, unless a database lacks a hook. The
	// default is one hour for automatic updates, and otherwise none. The binary is rolled back, once, if it crashes
	// StartLimit times, or is not ready for five minutes or half of BakeTime. In this time, every exit counts as a
	// crash unless [Started.AskedToEnd] was called.
	BakeTime time.Duration

	// Watch selects when a watchdog process monitors a new binary, in its trial and observation. After a crash or hang,
	// it restarts the server or rolls it back. By default, it does so if no supervisor is detected.
	Watch Watch

	// # Data format changes
	//
	// Readable returns nil if the given version, which ran earlier, can read the server's current data. A rollback
	// calls it on each member before changing any, and is refused if it returns an error or takes more than ten
	// seconds. If Readable is nil, every version is assumed to be compatible unless [Started.NoWayBack] was called.
	// That is not assumed of an SQLite or bbolt file that the server writes to: without Readable, or a hook of package
	// datacopy, an operator's upgrade is refused, and any other copies the file. See docs/reference/data.md.
	//
	// An error also prevents automatic rollback, and a nil result vouches for the data: see StartLimit and
	// [AlwaysReadable]. For these purposes, a new binary calls Readable every two seconds while it is on trial or
	// observed, but only every 30 seconds in a bake time after the run. Calls may overlap.
	Readable func(ctx context.Context, version string) error

	// Committed is called after [Orchestrator.Commit], when no member runs or keeps the previous binary, so that you
	// can safely change the format of your data. Its context ends after ten seconds, but the call is never abandoned:
	// until it returns, this member begins no upgrade or restart, and the status says so. Everything else goes on. At
	// shutdown, [Orchestrator.Run] waits up to StopTimeout for it.
	//
	// A call that fails or is interrupted is repeated until this member's next upgrade begins, and even one that has
	// succeeded may be repeated after a restart. A member that is down until the next archive is staged gets no call.
	// Later releases must therefore cope with unfinished work.
	Committed func(ctx context.Context) error

	// # Clusters
	//
	// PeerClient sends this member's requests to other members, for their state and for archives. It is required in a
	// cluster. Its transport must supply credentials that their Authorize function accepts for httpapi.RightPeer.
	PeerClient *http.Client

	// PeerPath is the URL path, below each member's Addr, that serves requests from other members. The default is
	// [DefaultPeerPath].
	PeerPath string

	// UploadSlots is the number of members that may download an archive from this one at a time. The default is 2.
	UploadSlots int

	// Checksum lets an upgrade detect a release that corrupts replicated state. It returns a checksum of this member's
	// replica as of a write to Tracking, which must share a log with the application's data. at is the revision that
	// Load returns for that write on this member. The member has applied the write, and may have applied later ones,
	// which must not affect the sum.
	//
	// Before a canary is accepted, its sum is compared with those of the old voters: see
	// docs/reference/cluster-trials.md. Only sums with the same scheme are compared, so change that name whenever a
	// release changes the sum of an unchanged state.
	//
	// Each call is limited to 30 seconds, and calls never overlap. An error, a panic, an empty sum or a result above 1
	// KiB counts as no response, and the run is held if too few members respond. Checksum cannot be used with Fleet.
	// With hashicorp/raft, implement raftcluster.Checksummer instead, which this field would override.
	Checksum func(ctx context.Context, at tracking.Revision) (scheme string, sum []byte, err error)

	// # Fleets and waves
	//
	// Fleet makes this server one of several identical replicas that coordinate through a shared database. It replaces
	// Cluster, Tracking and PeerClient. The server joins when Run begins, and leaves when the context of Run is done,
	// unless it is restarting. See docs/guides/fleet.md.
	Fleet Fleet

	// MemberID identifies this server in its Fleet, and must be unique among running servers. The default is the host
	// name with a random suffix, and is stored next to the binary.
	MemberID cluster.MemberID

	// MinAvailable is how many other members of the Fleet must serve while one restarts: a count such as "3", or a
	// percentage of all members such as "75%", rounded up. The default is half of the members, rounded down.
	MinAvailable string

	// Rollout sets how many members upgrade concurrently, and how many may fail, in runs that are started on this
	// member. The operator's options override it. The zero value upgrades one member at a time. FetchByWave cannot be
	// set here. See docs/reference/waves.md.
	Rollout tracking.Rollout

	// Zone is this server's failure domain, for Rollout.ByZone. It may have up to 63 letters, digits and ._-/:
	// characters. All servers without a Zone count as one zone.
	Zone string

	// # Time and size limits
	//
	// DrainTimeout limits each call of Drain. The default is 30 seconds. In the rollback of a binary whose requests
	// hang, the limit is at most three seconds.
	DrainTimeout time.Duration

	// StopTimeout limits Stop. The default is 30 seconds, or five in the automatic rollback of a binary whose requests
	// hang. A value above 30 seconds also raises the defaults of RestartLease and MemberTimeout.
	StopTimeout time.Duration

	// BusyTimeout is how long Busy and long requests can postpone an upgrade, from the first reason. The default is one
	// hour. A drain would keep all new clients waiting for a slow request, so the server waits for those while it still
	// accepts. A request that makes no progress gets at most two minutes: see docs/reference/lifecycle.md.
	BusyTimeout time.Duration

	// StageTimeout limits the distribution of an archive to all members. The default is 10 minutes.
	StageTimeout time.Duration

	// MemberTimeout limits the upgrade of one member. The default is one hour, and at least three times MinHealthy.
	MemberTimeout time.Duration

	// RestartLease is how long the leader's permission to restart stays valid. The default is 30 seconds, and the
	// maximum is MemberTimeout.
	RestartLease time.Duration

	// ProbeTimeout limits the probe, the brief start of a new binary to query its version. The default is 10 seconds.
	ProbeTimeout time.Duration

	// GraceTime is the delay before a restart if Drain is nil, which lets the last responses go out. The default is two
	// seconds.
	GraceTime time.Duration

	// MaxArchive is the maximum size of an archive in bytes. The default is 512 MiB.
	MaxArchive int64

	// MaxUnpacked is the maximum size of an archive's unpacked contents in bytes. The default is 1 GiB.
	MaxUnpacked int64

	// # Installing the binary
	//
	// ProgramName is the binary's name in archives. It is needed only if that differs from both the name of the running
	// file and the product. The server looks for its file name first, then ProgramName, then the product.
	ProgramName string

	// Companions are the base names of other binaries that the default Replacer replaces together with the server's, if
	// they are in the same directory.
	Companions []string

	// Capabilities copies Linux file capabilities from the old binary to the new one, for the default Replacer. The
	// default is [capabilities.File].
	Capabilities capabilities.Copier

	// Replacer installs new binaries. The default is an [Executable] for Started.Program.
	Replacer Replacer

	// StoreDir is the local directory in which a custom Archives store keeps its files. An archive is refused if it
	// does not fit on that disk. If StoreDir is empty, free space is checked only for an [archive.Dir].
	// Under PRODUCT_NO_UPGRADE, this directory or that of the archive.Dir also records [Started.NoWayBack].
	StoreDir string

	// # Disabling checks and upgrades
	//
	// SkipChecks lists the IDs of checks that are always skipped, as if the operator had requested it. It applies to
	// all members in upgrades that are started here, and to this member in any other. Use it if a check is wrong about
	// your machine, or if clients cannot skip checks.
	//
	// The ID "canary-analysis" turns off the measuring and comparing of this server's traffic: see
	// docs/reference/canary.md. In a cluster it also turns off counting the crashes of upgraded members, the leader's
	// trial, the snapshot trial and the comparison of replicas. The IDs "leader-trial" and "snapshot-trial" each turn
	// off only that trial: see docs/reference/cluster-trials.md. With "response-content", the analysis never reads the
	// body of a response.
	SkipChecks []string

	// Disabled, if not nil, turns upgrades off and gives the reason, such as a missing key file. Upgrades are refused
	// with this error, the feed is not polled, and Keys may be empty. A new binary on trial is rolled back.
	//
	// PRODUCT_NO_UPGRADE=1 in the environment also refuses upgrades and stops the feed, but lets a trial continue.
	// Neither prevents a rollback. With the variable, Keys may be empty too, and only it allows RestartOptions.Installed.
	Disabled error

	// These fields are set by withDefaults and CatchUp.
	feedDir         string // FeedOptions.Dir, even if there is no feed
	feedBuiltIn     bool   // the application has set Feed
	feedFromEnv     bool   // the environment overrides Feed, or upgrades are disabled
	adaptiveConfirm bool   // ConfirmTimeout depends on the running binary's startup time
	inCatchUp       bool   // the engine runs before the application, and cannot measure its startup
	packaged        bool   // PRODUCT_NO_UPGRADE is set
	disabledBy      error  // Disabled, or the error for PRODUCT_NO_UPGRADE
}

// ErrGivenUp stops the retries of a notification. The [Config.Ended] hook returns it, possibly wrapped, if it should
// not be called again for the same run.
var ErrGivenUp = events.ErrGivenUp

// DefaultPeerPath is the default of [Config.PeerPath]: the URL path at which a handler of package httpapi with the
// default prefix serves requests from other members.
const DefaultPeerPath = peer.DefaultPath

// A Logger receives the library's log messages, each followed by alternating keys and values. Both hclog.Logger and
// [*log/slog.Logger] implement it.
//
// The library makes each call in a separate goroutine and waits at most two seconds for it. While a call blocks for
// longer, further lines are dropped and counted.
type Logger interface {
	Debug(msg string, args ...any)
	Info(msg string, args ...any)
	Warn(msg string, args ...any)
	Error(msg string, args ...any)
}
