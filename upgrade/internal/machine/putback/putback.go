package putback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// A Starter identifies what starts the restored binary.
type Starter string

const (
	Supervisor Starter = "supervisor" // the server's supervisor
	Watchdog   Starter = "watcher"    // the server's watchdog
	Parent     Starter = "parent"     // the old process of a hand-over, which resumes serving
	Command    Starter = "command"    // this process
	Operator   Starter = "operator"   // no server runs, and how it is started is not known
)

// A Plan describes a local rollback. It holds a handle to the server's process until Close.
type Plan struct {
	Program  string   // path of the binary
	From, To string   // the versions to remove and to restore
	Accepted bool     // From is not on trial any more
	Others   []string // other kept versions, if To is already installed but has not started
	Server   int      // PID of the server that runs From; 0 if there is none
	Starter  Starter
	Name     string // name of the supervisor, if known
	By       int    // PID of the watchdog or the old process

	RolledBack bool // a rollback has already installed To, which has not started

	Copy     *api.DataFile // the copy that replaces the data; nil if there is none
	DataOnly bool          // only the data is restored; From equals To

	data           datafiles.Group // empty if the library keeps no copies of the data
	restore, moved bool            // whether a data restore is planned, and whether it has begun

	file   binfile.Stamp // the binary of From
	server *process      // nil if none runs
	frozen []*process    // server, and any servers started since
	guard  *journal.Guard
	root   bool // the result of seesAll before switchUser
}

// Args returns the server's command line, or nil if it is unknown.
func (p *Plan) Args() []string {
	if p.server == nil {
		return nil
	}
	return p.server.args
}

// InCluster reports whether the cluster had other voters at the last upgrade here.
func (p *Plan) InCluster() bool { return p.guard != nil && len(p.guard.Others) > 0 }

// Runs reports whether the server process that was found when the rollback was planned is still alive.
func (p *Plan) Runs() bool { return p.server != nil && !p.server.ended() }

// Listens reports whether the server process is alive and may have a listening socket. Such a server is not assumed to
// hang merely because it could not be queried.
func (p *Plan) Listens() bool { return p.Runs() && p.server.listens() }

// Close releases the process handles.
func (p *Plan) Close() {
	if p.server != nil && len(p.frozen) == 0 {
		p.server.close()
	}
	for _, server := range p.frozen {
		server.close()
	}
}

// Reasons of an Obstacle.
const (
	NotOnTrial = reasons.NotOnTrial // no upgrade has installed the binary
	NoWayBack  = reasons.NoWayBack  // the binary has made its upgrade irreversible
	Committed  = reasons.Committed  // a commit has deleted the previous binary
	NoPrevious = reasons.NoPrevious // the requested binary is missing or was changed
	NotChosen  = reasons.NotChosen  // the operator must choose one of the kept binaries

	NoCopy         = reasons.NoCopy          // there is no copy of the data to restore
	Restored       = reasons.Restored        // the copy has replaced the data already
	Unvouched      = reasons.DataNotReadable // nobody vouches for a database
	DataReplicated = reasons.DataReplicated  // the data of a raft member is never restored
)

// An Obstacle is an error that explains why put-back refuses to act.
type Obstacle struct {
	Reason string
	Why    string   // a sentence without final punctuation
	Kept   []string // versions that the operator could choose
	Failed bool     // the only one of them has failed on this machine
}

func (e *Obstacle) Error() string { return e.Why }

// Server returns the absolute path of the server's binary, given the path of that binary or of a copy kept next to it.
func Server(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return "", err
	}
	return binfile.Original(path), nil
}

// Look plans a local rollback of the server whose binary is at path, without changing anything. to is the version to
// restore, or "" for the previous one. If restore is set, the data is also replaced by the copy that was made for that
// version. The error is an *Obstacle if no rollback is possible.
func Look(ctx context.Context, path, to string, restore bool) (*Plan, error) {
	started, found, err := inspect(path)
	if err != nil {
		return nil, err
	}
	defer started.Program.Close()

	state := started.Journal.Now()
	plan := &Plan{
		Program: path,
		Starter: Operator,
		guard:   cmp.Or(state.Guard, state.LastGuard),
		file:    binfile.StampOf(binfile.Info(started.Program)),
	}
	if err := plan.openData(state.Databases, restore); err != nil {
		return nil, err
	}

	if restore {
		err = plan.planWithData(ctx, started, found, to)
	} else {
		err = plan.planBinary(ctx, started, found, to)
	}
	if err != nil {
		return nil, err
	}

	if err := plan.requireVouching(&state); err != nil {
		return nil, err
	}

	// Find the process to stop, and what will start its successor.
	plan.server, err = plan.findServer()
	if err != nil {
		return nil, err
	}
	if plan.server != nil {
		plan.Server = plan.server.pid
		plan.Starter, plan.Name, plan.By = plan.server.starter(state)
	}
	return plan, nil
}

