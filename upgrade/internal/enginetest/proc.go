package enginetest

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// A Proc is one simulated process of a Machine, from its start to its exit.
type Proc struct {
	*upgrade.Orchestrator
	peerapi.Operations
	Ctx   context.Context
	Kill  context.CancelCauseFunc
	Ended chan struct{}
	Err   error // the result of Run

	Guard    *guard.Started
	Binaries *binaries.Set
	Trust    staging.Trust

	api     http.Handler // serves the other members of a Cluster
	lingers atomic.Bool  // see Terminate

	mu     sync.Mutex
	Config upgrade.Config // as passed to New; see Reconfigure
}

// Reconfigure waits until the process is idle, and calls edit on its Config. Only changes to Committed,
// Restart.Check, Restart.Restart and the transport of PeerClient take effect.
func (p *Proc) Reconfigure(edit func(*upgrade.Config)) {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	edit(&p.Config)
}

// reconfigurable returns p.Config with hooks that follow Reconfigure.
func (p *Proc) reconfigurable() upgrade.Config {
	now := func() upgrade.Config {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.Config
	}
	c := p.Config
	c.Restart.Restart = func(ctx context.Context, path string) error { return now().Restart.Restart(ctx, path) }
	if c.Restart.Check != nil {
		c.Restart.Check = func(ctx context.Context, path string) error { return now().Restart.Check(ctx, path) }
	}
	c.Committed = func(ctx context.Context) error {
		if hook := now().Committed; hook != nil {
			return hook(ctx)
		}
		return nil
	}
	if c.PeerClient != nil {
		c.PeerClient = &http.Client{Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
			return now().PeerClient.Transport.RoundTrip(r)
		})}
	}
	return c
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// ErrKilled is the cause with which a simulated process exits.
var ErrKilled = errors.New("killed")

// EndOfRun waits until the run has ended, and returns it. It returns an error if the process exits first.
func (p *Proc) EndOfRun() (runstate.Run, error) {
	var last runstate.Run
	err := p.Until(p.Ctx, func(r runstate.Run) bool {
		last = r
		return r.Status != tracking.Working && r.Status != tracking.Staging
	})
	return last, err
}

// Until waits until ok reports true for the run.
func (p *Proc) Until(ctx context.Context, ok func(runstate.Run) bool) error {
	return p.record().Until(ctx, ok)
}

func (p *Proc) Journal() journal.Journal { return p.Guard.Journal.Now() }

// EditJournal edits and saves the journal of the process.
func (p *Proc) EditJournal(edit func(*journal.Journal)) error { return p.Guard.Journal.Edit(edit) }

// Dies simulates a crash of the process, and waits for its exit.
func (p *Proc) Dies() {
	p.Guard.Trial.End()
	p.End()
}

// End stops the process if it is still running, and waits for its exit.
func (p *Proc) End() {
	p.lingers.Store(false)
	p.Kill(ErrKilled)
	<-p.Ended
}

// errTerminated is the cause with which a simulated process shuts down in an orderly way.
var errTerminated = errors.New("terminated")

// Terminate simulates SIGTERM, and waits until Run has returned. As during the shutdown of a real server, the process
// keeps answering other members until it is replaced or End is called.
func (p *Proc) Terminate() {
	p.Guard.AskedToEnd()
	p.Fails()
}

// Fails is like Terminate, but simulates an application that shuts down because of an error.
func (p *Proc) Fails() {
	p.lingers.Store(true)
	p.Kill(errTerminated)
	<-p.Ended
}

// isDead reports whether the process can neither send nor answer requests any more.
func (p *Proc) isDead() bool { return p.Ctx.Err() != nil && !p.lingers.Load() }

// Wake makes the loop observe again.
func (p *Proc) Wake() { p.record().Wake() }

func (p *Proc) record() *record.Record { return *Private[*record.Record](p.Orchestrator) }

// StoredRun returns the run in the record.
func (p *Proc) StoredRun(t testing.TB) runstate.Run {
	t.Helper()
	run, err := p.Record(p.Ctx)
	if err != nil {
		t.Fatal(err)
	}
	return run
}
