package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A Config says how an Orchestrator works. Started, Archives, Cluster, Tracking and
// Restart are required, and either Keys or AllowUnsigned. In a cluster PeerClient is
// required, too. Fleet takes the place of Cluster, Tracking and PeerClient.
type Config struct {
	Started  *Started           // from Boot
	Archives archive.Store      // where the local member keeps archives
	Cluster  cluster.Membership // the local member's view
	Tracking tracking.Store     // shared by all members
	Restart  restart.Method     // starts the server over with the program then at its path

	// Fleet makes this server one of equal ones that come and go: see docs/fleet.md. It joins when Run
	// begins, and leaves when the context of Run is done, unless it is restarting.
	//
	// MemberID names it there. If it is empty, it is the host name and a random part, which is kept
	// beside the program. No two servers that run may have the same one.
	//
	// MinAvailable is how many others must serve while one restarts: a number such as "3", or a share of
	// all members such as "75%", rounded up. If it is empty, it is half of them, rounded down.
	Fleet        Fleet
	MemberID     cluster.MemberID
	MinAvailable string

	// Rollout is how runs that begin here go through the members, where the operator does not say: see
	// docs/waves.md. The zero value is one at a time. FetchByWave cannot be set here.
	//
	// Zone is the failure domain of this server, for Rollout.ByZone: at most 63 letters, digits and ._-/:
	// characters. Servers without one count as one zone.
	Rollout tracking.Rollout
	Zone    string

	// PeerClient makes the requests between members: how a member is, and archives. Its
	// transport carries the credentials that the Authorize function of the others accepts
	// for RightPeer. PeerPath is the path of these routes below the Addr of a member;
	// DefaultPeerPath if empty.
	PeerClient *http.Client
	PeerPath   string

	// Replacer installs the new program; an Executable of Started.Program if nil.
	//
	// Capabilities and Companions are settings of that Executable. Capabilities gives the
	// new file the capabilities of the old one; capabilities.File if nil. Companions are
	// the base names of other programs that are replaced together with the server, if
	// they are in its directory.
	Replacer     Replacer
	Capabilities capabilities.Copier
	Companions   []string

	// ProgramName is what the program is called in archives. It is needed only if that is
	// neither the name of the running file nor the product. A server looks for the name
	// of its file first, then for this one, then for the product.
	ProgramName string

	// Keys may sign archives. Threshold says how many different keys must have signed
	// one; 1 if zero.
	//
	// With AllowUnsigned unsigned archives are accepted, too. That is logged at each use
	// and shown in the status. It ends for good once a signed release was installed on
	// this machine.
	Keys          []archive.PublicKey
	Threshold     int
	AllowUnsigned bool

	// Feed is the URL or the directory of the signed list of releases that "upgrade publish"
	// writes; "" for none. The variable PRODUCT_FEED of the environment goes first: KVD_FEED for
	// the product kvd. With "off" no request is ever made. The server only tells of new releases
	// until an operator sets a policy, and always needs signatures for them.
	Feed        string
	FeedOptions FeedOptions
	feedDir     string // FeedOptions.Dir, also if there is no feed
	feedBuiltIn bool   // the application has set Feed
	feedFromEnv bool   // the environment overrides it

	// Notify is told of all but the end of a run: that a run has started or waits for a person, that a release
	// fails its trial start, of a new release, of trouble with the feed or an automatic upgrade, of
	// an alarm in the bake time, and that this member is too old for the data of its fleet.
	// It has thirty seconds. After an error it is called again, as
	// Ended is. It may be called twice for one Notice.ID, and by two goroutines at once.
	Notify func(ctx context.Context, n Notice) error

	// Drain makes clients leave. It returns when no request is in flight any more, with a
	// function that lets clients in again. A member of a cluster asks for its restart
	// after Drain, and calls undo if that is refused. A server that is alone calls Drain
	// as late as possible, right before Stop. If Drain is nil, the restart waits GraceTime,
	// so that the last answers get out.
	//
	// A rollback goes on if Drain fails or outlasts DrainTimeout, and cuts the requests in
	// flight. Pass ctx on to restart.Sockets.Drain, which then counts them.
	Drain func(ctx context.Context) (undo func(), err error)

	// Stop closes stores and child processes, just before the program is replaced and the
	// process restarts. Nothing is undone after it. It has StopTimeout. It must not
	// remove the server from its cluster. A rollback goes on without a Stop that outlasts
	// StopTimeout, or would use up RestartLease. If Stop fails or is late, the result of
	// the run reports that work was cut. If StopTimeout is zero, Stop has five seconds in the
	// automatic rollback of a binary whose requests hang.
	//
	// It is the place for a server's own Shutdown. What it closes of the listeners and packet
	// connections of restart.Sockets stays open for the next program.
	//
	// If the old process serves on while the next one starts (Restart.Overlaps), neither
	// Drain nor Stop is called before the restart: the Method has hooks of its own. But
	// both are called, whatever the Method, if a new program is no good and puts the
	// previous one back. If their time is up then, it goes on without them.
	Stop func(ctx context.Context) error

	// Ready reports whether this program serves; nil if it does so as soon as it runs.
	//
	// A server that is not ready is not upgraded, unless the operator skips the check
	// server-ready. So Ready is called on every member for check, for plan and at the
	// start; once more before a member changes its files; and on the new program until it
	// was ready for MinHealthy without a break. Other members may ask for it too. It has
	// five seconds, and is never called more than once at a time.
	Ready func(ctx context.Context) error

	// Busy puts off the upgrade of this member while it returns a reason, such as "a backup is
	// running". Other members go first, and the status shows the first 200 characters. It is
	// called when the turn begins, again right before Drain, and every five seconds while it
	// returns a reason. Work that starts after the last call is left to Drain and Stop.
	//
	// The upgrade goes on BusyTimeout after the first reason, or if the operator resumes the
	// waiting run or skips the check busy. Busy is not called for a rollback, or on a member that
	// is outdated. It has two seconds; a timeout or a panic counts as not busy.
	Busy func(ctx context.Context) (reason string)

	// Startable reports whether the server could start again now: whether its settings
	// would load, and the files that it reads at a start are still there. What stops the new
	// program at its start stops the previous one too when that is put back. So an error
	// refuses the upgrade, unless the operator skips the check next-start. It stops a rolling
	// restart in the same way: see Orchestrator.Restart.
	//
	// It is called for check and plan, when a run starts, and in the turn of this member
	// before Drain, and again before Stop if that is seconds later. It has ten seconds, and
	// changes nothing. A panic counts as an error. A timeout does not refuse a rollback.
	//
	// If it is nil, the check warns of rights that the server has dropped since its start.
	// Otherwise Startable is taken to know whether the next start needs them.
	Startable func(ctx context.Context) error

	// Readable reports whether the program of the given version, which ran before, can
	// read the data of the server as they are now. A rollback asks this on each member
	// before it changes any, and is refused with the error that Readable returns. If it is nil,
	// every version can read them, unless NoWayBack was called. It has ten seconds; a timeout
	// refuses the rollback.
	//
	// An error also forbids automatic rollback. For that, a new binary calls it every two seconds
	// until the upgrade ends, and every half minute in the rest of a bake time.
	Readable func(ctx context.Context, version string) error

	// Checksum returns a checksum of this member's own replica as it was at a write to Tracking, which must share a
	// log with the application's data. at is the revision that Load returns for that write on this member. The member
	// has applied the write, and may have applied later ones, which must not affect the sum.
	//
	// Before a canary is accepted, its sum is compared with those of the old voters: see docs/cluster-trials.md. Only
	// equal schemes are compared, so change that name whenever a release changes the sum of an unchanged state.
	//
	// It has half a minute, and is never called more than once at a time. An error, a panic, an empty sum, or a result
	// above 1 KiB counts as no answer, and the run is held if too few members answer. It cannot be used with Fleet.
	// With hashicorp/raft, implement raftcluster.Checksummer instead, which this field would override.
	Checksum func(ctx context.Context, at tracking.Revision) (scheme string, sum []byte, err error)

	// Committed is called after Orchestrator.Commit: no member runs the previous program
	// or keeps it any more, so the format of your data may change.
	//
	// Each process of a member calls it until it has returned nil, as long as the commit
	// is on record. It may be called again after a restart. It is not called on a member
	// that was away until the next archive was staged. It has ten seconds: start work
	// that takes longer, and return.
	Committed func(ctx context.Context) error

	// Ended is called once a run has ended, also if it failed or was cancelled. Only the
	// member that coordinates calls it; see Ending. It has thirty seconds.
	//
	//   - After an error it is called again, with growing pauses, until it returns nil or
	//     ErrGivenUp. Until then the end is kept in the record, also past later runs. So another
	//     process goes on if this one ends before.
	//   - If the error has a method RetryAfter() time.Duration, the pause is at least that, up to an hour.
	//   - It may be called twice for one end, by two processes at the same time.
	//     Ending.ID is the same then.
	//   - The first call may be about a run from before the host had this hook.
	Ended func(ctx context.Context, e Ending) error

	// StoreDir is the local directory in which Archives keeps its files. Nothing is
	// staged that does not fit on its disk. Set it for a store of your own: if it is
	// empty, the free space is checked only for an archive.Dir, whose directory is known.
	StoreDir string

	// UploadSlots is how many members may fetch an archive from this one at the same
	// time; 2 if zero.
	UploadSlots int

	MaxArchive  int64 // bytes of an upload; 512 MiB if zero
	MaxUnpacked int64 // bytes of what is in it; 1 GiB if zero

	StageTimeout  time.Duration // until all members hold an archive; 10 min if zero
	MemberTimeout time.Duration // for the turn of one member; 1 h if zero
	MinHealthy    time.Duration // that a member must be well before it is done; 10 s if zero
	RestartLease  time.Duration // for which a granted restart is valid; 30 s if zero, at most MemberTimeout
	DrainTimeout  time.Duration // for one Drain; 30 s if zero
	StopTimeout   time.Duration // for Stop; 30 s if zero. A higher value raises RestartLease and MemberTimeout
	BusyTimeout   time.Duration // for which Busy may put off an upgrade; 1 h if zero
	ProbeTimeout  time.Duration // for the trial start of a new program; 10 s if zero
	GraceTime     time.Duration // before a restart without Drain; 2 s if zero

	// BakeTime is how long all members watch a new program after its upgrade; not at all if zero,
	// except for an hour after an automatic run. If it crashes StartLimit times, or is not ready for
	// five minutes or half of that time, it is rolled back once. Every end of the process is a crash,
	// unless Started.AskedToEnd was called.
	BakeTime time.Duration

	// StartLimit is how many starts of a new program may fail before the previous one is
	// put back; 3 if zero. If it is negative, nothing is put back by itself.
	StartLimit int

	// StartTime is how long a start must last so that it does not count as failed; 1 min
	// if zero. A start that was asked to end (Started.AskedToEnd) never counts.
	StartTime time.Duration

	// ConfirmTimeout is how long a new program has, from its start, until it must have
	// been healthy for MinHealthy. After that the previous program is put back. Time in
	// which it was not healthy adds up over starts that ended earlier. Time in which it
	// cannot read the record does not count, once it has called Run, unless the other
	// members can. Started.StillStarting starts the limit anew. The limit also holds once
	// the run has ended: that confirms no program.
	//
	// If it is zero, it is half of MemberTimeout, or twice MinHealthy if that is longer.
	// If MemberTimeout is zero as well, that is only the upper limit. Then ConfirmTimeout
	// is ten times what the running program took from its start until it was ready, and
	// at least two minutes more than MinHealthy.
	ConfirmTimeout  time.Duration
	adaptiveConfirm bool // that follows from the start of the running program
	minHealthySet   bool // the application has set MinHealthy
	inCatchUp       bool // the engine runs without the application, whose start it cannot measure

	// Watch says whether a process of the old program watches the new one until that is
	// accepted. If the new one dies or hangs, that process puts the old one back and
	// starts it. If Watch is zero, this is done where nobody is seen who starts the
	// server again.
	Watch Watch

	// CleanEnv gives the next program exactly the environment with which this process was
	// started. Without it, it also gets the variables that the server has set since. Set it
	// if the server loads an .env file: loaders leave a variable alone that is set, so the
	// next program would miss every change of that file. It holds for the whole process,
	// from New on.
	CleanEnv bool

	// Disabled, if set, is why this server cannot be upgraded, such as a missing key file. Upgrades are
	// refused with it, the feed is not followed, and Keys may be empty. A new binary on trial is rolled back.
	//
	// PRODUCT_NO_UPGRADE=1 in the environment also refuses upgrades and stops the feed, but a trial goes on.
	// Neither prevents a rollback.
	Disabled   error
	disabledBy error // Disabled, or else that variable

	// SkipChecks are the IDs of checks that are skipped, as if the operator had said so:
	// in every upgrade that begins at this member, and on this member in any other. Use
	// it if a check is wrong about your machine, and for clients that cannot skip checks.
	//
	// With "canary-analysis", this server is neither measured nor judged: see docs/canary.md. Otherwise that
	// analysis may prolong a trial beyond MinHealthy. If MinHealthy is set and a person has started the run, it does
	// so only while requests are missing or failing.
	// In a cluster, it also turns off the watch, the leader's trial and the judging of replicas.
	SkipChecks []string

	Logger Logger // hclog's default, named upgrade, if nil
}