// planWithData plans the restore of the data's copy for the version to, and that of its binary, unless the installed
// binary stays.
func (p *Plan) planWithData(ctx context.Context, s *guard.Started, f journal.Found, to string) error {
	if err := p.planDataOnly(ctx, s, f, to); err != nil {
		return err
	}
	if !p.DataOnly {
		if err := p.planBinary(ctx, s, f, to); err != nil {
			return err
		}
	}
	return p.planRestore()
}

// planBinary determines which version is removed and which is restored. to is the version that the operator asked for,
// or "" for the previous one.
func (p *Plan) planBinary(ctx context.Context, s *guard.Started, f journal.Found, to string) (err error) {
	p.Accepted, err = isAccepted(p.Program, s.Journal.Now(), f, to)
	if err != nil {
		return err
	}
	if p.Accepted {
		return p.planAccepted(ctx, s, f, to)
	}
	return p.planTrial(ctx, s, f, to)
}

// inspect reads the journal and the binary at path, and returns the facts that decide on a rollback. The caller must
// close the result's Program.
func inspect(path string) (*guard.Started, journal.Found, error) {
	started := guard.Complete(&guard.Started{})
	program, err := binfile.At(path)
	if err != nil {
		return nil, journal.Found{}, err
	}
	started.Program = program

	// The changes to this copy of the journal are only pretended: inspect does not save them.
	pretended, err := started.Journal.Open(program)
	if err != nil {
		program.Close()
		return nil, journal.Found{}, err
	}

	// Pretend that a binary on trial has used up its allowed starts. The startup rules then call for a rollback
	// wherever one is possible.
	pretended.Guard = &journal.Guard{Limit: 1}
	pretended.Starts = 1

	// Clear any veto of the Readable hook. The operator overrules the hook, because the hook itself may be broken.
	pretended.NoteReadable("")

	const unfit = false // the self-check does not apply to this command
	found, err := started.Look(pretended, unfit)
	if err != nil {
		program.Close()
		return nil, found, err
	}
	return started, found, nil
}

// findServer returns a server process that runs the binary to be removed, or nil. It fails if a process that this user
// cannot inspect may be that server.
func (p *Plan) findServer() (*process, error) {
	// In a crash loop the holder of the lock may have come or gone during the search.
	for range 5 {
		server, err := find(p.Program, p.file, p.guard)
		locked := sysinfo.Locked(p.Program)
		if server != nil || err != nil {
			return server, err
		}

		if locked && !p.inPlace() { // the lock is on another binary than the one to be removed
			return nil, nil
		}
		if !locked && !deniedServer(p.Program, p.guard) { // nothing suggests a hidden server
			return nil, nil
		}
	}
	return nil, fmt.Errorf("%w: %w", ErrUnseen, fs.ErrPermission)
}

// inPlace reports whether the binary to be removed is still installed.
func (p *Plan) inPlace() bool {
	now, err := durable.OS{}.Lstat(p.Program)
	return err == nil && p.file.File(now)
}

// Time limits for waiting on other processes.
const (
	stopTime         = 10 * time.Second // for a process to stop after SIGSTOP
	killTime         = 30 * time.Second // for a process to die after SIGKILL
	startTime        = 30 * time.Second // for another process to start the restored binary
	unsupervisedTime = 3 * time.Second  // replaces startTime if no such process is known
)

// until reports whether done returns true within limit. Once ctx is done, the limit is a second. That suffices for a
// process that reacts normally, so an interrupted command does not kill a server without starting the next.
func until(ctx context.Context, limit time.Duration, done func() bool) bool {
	began := time.Now()
	for !done() {
		waited := time.Since(began)
		interrupted := ctx.Err() != nil && waited > time.Second
		if waited > limit || interrupted {
			return false
		}
		time.Sleep(20 * time.Millisecond)
	}
	return true
}

