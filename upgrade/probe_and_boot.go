package upgrade

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/integrity"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/watchdog"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/compat"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// An Identity names the product, version and build variant of a binary. Its values should be compiled into the binary.
type Identity struct {
	// Product is the product name, which must match the manifest of its release archives.
	Product string
	// Version is the version of this binary, such as "1.2.0".
	Version string
	// Variant selects the directory bin/<os>/<arch>/<variant> in an archive. It is empty for the default build.
	Variant string
}

// Probe responds to the version query that precedes an upgrade, and must be called on the first line of main. If the
// old binary has started this process for that query, Probe writes id as the response and exits. In a normal start it
// returns immediately, and leaves nothing open.
//
// Probe also does the following:
//
//   - It records the arguments, environment, working directory and umask of the process. The next binary, a restored
//     binary and the watchdog start with the same values, whatever the server changes later.
//   - If this binary is newly installed and on trial, Probe durably counts the start. A release is therefore rolled
//     back even if it exits before [Boot], for example on a flag that it no longer knows. Only starts with the server's
//     arguments count, not other commands of the same binary.
//   - It copies or restores an SQLite or bbolt database for which no hook vouches: see [Config.Readable].
//
// Crashes are also counted while an accepted binary is observed, and after a rollback for crashes. So that a shutdown
// during startup is not mistaken for one, SIGTERM and SIGINT are then caught and raised again, from Probe until
// [Started.AskedToEndBy] or [Orchestrator.Run]. So they are in a start that a watchdog monitors, except in a trial after
// Boot. A handler that the application installs before that point receives them twice.
func Probe(id Identity) { ProbeWith(id, nil) }

// ProbeWith is like [Probe], for a server with a custom [Replacer]. An automatic rollback restores the previous binary
// with the Replacer that newReplacer returns. newReplacer must work before the application has read its configuration.
//
// A watchdog (see [Watch]) needs that Replacer too. It therefore takes over in ProbeWith, which then does not return,
// rather than before the application's init functions. Start background jobs after ProbeWith.
func ProbeWith(id Identity, newReplacer func(Program) Replacer) {
	startup.Record()
	inHandOver := startup.Getenv(guard.WaitsEnv) != "" && startup.Getenv(startup.SocketsEnv) != ""
	if inHandOver { // as the new process
		startup.CatchHangUp()
	}

	watchdog.Run(restoreWith(newReplacer))
	guard.AnswerProbe(guard.Identity(id), nil, compat.BinaryFeatures()...)
	prepareDatabasesAtProbe(id, newReplacer)
	guard.Begin(guard.Identity(id), restoreWith(newReplacer))
}

// Started describes how this process started, including whether it follows an upgrade or a rollback. [Boot] returns it,
// and [Config.Started] takes it.
type Started struct {
	// Identity is the product and version that were passed to Boot.
	Identity Identity
	// Program is the running binary.
	Program Program
	// BootID uniquely identifies this start of the server.
	BootID string
	// At is the time at which Boot was called.
	At time.Time

	// UpgradedFrom is the version that ran before, if this binary is newly installed and still on trial. Otherwise it
	// is empty.
	//
	// If it is set, and the previous version must be able to continue with your data after a rollback, make a durable
	// copy of the data before you open it, even if the format is unchanged. Copy only once per trial, because an
	// earlier start may have damaged the data. Delete the copy in [Config.Committed]. Package datacopy does all of
	// this.
	UpgradedFrom string

	// PutBackFrom is the version that failed, if this machine has rolled back from it to this binary. Otherwise it is
	// empty. It is set at every start until the application has called [Orchestrator.Run].
	//
	// If it is set, check your data before you call Run. Keep the data if this version can read it, because clients
	// have been served from it. Otherwise restore your copy, set the newer data aside and log where it is: it holds the
	// only copy of the writes during the trial. Your copy may be old, because an operator can also roll back locally
	// long after the trial.
	PutBackFrom string
	// PutBackWhy is the reason why the version PutBackFrom was rolled back. It is worded to complete a sentence that
	// begins with that version, and is empty if PutBackFrom is.
	PutBackWhy string

	// Stuck is the reason why this binary could not be rolled back although it has failed. The binary keeps serving as
	// far as it can. Stuck is normally empty.
	Stuck string

	guard *guard.Started // nil in a struct literal, until ensureGuard is called
	data  *datafiles.Set // nil unless package datacopy keeps copies of the data
	fleet func() Fleet   // nil unless InFleet was called

	runDeferred func(context.Context) error // see SetDeferredCalls
	lateData    string                      // describes a setting about the data that was made too late, or is ""
}

