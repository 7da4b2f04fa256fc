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
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// A Starter is who starts the program from before.
type Starter string

const (
	Supervisor Starter = "supervisor" // that of the server
	Watcher    Starter = "watcher"    // the process that watches the server
	Parent     Starter = "parent"     // the program before, which waits, and goes on
	Command    Starter = "command"    // this process
	Operator   Starter = "operator"   // no server runs, and how it is started is not known
)

// A Plan is what there is to do, and for whom. It holds the process of the server until Close.
type Plan struct {
	Program  string   // path
	From, To string   // versions: that is removed, and that is put back
	Accepted bool     // From is not on trial any more
	Others   []string // versions that are kept too, if To is in place already and has not started
	Server   int      // process of From; 0 if none runs
	Starter  Starter
	Name     string // of the supervisor, as far as it is known
	By       int    // process of the watcher or the parent

	Copy     *api.DataFile // that replaces the data; nil if none does
	DataOnly bool          // From is To, and stays

	data           *datafiles.Set // nil if the library keeps no copies of them
	restore, moved bool           // the data are to be replaced; that has begun

	file   binfile.Stamp // of From
	server *process      // nil if none runs
	frozen []*process    // server, and those that were started since
	guard  *journal.Guard
}

// Args are those that the server was started with, as far as they are known.
func (p *Plan) Args() []string {
	switch {
	case p.server != nil:
		return p.server.args
	case p.guard != nil:
		return p.guard.Args
	}
	return nil
}

// InCluster reports whether the cluster had other voters at the last upgrade here.
func (p *Plan) InCluster() bool { return p.guard != nil && len(p.guard.Others) > 0 }

// Runs reports whether the process that Look has found still lives.
func (p *Plan) Runs() bool { return p.server != nil && !p.server.ended() }

// Listens reports whether that process lives and has a socket at which it could answer.
func (p *Plan) Listens() bool { return p.Runs() && p.server.listens() }

// Close lets go of the processes.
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
	NotOnTrial = reasons.NotOnTrial // no upgrade has brought the program
	NoWayBack  = reasons.NoWayBack  // the program has closed the way back
	Committed  = reasons.Committed  // the kept program was given up
	NoPrevious = reasons.NoPrevious // the kept program is gone or changed, or is not the one asked for
	NotChosen  = reasons.NotChosen  // programs are kept, but the operator has to name one

	NoCopy         = reasons.NoCopy         // there is no copy of the data to restore
	Restored       = reasons.Restored       // the copy has replaced the data already
	DataReplicated = reasons.DataReplicated // the data of a member of a cluster over raft are never restored
)

// An Obstacle says why nothing is put back.
type Obstacle struct {
	Reason string
	Why    string   // a sentence without its end
	Kept   []string // versions that could be named
}

func (e *Obstacle) Error() string { return e.Why }

// Server returns the path of the program that a server runs, for a copy at path:
// what is kept beside the program is named after it.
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

// Look finds out what is to be done for the server whose program lies at path. to names the
// version to put back; "" is the previous one. With restore, its copy is to replace the data. Look
// changes nothing. The error is an *Obstacle if there is nothing to put back.
func Look(ctx context.Context, path, to string, restore bool) (*Plan, error) {
	s, f, err := inspect(path)
	if err != nil {
		return nil, err
	}
	defer s.Program.Close()
	j := s.Ledger.Now()
	p := &Plan{Program: path, Starter: Operator, guard: cmp.Or(j.Guard, j.LastGuard), file: binfile.StampOf(binfile.Info(s.Program))}
	if err = p.openData(restore); err == nil && restore {
		err = p.planDataOnly(ctx, s, f, to)
	}
	if err == nil && !p.DataOnly {
		err = p.planBinary(ctx, s, f, to)
	}
	if err == nil && restore {
		err = p.planRestore()
	}
	if err != nil {
		return nil, err
	}
	if p.server, err = p.findServer(); err != nil {
		return nil, err
	}
	if p.server != nil {
		p.Server = p.server.pid
		p.Starter, p.Name, p.By = p.server.starter(j)
	}
	return p, nil
}

// planBinary fills in which program goes, and which takes its place.
func (p *Plan) planBinary(ctx context.Context, s *guard.Started, f journal.Found, to string) (err error) {
	if p.Accepted, err = isAccepted(p.Program, s.Ledger.Now(), f, to); err != nil {
		return err
	}
	if p.Accepted {
		return p.planAccepted(ctx, s, f, to)
	}
	return p.planTrial(ctx, s, f, to)
}

// inspect reads the journal, and finds out what a start does for which none is left. The caller
// closes the Program of the result.
func inspect(path string) (*guard.Started, journal.Found, error) {
	s := guard.Complete(&guard.Started{})
	var err error
	if s.Program, err = binfile.At(path); err != nil {
		return nil, journal.Found{}, err
	}
	var f journal.Found
	spent, err := s.Ledger.Open(s.Program)
	if err == nil {
		spent.Guard, spent.Starts = &journal.Guard{Limit: 1}, 1
		spent.NoteReadable("") // the operator overrules the hook, which may be what is broken
		f, err = s.Look(spent, false)
	}
	if err != nil {
		s.Program.Close()
		return nil, f, err
	}
	return s, f, nil
}

// findServer returns a process of From, nil if there is none.
func (p *Plan) findServer() (*process, error) {
	// In a crash loop the holder of the lock may have come or gone during the search.
	for range 5 {
		server, err := find(p.Program, p.file, p.guard)
		if server != nil || err != nil || !p.inPlace() || !sysinfo.Locked(p.Program) {
			return server, err
		}
	}
	return nil, fmt.Errorf("%w: %w", ErrUnseen, fs.ErrPermission)
}

