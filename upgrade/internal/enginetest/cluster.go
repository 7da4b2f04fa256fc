package enginetest

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/clustertest"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// A Cluster is a simulated cluster of Machines, each with a supervisor that restarts its process whenever it exits.
type Cluster struct {
	T        *testing.T
	Ctx      context.Context
	Sim      *clustertest.Sim
	Record   *trackingtest.Memory
	Machines map[string]*Machine
	wg       sync.WaitGroup
	trap     Trap

	mu      sync.Mutex
	alive   map[string]*Proc
	left    map[string]bool // members that exited to restart, and are not back yet
	Out     []string        // members that have restarted, in order
	down    int             // how many of them are down now
	Away    time.Duration
	elected time.Time // when the leader last changed
	edit    func(*upgrade.Config)
	Fixed   bool // leadership cannot be transferred
}

// NewCluster starts a cluster of members of version 1.0.0; m1 leads. It ends with
// the test.
func NewCluster(t *testing.T, ids ...string) *Cluster {
	t.Helper()
	return NewClusterWith(t, nil, ids...)
}

// NewClusterWith is like NewCluster, but calls edit on the Config of every process.
func NewClusterWith(t *testing.T, edit func(*upgrade.Config), ids ...string) *Cluster {
	t.Helper()
	f := &Cluster{T: t, edit: edit, Sim: clustertest.NewSim(), Record: trackingtest.NewMemory(),
		Machines: map[string]*Machine{}, alive: map[string]*Proc{}, left: map[string]bool{}, Away: time.Second}
	var stop context.CancelFunc
	f.Ctx, stop = context.WithCancel(t.Context())
	for _, id := range ids {
		f.Sim.Add(cluster.Member{ID: cluster.MemberID(id), Addr: "http://" + id, Voter: true, Healthy: true, Leader: id == ids[0]})
	}
	for _, id := range ids {
		f.Add(id)
	}
	t.Cleanup(func() { stop(); f.wg.Wait() })
	synctest.Wait()
	return f
}

// Add creates and starts a supervised machine for member id. The test fails if that member restarts while another is
// down for a restart, or while it leads and could transfer leadership.
func (f *Cluster) Add(id string) {
	m := NewMachine(f.T)
	m.ID, m.sim, m.Record = id, f.Sim, f.Record
	m.peers, m.Edit = clusterWire{f}, f.edit
	m.trap = &f.trap
	m.booted = func(p *Proc) {
		var err error
		p.api, err = NewAPI(p.Orchestrator)
		f.Must(err)

		f.mu.Lock()
		f.alive[id] = p
		f.mu.Unlock()
		f.Sim.SetHealthy(cluster.MemberID(id), true)
		f.elect()
	}
	m.Leaving = func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.Out, f.left[m.ID] = append(f.Out, m.ID), true
		f.down++
		if f.down > 1 {
			f.T.Errorf("%d members are away at once", f.down)
		}
		// A member that was elected at this very instant could not have known.
		if f.Leader() == m.ID && len(f.Machines) > 1 && !f.Fixed && time.Since(f.elected) > 0 {
			f.T.Errorf("%s goes away while it leads", m.ID)
		}
	}
	f.Machines[id] = m
	f.wg.Go(func() { f.supervise(m) })
}

// supervise boots m, and boots it again f.Away after each exit, until the test ends.
func (f *Cluster) supervise(m *Machine) {
	for f.Ctx.Err() == nil {
		p := m.Boot()
		select {
		case <-p.Ended:
		case <-f.Ctx.Done():
			p.End()
			return
		}
		f.Sim.SetHealthy(cluster.MemberID(m.ID), false)
		f.elect()
		f.mu.Lock()
		away := f.Away
		f.mu.Unlock()
		wait.For(f.Ctx, away)
		f.mu.Lock()
		if f.left[m.ID] {
			f.down--
		}
		delete(f.left, m.ID)
		f.mu.Unlock()
	}
}

// SetDowntime sets how long members that exit from now on stay down.
func (f *Cluster) SetDowntime(d time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Away = d
}

// elect holds an election if one is needed, and records the time if the leader changes.
func (f *Cluster) elect() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if before := f.Leader(); string(f.Sim.Elect()) != before {
		f.elected = time.Now()
	}
}

// Leader returns the ID of the current leader, or "" if there is none.
func (f *Cluster) Leader() string {
	all, err := f.Sim.Handles()[0].Members(f.Ctx)
	if err != nil {
		return ""
	}
	for _, m := range all {
		if m.Leader {
			return string(m.ID)
		}
	}
	return ""
}

// At returns the latest process of member id.
func (f *Cluster) At(id string) *Proc {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.alive[id]
}

// Ends waits until the run has ended, and returns it.
func (f *Cluster) Ends() runstate.Run {
	f.T.Helper()
	m := f.Machines["m1"]
	for since := tracking.Revision(""); ; {
		if r := m.Run(); r.Status != tracking.Working && r.Status != tracking.Staging {
			return r
		}
		_, now, err := f.Record.Wait(f.Ctx, since)
		if err != nil {
			f.T.Fatalf("%v\n%s", err, m.Transcript())
		}
		since = now
	}
}

// Versions returns the installed version of each member, such as "m1 1.0.0, m2 1.1.0".
func (f *Cluster) Versions() string {
	var all []string
	for id, m := range f.Machines {
		all = append(all, id+" "+m.Installed())
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// Start stages version 1.1.0 on the member at, and starts the upgrade.
func (f *Cluster) Start(at string, opt upgrade.StartOptions) {
	f.T.Helper()
	Stage(f.T, f.At(at), "1.1.0")
	_, err := f.At(at).Start(f.Ctx, opt)
	f.Must(err)
}

// TranscriptHas fails the test unless a line of the run's transcript contains both typ and text.
func (f *Cluster) TranscriptHas(typ, text string) {
	f.T.Helper()
	log := f.Machines["m1"].Transcript()
	for line := range strings.Lines(log) {
		if strings.Contains(line, typ) && strings.Contains(line, text) {
			return
		}
	}
	f.T.Errorf("no line %s with %q:\n%s", typ, text, log)
}

// AwaitRemoved waits until the run has been removed from the record.
func (f *Cluster) AwaitRemoved() {
	f.T.Helper()
	for since := tracking.Revision(""); f.Machines["m1"].Run().Status != tracking.None; {
		_, now, err := f.Record.Wait(f.Ctx, since)
		f.Must(err)
		since = now
	}
}
