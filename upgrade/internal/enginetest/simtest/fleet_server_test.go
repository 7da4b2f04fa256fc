package simtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A server holds the state of one member of a simulated fleet that outlives its processes.
type server struct {
	enginetest.Disk
	f   *fleetSim
	id  string
	rng *rand.Rand // chooses this server's delays

	proc       *fleetProcess // nil while it is down
	gone       bool          // permanently removed, or about to be
	trial      bool          // true from its restart until its binary is confirmed or rolled back
	faulty     bool          // the binary of its next or current trial never becomes ready
	owes       string        // the run in whose turn it has restarted, until it is accepted
	ran        []string      // the versions that it has run
	rolledBack []string      // the versions that it has rolled back

	calling bool // "drain && reboot" is running on its machine
	mayStop bool // its absence is reserved, and its machine has yet to reboot
	reboots int
}

// A fleetProcess is a server's process, from one start until it dies.
type fleetProcess struct {
	*upgrade.Orchestrator
	s         *server
	version   string
	unhealthy bool // it never gets ready
	started   *upgrade.Started
	handle    *fleettest.Handle
	ctx       context.Context
	cancel    context.CancelFunc
	died      chan struct{}
	ended     chan struct{} // Run has returned

	dead    bool
	cutOff  bool
	thawed  chan struct{} // nil unless it is frozen
	drained int
	views   [][]cluster.Member // the latest member lists that it has read
	knows   uint64             // the latest revision of the run that it has written
}

// add starts one more server, with the oldest version.
func (f *fleetSim) add() {
	n := len(f.servers) + 1
	s := &server{f: f, id: fmt.Sprintf("s%02d", n), rng: rand.New(rand.NewPCG(f.seed, uint64(n)))}
	var err error
	s.Disk, err = enginetest.NewDisk(filepath.Join(f.dir, s.id))
	if err != nil {
		f.violate("%w", err)
		return
	}
	f.servers = append(f.servers, s)
	s.boot()
}

// takes returns a random duration for an operation on s.
func (s *server) takes(most time.Duration) time.Duration {
	return 1 + time.Duration(s.rng.Int64N(int64(most)))
}

// boot starts the installed binary.
func (s *server) boot() {
	f := s.f
	p := &fleetProcess{s: s, version: s.Version(), handle: f.backend.Handle(),
		died: make(chan struct{}), ended: make(chan struct{})}
	p.unhealthy = p.version == f.bad || s.trial && s.faulty
	var err error
	p.started, err = s.StartProcess(p.died, func() { f.locked(p.restartAfterRollback) })
	if errors.Is(err, enginetest.ErrRolledBack) {
		s.noteRollback(p.version)
		s.boot()
		return
	}
	if err == nil {
		enginetest.GuardOf(p.started).MachineBoot = fmt.Sprint(s.id, " boot ", s.reboots)
		p.Orchestrator, err = upgrade.New(p.config())
	}
	if err != nil {
		f.violate("%s cannot be started as %q: %w", s.id, p.version, err)
		return
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	s.proc, s.ran = p, append(s.ran, p.version)
	f.log.add(s.id, "starts as %s", p.version)
	f.all.Go(func() {
		defer close(p.ended)
		err := p.Run(p.ctx)
		f.locked(func() {
			if !p.dead && !s.gone {
				f.violate("Run of %s has returned by itself: %v", s.id, err)
			}
			p.die()
		})
	})
}

func (p *fleetProcess) config() upgrade.Config {
	s, f := p.s, p.s.f
	c := s.Config(p.started, func() error {
		f.locked(p.restarts)
		return nil
	})
	c.Restart.Confirm = func() { f.locked(p.confirms) }
	c.Keys = []archive.PublicKey{f.key.Public()}
	c.Fleet = wire{p.handle, p}
	c.MemberID = cluster.MemberID(s.id)
	c.MinAvailable = f.needed.setting
	c.MemberTimeout = fleetTurn
	c.ConfirmTimeout = fleetTrial
	c.MinHealthy = 4 * time.Second

	c.Ready = func(context.Context) error {
		if p.unhealthy {
			return errors.New("answers 500")
		}
		return nil
	}
	c.Drain = func(context.Context) (func(), error) {
		f.locked(func() { p.drained++ })
		return func() { f.locked(func() { p.drained-- }) }, nil
	}
	if f.configure != nil {
		f.configure(&c)
	}
	return c
}

// die kills the process without notifying the backend.
func (p *fleetProcess) die() {
	if !p.dead {
		p.dead, p.s.proc = true, nil
		p.handle.SetAway(true)
		close(p.died)
		p.cancel()
	}
}

// restartAfter kills the process, and starts the next one after d.
func (p *fleetProcess) restartAfter(d time.Duration) {
	s, f := p.s, p.s.f
	p.die()
	f.all.Go(func() {
		<-p.ended
		f.after(d, func() {
			if !s.gone {
				s.boot()
			}
		})
	})
}

func (p *fleetProcess) restarts() {
	if p.dead {
		return
	}

	s := p.s
	if sameBinary := s.Version() == p.version; sameBinary && s.f.restartsInRollingRestart(s) {
		s.f.note(s.id, "restarts in a rolling restart")
	} else {
		s.f.checkRestart(s)
		s.trial = true
	}

	// Some restarts miss their heartbeats, and others look healthy throughout.
	p.restartAfter(s.takes(2 * fleetSilence))
}

// restartAfterRollback simulates the exec of the previous binary after a local rollback.
func (p *fleetProcess) restartAfterRollback() {
	if !p.dead {
		p.s.noteRollback(p.version)
		p.restartAfter(p.s.takes(time.Second))
	}
}

func (s *server) noteRollback(from string) {
	s.trial, s.faulty, s.rolledBack = false, false, append(s.rolledBack, from)
	s.f.note(s.id, "puts a program back")
}

func (p *fleetProcess) confirms() {
	s := p.s
	if p.dead || !s.trial {
		return
	}
	s.trial = false
	s.f.log.add(s.id, "confirms %s", p.version)
}

// answers reports whether s has a process that can reach the backend, provided that the backend is up.
func (s *server) answers() bool { return !s.gone && s.proc != nil && !s.proc.cutOff }

// hasRun reports whether version has ever run on s.
func (s *server) hasRun(version string) bool { return slices.Contains(s.ran, version) }
