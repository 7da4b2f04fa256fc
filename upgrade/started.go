package upgrade

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/watchdog"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/fleet"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// An Identity is what a program says of itself. It is compiled into the program.
type Identity struct {
	Product string // as in the manifest of its archives
	Version string
	Variant string // of the build, as in bin/<os>/<arch>/<variant>; "" for the plain one
}

// Probe must be the first line of main. If the old program has started this one to ask
// for its version, Probe answers and ends the process. Otherwise it returns at once. It
// leaves nothing open, and writes only the answer.
//
// Probe does three more things:
//
//   - It records how the process was started: arguments, environment, working directory and
//     umask. The next program, one that is put back and the watcher are started in the same
//     way, whatever the server changes later. For the one exception see Config.CleanEnv.
//   - If this process was started to watch the next program (Config.Watch), it does that
//     here. Then Probe does not return: the process ends, or becomes the previous
//     program.
//   - If this program is on trial, Probe counts the start, durably. So a release is also
//     put back if it ends before Boot, for example because it does not know a flag any
//     more. Only a start with the arguments of the server counts, not other commands of
//     the same binary. See Boot.
//
// While crashes are counted, in a bake time or after a rollback for crashes, a stop during the
// start is not one of them. For that, SIGTERM and SIGINT are caught from Probe until AskedToEndBy
// or Run, and raised again. A handler that the application installs earlier receives them twice.
func Probe(id Identity) { ProbeWith(id, nil) }

// ProbeWith is Probe for a server with a Replacer of its own, which own returns. That
// Replacer is used when the previous program is put back. Probe and Boot call own before
// the host has read any configuration.
func ProbeWith(id Identity, newReplacer func(Program) Replacer) {
	startup.Record()
	if startup.Getenv(guard.WaitsEnv) != "" && startup.Getenv(restart.Variable) != "" { // the successor of a hand-over
		startup.CatchHangUp()
	}
	watchdog.Run(guard.Identity(id), restoreWith(newReplacer))
	guard.AnswerProbe(guard.Identity(id), nil, decide.Features()...)
	guard.Begin(guard.Identity(id), restoreWith(newReplacer))
}

// Started is what Boot has found out about this start.
type Started struct {
	Identity Identity
	Program  Program
	BootID   string    // of this process, never used before
	At       time.Time // of the call of Boot

	// UpgradedFrom is the version that ran before, if this program is on trial; otherwise
	// it is "".
	//
	// Copy your data at such a start, durably, before you open them, if the previous
	// version must be able to go on with them. Do so even if the format has not changed.
	// Copy once for each trial: an earlier start may have damaged the data. Remove the
	// copy in Config.Committed. Package datacopy does all of this.
	UpgradedFrom string

	// PutBackFrom is the version that was no good, if this program was put back in its
	// place; otherwise it is "". PutBackWhy says why, as the end of a sentence that
	// begins with that version. Both are set at each start until the host has called Run.
	//
	// Look at your data before you call Run. If this version can read them, keep them:
	// clients were answered from them meanwhile. If not, take your copy. Set the others
	// aside, and say where they are: only there is what was written during the trial. An
	// operator may also put back a program long after its trial: then your copy is old.
	PutBackFrom string
	PutBackWhy  string

	// Stuck says why this program was not put back although it was found to be no good;
	// "" if that is not so. It serves as well as it can.
	Stuck string

	guard *guard.Started // nil of one that a test has written by hand, until New completes it
	data  *datafiles.Set // nil unless package datacopy keeps copies of the data
	fleet func() Fleet   // nil unless InFleet was called
}

// A Process says how a server starts again and ends, if it is simulated or is not its own
// executable. The zero value is the process of the operating system.
type Process struct {
	// Start ends the process and starts the program at path in its place. It
	// returns only if that failed, or if there is nothing to end yet.
	Start func(path string) error

	// Gone is closed when the process has died: nothing of it acts any more.
	Gone <-chan struct{}
}

// Boot is called once when the program starts as a server, before it opens anything.
// Other commands of the same binary do not call it. It finds the program and reads its
// journal.
//
// If this program is on trial, Boot may put the previous one back. Then it does not
// return: the previous program starts in this process, with the same arguments,
// environment, descriptors and working directory. This happens
//
//   - if Config.StartLimit starts have failed. A start has failed if the process ended
//     within Config.StartTime, unless AskedToEnd was called;
//   - at once, if the program gives another version than it gave to the probe, or lacks
//     file capabilities that the previous process had at its Boot. So give up rights
//     after Boot, not before;
//   - if the program is not accepted within Config.ConfirmTimeout. A goroutine watches
//     this until the trial or Run ends. If Run was called, it calls Config.Drain and
//     Config.Stop first, and keeps the sockets.
//
// The limits are those of the previous program's Config.
//
// The result is never nil. After an error the server can serve, but upgrades are refused
// if the program was not found or its journal cannot be read. The error and the refusal
// say why.
func Boot(id Identity) (*Started, error) { return BootWith(id, nil) }