// Boot locates the running binary, reads this machine's upgrade state, and rolls back a new binary that has failed.
// Call it once when the binary starts as a server, before it opens anything. Other commands of the same binary must not
// call it.
//
// If Boot rolls back, it does not return: the previous binary starts in this process, with the same arguments,
// environment, descriptors and working directory. A binary on trial is rolled back:
//
//   - after [Config.StartLimit] failed starts. A start fails if the process exits within [Config.StartTime] without a
//     call of [Started.AskedToEnd];
//   - immediately, if its version differs from the one that it reported to the probe, or if it lacks file capabilities
//     that the previous process had when it called Boot. Therefore drop privileges after Boot, not before;
//   - if it is not accepted within [Config.ConfirmTimeout]. A goroutine enforces this until the trial ends or
//     [Orchestrator.Run] returns. If Run has been called, the rollback first calls [Config.Drain] and [Config.Stop],
//     and keeps the sockets open.
//
// These limits come from the Config of the previous binary.
//
// The result is never nil, and the server can serve even after an error. If the binary was not found or its journal is
// unreadable, upgrades are refused, and both the error and the refusal give the reason.
func Boot(id Identity) (*Started, error) { return BootWith(id, nil) }

// BootWith is like [Boot], but rolls back with the custom [Replacer] that newReplacer returns. Use the same Replacer
// for [ProbeWith] and [Config.Replacer].
func BootWith(id Identity, newReplacer func(Program) Replacer) (*Started, error) {
	s, err := guard.Boot(guard.Identity(id), restoreWith(newReplacer))
	integrity.PostponeAtStart(s)

	started, err := wrapStarted(s, err)
	started.prepareDatabasesAtBoot()
	return started, err
}

// wrapStarted converts the result of guard.Boot to the public type, and passes err through.
func wrapStarted(s *guard.Started, err error) (*Started, error) {
	return &Started{
		Identity:     Identity(s.Identity),
		Program:      programOf(s.Program),
		BootID:       s.BootID,
		At:           s.At,
		UpgradedFrom: s.UpgradedFrom,
		PutBackFrom:  s.PutBackFrom,
		PutBackWhy:   s.PutBackWhy,
		Stuck:        s.Stuck,
		guard:        s,
	}, err
}

// ensureGuard returns the internal state behind s. If s is a struct literal rather than a result of Boot, it first
// creates that state with an empty journal.
func (s *Started) ensureGuard() *guard.Started {
	if s.guard == nil {
		s.guard = guard.Complete(&guard.Started{
			Identity:     guard.Identity(s.Identity),
			Program:      s.Program.inner(),
			BootID:       s.BootID,
			At:           s.At,
			UpgradedFrom: s.UpgradedFrom,
			PutBackFrom:  s.PutBackFrom,
			PutBackWhy:   s.PutBackWhy,
			Stuck:        s.Stuck,
		})
	}
	return s.guard
}

// StillStarting gives a new binary more time to become healthy during slow, one-time startup work such as a migration.
// Each call resets [Config.ConfirmTimeout]. Call it from that work as it progresses, at least once a minute. Do not
// call it from a timer, which would keep firing if the work hangs. A raft restore or replay needs no calls if the state
// machine is wrapped by raftcluster or raftnode.
//
// In a hand-over, a warm-up that needs failing requests must call it, or the binary leaves its clients to the old
// process and is then rolled back. A newly elected leader can call it to declare a warm-up, which delays the leader's
// trial for a limited time.
//
// It does not extend the limits of [restart.Sockets.HandOver], in which the old process waits for the new one.
func (s *Started) StillStarting() { s.ensureGuard().StillStarting() }

// AskedToEnd records that the server is shutting down on request, for example after SIGTERM, so that the exit does not
// count as a crash, however soon after the start it comes. Do not call it when the server exits because of an error. It
// may be called more than once, and [Started.AskedToEndBy] calls it for you.
//
// There is one exception. If a newly installed binary is overdue to become healthy, and no outage of the cluster
// explains that, the shutdown is taken as the operator's verdict, and the next start rolls back. A binary is overdue
// after three times the previous binary's startup time, but never in its first 30 seconds.
func (s *Started) AskedToEnd() { s.ensureGuard().AskedToEnd() }

// AskedToEndBy calls [Started.AskedToEnd] as soon as ctx is done, so that a requested shutdown does not count as a
// crash. Pass a context that such a request cancels, like that of [os/signal.NotifyContext], and defer the result:
//
//	defer started.AskedToEndBy(ctx)()
//
// If ctx is done, the deferred function ensures that AskedToEnd has returned before the process exits. Otherwise the
// server is exiting for another reason, and ctx has no further effect.
func (s *Started) AskedToEndBy(ctx context.Context) (stop func()) {
	s.ensureGuard().LeaveSignals()
	return s.ensureGuard().AskedToEndBy(ctx)
}

// Platform returns the operating system, architecture and variant for which the running binary was built.
func (s *Started) Platform() archive.Platform { return guard.PlatformOf(guard.Identity(s.Identity)) }

// LeavesBy sets the restart method for an automatic rollback that happens before [New] is called. Call it right after
// [restart.New] if the application then opens its data, which may be slow or hang. If the binary fails its trial in
// that time, m starts the previous binary and keeps the sockets open, so that clients wait instead of being refused.
func (s *Started) LeavesBy(m restart.Method) {
	log := cutoff.Log(hclog.Default().Named("upgrade"))
	shutdown := turn.NewShutdown(&departure.App{Restart: m, Log: log}, lifecycle.New(""), log)
	shutdown.Register(s.ensureGuard(), nil)
}
