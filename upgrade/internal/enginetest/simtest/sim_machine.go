package simtest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// versions lists the versions of the simulated server, oldest first.
var versions = []string{"1.0.0", "1.1.0", "1.2.0"}

// A machine holds the state of one member that outlives its processes. All fields are guarded by the world's mutex.
type machine struct {
	enginetest.Disk
	w    *world
	name string

	proc        *process // nil while down
	boots       int
	removed     bool // permanently removed from the cluster
	slow        bool
	partitioned bool // running, but unreachable
	unready     bool // its Ready hook fails
	stuck       bool // its Ready hook keeps failing until a run has failed
	selfStopped bool // it stopped itself for a restart, and has not started since

	trial        trial
	rolledBackAt time.Time // the time of its last local rollback
	reportedAt   time.Time // the time of its first report since then

	beforeCommit  string   // the version installed before the last call of Commit
	everInstalled []string // all versions that were installed here

	upkeep
}

// A process is a machine's server from one start until it dies.
type process struct {
	*upgrade.Orchestrator
	m       *machine
	name    string // the machine and the number of the start, such as m2#3
	boot    string // the boot ID
	version string
	digest  string
	ctx     context.Context
	cancel  context.CancelCauseFunc
	handler http.Handler
	gone    chan struct{} // closed when it is dead
	dead    bool
	ended   chan struct{} // closed when Run has returned
	err     error         // the result of Run
	loop    string        // op.by for the calls of its control loop

	members             []cluster.Member // the member list that it last read
	own                 loopView         // the state that its control loop acts on
	turn                *tracking.Turn   // its own turn, as last seen
	turnRun             string           // the ID of that turn's run
	sawClaim            bool             // it has seen that turn as claimed since it last rested or prepared
	transferUnsupported bool             // its last leadership transfer returned ErrUnsupported
	serves              bool
	drained             int
	rollingBack         bool // it is rolling back locally

	readyAt  time.Time     // the start of its current period of readiness, or zero
	longest  time.Duration // its longest earlier period of readiness
	syncedAt time.Time     // when a Sync last succeeded, or zero

	started       *upgrade.Started
	terminating   bool                        // it was asked to stop
	meter         *traffic.Meter              // only with Sim.Maintenance
	failsRequests bool                        // it has started with a bad patch
	membersRead   map[string][]cluster.Member // the member list that each request, or "" for the loop, last read
	writer        string                      // the request that makes the current swap, or "" for the loop
}

// newMachine adds a machine with the oldest version installed, without starting it.
func (w *world) newMachine(name string) *machine {
	disk, err := enginetest.NewDisk(filepath.Join(w.dir, name))
	if err != nil {
		w.t.Fatal(err)
	}
	m := &machine{Disk: disk, w: w, name: name, everInstalled: versions[:1:1]}
	w.machines[name] = m
	w.order = append(w.order, name)
	return m
}

// leftovers lists the files, open journal phases and blobs that should not remain after the final cleanup.
func (m *machine) leftovers() []string {
	entries, err := os.ReadDir(filepath.Dir(m.Path))
	if err != nil {
		m.w.t.Fatal(err)
	}
	var left []string
	for _, e := range entries {
		switch e.Name() {
		case "kvd", ".kvd.previous", ".kvd.upgrade.json":
		case ".kvd.upgrade.json.spare": // stays until the observation ends
		default:
			// The last good release stays a rollback target until a later one has passed its observation.
			if !strings.HasPrefix(e.Name(), ".kvd.kept."+decide.LastGood(&m.w.run)+"@") {
				left = append(left, e.Name())
			}
		}
	}
	for _, open := range []string{"claimed", "replacing"} {
		if m.journalInPhase(open) {
			left = append(left, "a journal that says "+open)
		}
	}
	for info := range m.Blobs.List(m.w.t.Context()) {
		left = append(left, "blob "+string(info.Digest))
	}
	return left
}

// journalInPhase reports whether the machine's upgrade journal is in the given phase.
func (m *machine) journalInPhase(phase string) bool { return m.journalHas(`"phase":"` + phase + `"`) }

// journalHas reports whether the machine's upgrade journal contains text.
func (m *machine) journalHas(text string) bool {
	b, err := os.ReadFile(m.Beside(".kvd.upgrade.json"))
	return err == nil && strings.Contains(string(b), text)
}

// justRolledBack reports whether the machine is rolling back locally, or did so too recently for others to know.
func (m *machine) justRolledBack() bool {
	return m.journalInPhase("returning") || !m.rolledBackAt.IsZero() && time.Since(m.rolledBackAt) < 3*time.Second
}