// inPlace reports whether the file of From lies at the path.
func (p *Plan) inPlace() bool {
	now, err := durable.OS{}.Lstat(p.Program)
	return err == nil && p.file.File(now)
}

// limits of what others are waited for.
const (
	stopTime         = 10 * time.Second // for a process to stand still
	killTime         = 30 * time.Second // and to die
	startTime        = 30 * time.Second // for others to start the program from before
	unsupervisedTime = 3 * time.Second  // where nobody is seen who does
)

// An Outcome is how it ended.
type Outcome struct {
	Starter Starter // as it turned out
	Server  int     // process of the program from before; 0 if none was seen
	Kept    string  // where an accepted From lies now; "" if there was no room to keep it

	Data    *api.StatusData // nil if the library keeps no copies of them
	Refused string          // why the program from before has ended without opening them; "" if it has not
}

// Do ends the server, puts the program from before back, and waits until that runs.
// by is who asked for it.
func (p *Plan) Do(ctx context.Context, by string) (Outcome, error) {
	if p.server != nil && p.server.ended() { // it has crashed meanwhile, and tells nothing any more
		p.server.close()
		if p.server = nil; p.Starter == Command {
			p.Starter = Operator // a loop that was not seen may start it: there would be two
		}
	}
	out := Outcome{Starter: p.Starter}
	if err := switchUser(p.server, binfile.JournalPath(binfile.Program{Path: p.Program})); err != nil {
		return out, err
	}
	err := p.whileFrozen(func() (err error) {
		if err := p.changeData(); err != nil || p.DataOnly {
			return err
		}
		if p.Accepted {
			out.Kept, err = p.replaceAccepted(ctx, by)
			return err
		}
		return p.replaceOnTrial(ctx, by)
	})
	if err != nil {
		return out, err
	}
	err = p.resume(ctx, &out)
	return out, err
}

// resume has the restored binary started, and notes the result in out.
func (p *Plan) resume(ctx context.Context, out *Outcome) (err error) {
	thaw(p.By)
	out.Starter, out.Server, err = p.start(ctx)
	if out.Data, out.Refused = p.dataAfter(ctx, out.Server != 0); out.Refused != "" {
		return nil // the refusal explains an immediate exit
	}
	return err
}

// StartLimit is how long the restored binary may take to answer.
func (p *Plan) StartLimit() time.Duration {
	return startTime + 3*cmp.Or(p.guard, &journal.Guard{}).Took
}

// Acknowledged reports whether the engine of the restored binary has noted the rollback in the journal. Every version
// does that once it accepts clients. It is false if only the data were restored.
func (p *Plan) Acknowledged() bool {
	j, err := journal.Load(binfile.Program{Path: p.Program})
	noted := err == nil && j.Phase != journal.PhaseReturning && j.Waits == "" && j.Tell == nil
	return noted && !p.DataOnly && servingPID(p.Program, p.guard, p.By) != 0
}

// whileFrozen calls change while the server stands still and no other can start, and then kills it.
// If change fails, the server goes on instead, unless its data were moved from under it.
//
// The journal has one writer, so the server stands still before anything is written. It is killed,
// since whoever starts it again would not do so after an end that was asked for, and a program that
// hangs does not heed that. Whoever starts it again finds what change has left.
func (p *Plan) whileFrozen(change func() error) error {
	unlock, err := sysinfo.LockStarts(binfile.Program{Path: p.Program})
	switch {
	case err == nil:
		defer unlock()
	case !durable.NoRoom(err): // a put-back has to work on a full disk
		return err
	}
	if err = p.freeze(); err == nil {
		err = change()
	}
	if err != nil && !p.moved {
		for _, server := range p.frozen {
			server.resume()
		}
		return err
	}
	err = errors.Join(err, p.freeze()) // those that a supervisor has started meanwhile
	for _, server := range p.frozen {
		err = errors.Join(err, server.kill())
	}
	return err
}

// freeze stops every process of From that is a server. In a crash loop that is not the one that
// Look has found.
func (p *Plan) freeze() error {
	for {
		next := p.server
		if next == nil || len(p.frozen) > 0 {
			var err error
			if next, err = find(p.Program, p.file, p.guard, p.frozen...); next == nil {
				return err
			}
		}
		p.frozen = append(p.frozen, next)
		if err := next.stop(); err != nil {
			return err
		}
	}
}

// start waits until somebody has started what lies at the path, or does so itself. pid is 0 if
// nobody has.
func (p *Plan) start(ctx context.Context) (who Starter, pid int, err error) {
	unseen := p.Starter == Command || p.Starter == Operator
	patience := startTime
	if unseen {
		patience = unsupervisedTime
	}
	switch pid = p.await(ctx, patience); {
	case pid != 0 && unseen:
		return Supervisor, pid, nil
	case pid != 0 || p.Starter != Command:
		return p.Starter, pid, nil
	}
	if pid, err = p.server.startAgain(p.Program, p.Args()); err != nil {
		err = fmt.Errorf("%s is installed, but could not be started: %w", p.To, err)
	}
	return Command, pid, err
}

// await waits until a server runs the program from before, and returns its process;
// 0 if there is none in time.
func (p *Plan) await(ctx context.Context, limit time.Duration) int {
	end := time.NewTimer(limit)
	defer end.Stop()
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	for {
		if pid := servingPID(p.Program, p.guard, p.By); pid != 0 {
			return pid
		}
		select {
		case <-again.C:
		case <-end.C:
			return 0
		case <-ctx.Done():
			return 0
		}
	}
}

// ErrUnseen is why nothing is done to a server that this user may not see.
var ErrUnseen = errors.New("a server is running that binary, but this user cannot see its process: use sudo")