// An Outcome is the result of [Plan.Do].
type Outcome struct {
	Starter Starter // may differ from the plan
	Server  int     // PID of the restored server; 0 if none was seen, and -1 if only its lock was
	Kept    string  // new path of a removed accepted binary; "" if there was no space to keep it

	Data    *api.StatusData // nil if the library keeps no copies of the data
	Refused string          // why the restored binary rejected the data and exited, if it did
}

// Do executes the plan: it restores the previous binary, kills the server, and waits for the restored binary to run. by
// names the operator.
func (p *Plan) Do(ctx context.Context, by string) (Outcome, error) {
	if p.server != nil && p.server.ended() {
		p.forgetCrashedServer()
	}

	out := Outcome{Starter: p.Starter}
	p.root = seesAll() // for asRoot; it must be determined before switchUser drops the privileges
	if err := switchUser(p.server, binfile.JournalPath(binfile.Program{Path: p.Program})); err != nil {
		return out, err
	}

	err := p.whileFrozen(ctx, func() (err error) {
		out.Kept, err = p.changeFiles(ctx, by)
		return err
	})
	if err != nil {
		return out, err
	}

	err = p.resume(ctx, &out)
	return out, err
}

// forgetCrashedServer drops a server that has crashed since Look, and can no longer be inspected. This command then
// must not start the server, because an undetected restart loop may start it too.
func (p *Plan) forgetCrashedServer() {
	p.server.close()
	p.server = nil
	if p.Starter == Command {
		p.Starter = Operator
	}
}

// changeFiles restores the data and the binary as planned, while the server is suspended. It returns the new path of a
// removed accepted binary, if that is kept.
func (p *Plan) changeFiles(ctx context.Context, by string) (keptAt string, err error) {
	if err := p.changeData(); err != nil {
		return "", err
	}

	switch {
	case p.DataOnly:
		p.announceKill()
		p.keepRestored()
		return "", nil
	case p.Accepted:
		return p.replaceAccepted(ctx, by)
	}
	return "", p.replaceOnTrial(ctx, by)
}

// resume makes sure that the restored binary is started, and records the result in out.
func (p *Plan) resume(ctx context.Context, out *Outcome) (err error) {
	thaw(p.By)
	out.Starter, out.Server, err = p.start(ctx)
	out.Data, out.Refused = p.dataAfter(ctx, out.Server != 0)
	if out.Refused != "" {
		return nil // the refusal explains an immediate exit
	}
	return err
}

// StartLimit returns how long the restored binary may take to respond.
func (p *Plan) StartLimit() time.Duration {
	return startTime + 3*cmp.Or(p.guard, &journal.Guard{}).Took
}

// Acknowledged reports whether the engine of the restored binary has noted the rollback in the journal. Every library
// version does that once it accepts clients. It is false if only the data were restored.
func (p *Plan) Acknowledged() bool {
	j, err := journal.Load(binfile.Program{Path: p.Program})
	defer p.asRoot()()
	if err != nil {
		return false
	}

	noted := j.Phase != journal.PhaseReturning && j.Waits == "" && j.Tell == nil
	return noted && !p.DataOnly && servingPID(p.Program, p.guard, p.By) != 0
}

// start makes sure that the restored binary runs, and returns what has started it. It first waits for another process
// to do so. pid is 0 if no server was started.
func (p *Plan) start(ctx context.Context) (who Starter, pid int, err error) {
	if p.Starter != Command && p.Starter != Operator { // a supervisor, watchdog or standby process starts it
		return p.Starter, p.await(ctx, startTime), nil
	}

	if pid = p.await(ctx, unsupervisedTime); pid != 0 {
		return Supervisor, pid, nil // an undetected supervisor has restarted the server
	}
	if p.Starter == Operator {
		return Operator, 0, nil
	}

	// Nothing has started the server, and the plan leaves that to this command.
	pid, err = p.server.startAgain(ctx, p.Program, p.Args())
	if err != nil {
		err = fmt.Errorf("%s is installed, but could not be started: %w", p.To, err)
	}
	return Command, pid, err
}

// await waits for a server to run the restored binary and returns its PID, or 0 if limit expires or ctx is done first.
func (p *Plan) await(ctx context.Context, limit time.Duration) int {
	defer p.asRoot()()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		if pid := servingPID(p.Program, p.guard, p.By); pid != 0 {
			return pid
		}
		if wait.For(ctx, 50*time.Millisecond) != nil {
			return 0
		}
	}
}

// ErrUnseen is returned if a server seems to run the binary, but this user cannot inspect its process.
var ErrUnseen = errors.New("a server seems to run that binary, but this user cannot see its process")