// ErrGivenUp is returned by Config.Ended, possibly wrapped, if it is not to be called
// again for this run.
var ErrGivenUp = events.ErrGivenUp

// DefaultPeerPath is the path of the routes between members, in a handler of package
// httpapi with the default prefix.
const DefaultPeerPath = peer.DefaultPath

// A Logger takes a message, and keys and values in turn. hclog.Logger and *slog.Logger
// are Loggers.
//
// Each call is made in a goroutine of its own, and awaited for two seconds at most. While a
// call blocks beyond that, further lines are dropped and counted.
type Logger interface {
	Debug(msg string, args ...any)
	Info(msg string, args ...any)
	Warn(msg string, args ...any)
	Error(msg string, args ...any)
}

const defaultStopTimeout = 30 * time.Second

func (c Config) withDefaults() (Config, error) {
	var missing []error
	need := func(ok bool, field string) {
		if !ok {
			missing = append(missing, fmt.Errorf("upgrade: Config.%s is required", field))
		}
	}
	need(c.Started != nil, "Started")
	need(c.Archives != nil, "Archives")
	need(c.Cluster != nil || c.Fleet != nil, "Cluster")
	need(c.Tracking != nil || c.Fleet != nil, "Tracking")
	missing = append(missing, c.validateFleet(), c.validateRollout())
	need(c.Restart.Restart != nil, "Restart")
	if len(c.Keys) == 0 && !c.AllowUnsigned && c.Disabled == nil {
		missing = append(missing, errors.New("upgrade: Config.Keys is empty: nothing could ever be installed; "+
			"configure the public key of your releases, or set AllowUnsigned to accept unsigned archives"))
	}
	if c.Cluster != nil {
		if err := c.Cluster.Self().Check(); err != nil {
			missing = append(missing, fmt.Errorf("upgrade: Config.Cluster: this member cannot be named in an upgrade: %w", err))
		}
	}
	if c.Started != nil && c.Started.Identity.Product == "" {
		missing = append(missing, errors.New("upgrade: Identity.Product given to Boot is empty: archives name the product they are for"))
	}
	if err := precheck.ValidateSkip(c.SkipChecks); err != nil {
		missing = append(missing, fmt.Errorf("upgrade: Config.SkipChecks: %w", err))
	}
	if c.BusyTimeout < 0 {
		missing = append(missing, errors.New("upgrade: Config.BusyTimeout is negative; to never wait, leave Busy nil"))
	}
	if c.Threshold < 0 || c.Threshold > len(c.Keys) && len(c.Keys) > 0 && c.Disabled == nil {
		missing = append(missing, fmt.Errorf("upgrade: Config.Threshold is %d with %d keys", c.Threshold, len(c.Keys)))
	}
	if err := errors.Join(missing...); err != nil {
		return c, err
	}
	if c.UploadSlots <= 0 {
		c.UploadSlots = 2
	}
	if c.PeerPath == "" {
		c.PeerPath = DefaultPeerPath
	}
	if d, ok := c.Archives.(*archive.Dir); ok && c.StoreDir == "" {
		c.StoreDir = d.LocalPath()
	}
	if c.Capabilities == nil {
		c.Capabilities = capabilities.File{}
	}
	if c.Logger == nil {
		c.Logger = hclog.Default().Named("upgrade")
	}
	c.Logger = cutoff.Log(c.Logger)
	if c.StopTimeout == 0 && c.Stop != nil {
		c.Stop = cutoff.ShortAfterHang(c.Stop)
	}
	c.minHealthySet = c.MinHealthy != 0
	c.adaptiveConfirm = c.ConfirmTimeout == 0 && c.MemberTimeout == 0 && !c.inCatchUp
	const forever = 10 * 365 * 24 * time.Hour // sums of these limits must not overflow
	c.StopTimeout, c.BusyTimeout = min(c.StopTimeout, forever), min(c.BusyTimeout, forever)
	if c.StopTimeout > defaultStopTimeout { // no other default may overrule it
		c.RestartLease = cmp.Or(c.RestartLease, c.StopTimeout+10*time.Second)
		c.MemberTimeout = cmp.Or(c.MemberTimeout, max(time.Hour, 3*c.StopTimeout))
		if limit := min(c.RestartLease, c.MemberTimeout); limit <= c.StopTimeout {
			c.Logger.Warn("StopTimeout exceeds RestartLease or MemberTimeout, so a long Stop installs nothing",
				"stop_timeout", c.StopTimeout, "limit", limit)
		}
	}
	for d, v := range map[*time.Duration]time.Duration{
		&c.StageTimeout: 10 * time.Minute, &c.MemberTimeout: time.Hour, &c.MinHealthy: 10 * time.Second,
		&c.RestartLease: 30 * time.Second, &c.DrainTimeout: 30 * time.Second, &c.StopTimeout: defaultStopTimeout,
		&c.ProbeTimeout: 10 * time.Second, &c.GraceTime: 2 * time.Second, &c.StartTime: time.Minute,
		&c.BusyTimeout: time.Hour,
	} {
		if *d == 0 {
			*d = v
		}
	}
	c.RestartLease = min(c.RestartLease, c.MemberTimeout)
	if c.ConfirmTimeout == 0 {
		c.ConfirmTimeout = max(c.MemberTimeout/2, 2*c.MinHealthy)
	}
	if c.ConfirmTimeout <= c.MinHealthy {
		return c, fmt.Errorf("upgrade: Config.ConfirmTimeout is %v, but a new binary must be healthy for MinHealthy, %v: every upgrade would be rolled back", c.ConfirmTimeout, c.MinHealthy)
	}
	if c.StartLimit == 0 {
		c.StartLimit = 3
	}
	c.disabledBy = cmp.Or(c.Disabled, disabledByEnv(c.Started.Identity.Product))
	return c.withFeed(), c.validateWatch()
}

// setInEnv reports whether a switch in the environment is on. A mistyped value counts as on.
func setInEnv(name string) bool {
	value := strings.ToLower(plaintext.Value(os.Getenv(name)))
	return !slices.Contains([]string{"", "0", "false", "no", "off"}, value)
}

// disabledByEnv returns an error if the environment turns upgrades off.
func disabledByEnv(product string) error {
	name := binfile.Variable(product, "NO_UPGRADE")
	if !setInEnv(name) {
		return nil
	}
	return errors.New(name + " is set in the environment of the server")
}