// boot starts a simulated process of the installed binary, with a real Orchestrator. The world's mutex must be held.
func (m *machine) boot() {
	w := m.w
	version := m.Version()
	if version == "" {
		w.violate("5: %s is started, and its program is not complete", m.name)
		return
	}
	m.boots++
	p := &process{
		m: m, name: fmt.Sprintf("%s#%d", m.name, m.boots), version: version,
		digest: string(archive.DigestOf([]byte(enginetest.Script(version)))),
		gone:   make(chan struct{}), ended: make(chan struct{}), own: loopView{readAt: map[string]time.Time{}},
		membersRead: map[string][]cluster.Member{},
	}
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	started, err := m.StartProcess(p.gone, p.restartAfterRollback)
	if errors.Is(err, enginetest.ErrRolledBack) {
		w.seen["program is put back"]++
		m.rolledBackAt = time.Now()
		w.log.add(m.name, "is rolling back to the previous binary in place of version %s", version)
		m.boot()
		return
	}
	if err != nil {
		w.violate("%s cannot be started: %v", m.name, err)
		return
	}
	p.boot, p.started = started.BootID, started
	c := m.Config(started, func() error { return nil })
	c.Cluster = w.cluster.Membership(m.name)
	c.Tracking = w.cluster.Record(m.name)
	c.AllowUnsigned = true
	c.MemberTimeout = w.memberTimeout
	c.PeerClient = &http.Client{Transport: network{p}}
	c.Replacer = &upgrade.Executable{Program: started.Program}
	c.Stop = func(context.Context) error { return nil }
	c.Ready = func(context.Context) error { return nil }
	if w.sim.Maintenance {
		p.configureUpkeep(&c)
	}
	if w.sim.Configure != nil {
		w.sim.Configure(m.name, &c)
	}
	p.wrap(&c)
	p.Orchestrator, err = upgrade.New(c)
	if err != nil {
		w.violate("%s: %v", p.name, err)
		return
	}
	p.handler, err = enginetest.NewAPI(p.Orchestrator)
	if err != nil {
		w.violate("%s: %v", p.name, err)
		return
	}
	m.proc, m.selfStopped = p, false
	w.procs = append(w.procs, p)
	w.log.add(m.name, "starts as %s, version %s", p.name, version)
	w.beginTrial(p, started.UpgradedFrom != "")
	go func() {
		defer close(p.ended)
		w.mu.Lock()
		p.loop = goroutineEntry()
		w.mu.Unlock()
		p.err = p.Run(p.ctx)
		w.mu.Lock()
		defer w.mu.Unlock()
		switch {
		case p.dead:
		case p.terminating:
			p.die("it was asked to stop")
			w.superviseLocked(m)
		case p.err != nil && m.selfStopped: // the restart failed, so the application exits
			p.die(p.err.Error())
			w.superviseLocked(m)
		default:
			w.violate("of Run: %s returned by itself: %v", p.name, p.err)
		}
	}()
	w.later(w.between(0, 1500*time.Millisecond), "answers", func() {
		if m.proc == p {
			p.serves = true
			m.updateReachability()
		}
	})
}

// restartAfterRollback simulates the exec after a local rollback: it kills p and boots the restored binary.
func (p *process) restartAfterRollback() {
	w := p.m.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.dead {
		return
	}
	w.seen["program is put back"]++
	if w.run.Turn(p.m.name) == nil {
		w.seen["program is put back without a turn"]++
	}
	p.m.rolledBackAt = time.Now()
	p.die("it puts the program from before back, and becomes it")
	p.m.boot()
}

// updateReachability notifies the simulated cluster of whether m is reachable, and schedules an election.
func (m *machine) updateReachability() {
	if m.w.cluster.Answers != nil && !m.removed {
		m.w.cluster.Answers(m.name, m.proc != nil && m.proc.serves && !m.partitioned)
	}
	m.w.electSoon()
}

// die kills the simulated process at once, and drops its pending calls. The world's mutex must be held.
func (p *process) die(why string) {
	if p.dead {
		return
	}
	p.dead = true
	p.m.w.log.add(p.name, "ends: %s", why)
	close(p.gone)
	p.cancel(enginetest.ErrKilled)
	if p.m.proc == p {
		p.m.proc = nil
	}
	p.m.w.dropOps(p)
	p.m.w.later(p.m.w.between(0, time.Second), "is missed", p.m.updateReachability)
	p.m.w.checkFiles(p.m)
}