// BootWith is Boot for a server with a Replacer of its own, as ProbeWith is Probe. Give
// the same Replacer to Config.Replacer.
func BootWith(id Identity, newReplacer func(Program) Replacer) (*Started, error) {
	return wrapStarted(guard.Boot(guard.Identity(id), restoreWith(newReplacer)))
}

// BootAt is Boot for the program at path and for process. It is for tests, and for
// servers that are not their own executable. If Start of process returns, BootAt returns
// too, with an error that wraps the one of Start.
func BootAt(path string, id Identity, process Process) (*Started, error) {
	return wrapStarted(guard.BootAt(path, guard.Identity(id), guard.Process(process)))
}

// wrapStarted is s as hosts see it.
func wrapStarted(s *guard.Started, err error) (*Started, error) {
	return &Started{
		Identity: Identity(s.Identity), Program: programOf(s.Program), BootID: s.BootID, At: s.At,
		UpgradedFrom: s.UpgradedFrom, PutBackFrom: s.PutBackFrom, PutBackWhy: s.PutBackWhy, Stuck: s.Stuck,
		guard: s,
	}, err
}

// ensureGuard makes a Started usable that was not made by Boot: it begins with an empty
// journal.
func (s *Started) ensureGuard() *guard.Started {
	if s.guard == nil {
		s.guard = guard.Complete(&guard.Started{
			Identity: guard.Identity(s.Identity), Program: s.Program.inner(), BootID: s.BootID, At: s.At,
			UpgradedFrom: s.UpgradedFrom, PutBackFrom: s.PutBackFrom, PutBackWhy: s.PutBackWhy, Stuck: s.Stuck,
		})
	}
	return s.guard
}

// NoWayBack closes the way back, durably. Call it before a migration after which the
// previous program cannot read the data of the host. From then on this program is not put
// back, whatever happens. If it is no good, the turn of its member fails with that
// reason, and a rollback is refused.
//
// If NoWayBack returns an error, the way back is still open: do not migrate. If no
// previous program is kept, it changes nothing.
//
// In a fleet the data are shared, so it holds for all members, whatever this one keeps: from then on
// those with an older program are out of service until they have caught up. After an error it may hold
// for the others all the same. So migrate in a transaction, call NoWayBack last, and commit only if it
// succeeds. It fails while this release is being rolled back. It also fails after an operator has declared the
// schema unchanged, until this release is installed again.
func (s *Started) NoWayBack(ctx context.Context) error {
	if s.fleet != nil && ctx.Err() == nil {
		if f := s.fleet(); f != nil {
			if err := fleet.NoWayBack(ctx, f, s.ensureGuard(), hclog.NewNullLogger()); err != nil {
				return err
			}
		}
	}
	return s.ensureGuard().NoWayBack(ctx)
}

// InFleet says where NoWayBack finds the fleet of this server before New is called; get may return nil.
// Without it the fleet is told only once Run has begun. Packages httpserver and daemon call it for you.
func (s *Started) InFleet(get func() Fleet) { s.fleet = get }

// StillStarting gives a new program more time to start, for work that takes long once,
// such as a migration or a replay. Each call starts Config.ConfirmTimeout anew. Call it
// from that work as it makes progress, at least once a minute. Do not call it from a
// timer: that would go on if the program hangs.
//
// It does not extend the limits of restart.Sockets.HandOver, where the old program waits
// for this one.
func (s *Started) StillStarting() { s.ensureGuard().StillStarting() }

// AskedToEnd says that the server ends because somebody has asked it to, by SIGTERM for
// example. So this start does not count as failed, however short it was. AskedToEndBy
// calls it for you. Do not call it for a server that ends because of an error. It may be
// called more than once.
//
// There is one exception. If the program should have been healthy by then and is not, by
// its own fault, the next start puts the previous program back: whoever stops the server
// has seen enough. This applies after three times what the previous program took to
// start, and not within the first half minute.
func (s *Started) AskedToEnd() { s.ensureGuard().AskedToEnd() }

// AskedToEndBy calls AskedToEnd as soon as ctx is done. Use a context that ends when
// somebody asks the server to end, such as that of signal.NotifyContext. Defer the
// function that it returns:
//
//	defer started.AskedToEndBy(ctx)()
//
// That function makes sure that AskedToEnd has returned before the process ends. If ctx
// is not done by then, the server ends for another reason, and ctx has no effect any
// more.
func (s *Started) AskedToEndBy(ctx context.Context) (stop func()) {
	s.ensureGuard().LeaveSignals()
	return s.ensureGuard().AskedToEndBy(ctx)
}

// Platform is what the running program was built for.
func (s *Started) Platform() archive.Platform { return guard.PlatformOf(guard.Identity(s.Identity)) }

// LeavesBy is for an application that opens its data between restart.New and New. If this
// program fails its trial in that time, it is replaced by the previous one as m restarts,
// and keeps the sockets. So clients wait while the data are opened, which may take long
// or hang. Call it right after restart.New.
func (s *Started) LeavesBy(m restart.Method) {
	log := cutoff.Log(hclog.Default().Named("upgrade"))
	shutdown := turn.NewShutdown(turn.App{Restart: m}, lifecycle.New(""), log)
	shutdown.Register(s.ensureGuard(), nil)
}
