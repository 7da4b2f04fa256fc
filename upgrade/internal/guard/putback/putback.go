package putback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/program"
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

// A Plan is what there is to do, and for whom.
type Plan struct {
	Program  string // path
	From, To string // versions: on trial, and from before
	Server   int    // process on trial; 0 if none runs
	Starter  Starter
	Name     string // of the supervisor, as far as it is known
	By       int    // process of the watcher or the parent

	server *process // nil if none runs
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

// A NotOnTrial says that there is nothing to put back.
type NotOnTrial struct {
	Program string
	Why     string // a sentence without its end
}

func (e *NotOnTrial) Error() string { return e.Why }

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
	return program.Original(path), nil
}

// Look finds out what is to be done for the server whose program lies at path. It
// changes nothing. The error is a *NotOnTrial if there is nothing to put back.
func Look(path string) (*Plan, error) {
	s, f, err := look(path)
	if err != nil {
		return nil, err
	}
	j := s.Ledger.Now()
	p := &Plan{Program: path, From: j.NewVersion, To: j.OldVersion, Starter: Operator}
	if why := refusal(j, f); why != "" {
		return nil, &NotOnTrial{path, why}
	}
	if p.server, err = find(path, j); err != nil {
		return nil, err
	}
	p.guard = j.Guard
	if p.server == nil {
		return p, nil
	}
	p.Server = p.server.pid
	p.Starter, p.Name, p.By = p.server.starter(j)
	return p, nil
}

// look reads the journal, and finds out what a start does for which none is left.
func look(path string) (*guard.Started, journal.Found, error) {
	s := guard.Complete(&guard.Started{})
	p, err := program.At(path)
	if err != nil {
		return nil, journal.Found{}, err
	}
	defer p.Close()
	s.Program = p
	j, err := s.Ledger.Open(p)
	if err != nil {
		return nil, journal.Found{}, err
	}
	spent := j
	spent.Guard, spent.Starts = &journal.Guard{Limit: 1}, 1
	f, err := s.Look(spent, false)
	return s, f, err
}

// refusal says why nothing is to be put back, as a sentence without its end; "" if
// something is.
func refusal(j journal.Journal, f journal.Found) string {
	switch f.Recovery() {
	case journal.StartPutsBack, journal.StartReturned:
		return ""
	case journal.StartStuck:
		return fmt.Sprintf("%s is on trial, and %s", j.NewVersion, f.NoWay())
	}
	return "no program is on trial there"
}

// limits of what others are waited for.
const (
	stopTime  = 10 * time.Second // for a process to stand still
	killTime  = 30 * time.Second // and to die
	startTime = 30 * time.Second // for others to start the program from before
	aloneTime = 3 * time.Second  // where nobody is seen who does
)

// An Outcome is how it ended.
type Outcome struct {
	Starter Starter // as it turned out
	Server  int     // process of the program from before; 0 if none was seen
}

// Do ends the server, puts the program from before back, and waits until that runs.
// by is who asked for it.
//
// The journal has one writer. So the server stands still before anything is
// written, and never goes on: it is killed, since whoever starts it again would not do
// so after an end that was asked for, and a program that hangs does not heed that.
// What is killed it finds the program from before in place.
func (p *Plan) Do(ctx context.Context, by string) (Outcome, error) {
	out := Outcome{Starter: p.Starter}
	if p.server != nil {
		defer p.server.close()
	}
	if err := become(p.server, program.JournalPath(program.Program{Path: p.Program})); err != nil {
		return out, err
	}
	if p.server != nil {
		if err := p.server.stop(); err != nil {
			return out, err
		}
	}
	if err := p.putBack(ctx, fmt.Sprintf("was ended at the machine by %s", by)); err != nil {
		if p.server != nil {
			p.server.goOn()
		}
		return out, err
	}
	if p.server == nil {
		return out, nil
	}
	if err := p.server.kill(); err != nil {
		return out, err
	}
	patience := startTime
	if p.Starter == Command {
		patience = aloneTime
	}
	if out.Server = p.await(ctx, patience); out.Server != 0 {
		if p.Starter == Command {
			out.Starter = Supervisor // one that was not seen
		}
		return out, nil
	}
	if p.Starter != Command {
		return out, nil
	}
	pid, err := p.server.startAgain(p.Program, p.Args())
	if err != nil {
		return out, fmt.Errorf("%s is in place, and could not be started: %w", p.To, err)
	}
	out.Server = pid
	return out, nil
}

// putBack puts the files back while nobody else writes. A program before that waits
// is only told why: it does so itself.
func (p *Plan) putBack(ctx context.Context, why string) error {
	s, f, err := look(p.Program)
	if err != nil {
		return err
	}
	j := s.Ledger.Now()
	if no := refusal(j, f); no != "" { // it was accepted a moment ago
		return &NotOnTrial{p.Program, no}
	}
	if p.Starter == Parent {
		return s.Ledger.Edit(func(j *journal.Journal) { j.Why = cmp.Or(j.Why, why) })
	}
	if f.Recovery() == journal.StartReturned {
		return nil // it hung after that
	}
	if err := s.PutFilesBack(ctx, why); err != nil {
		// What stands still goes on as if nothing had been asked.
		return errors.Join(err, j.Save(s.Program))
	}
	return nil
}

// await waits until a server runs the program from before, and returns its process;
// 0 if there is none in time.
func (p *Plan) await(ctx context.Context, limit time.Duration) int {
	end := time.NewTimer(limit)
	defer end.Stop()
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	for {
		if pid := serves(p.Program, p.guard, p.By); pid != 0 {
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
var ErrUnseen = errors.New("a server runs that program, and this user may not see which process it is: use sudo")
