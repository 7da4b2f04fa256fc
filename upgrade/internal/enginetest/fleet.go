package enginetest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
)

// Servers are Machines in one fleet. Each is started again when its process ends, unless the test has
// stopped it.
type Servers struct {
	T       *testing.T
	Ctx     context.Context
	Backend *fleettest.Memory
	Edit    func(id string, c *upgrade.Config) // edits the Config of every process that boots; may be nil
	all     sync.WaitGroup
	key     *archive.PrivateKey // signs the releases; nil if they are unsigned

	mu       sync.Mutex
	machines map[string]*server
	restarts []string // members that the engine has restarted, in order
}

type server struct {
	*Machine
	proc    *Proc
	handle  *fleettest.Handle
	stopped bool
	ended   chan struct{} // closed once the server is no longer restarted
}

// NewServers starts a fleet of version 1.0.0, whose first member leads. It ends with the test.
func NewServers(t *testing.T, edit func(id string, c *upgrade.Config), ids ...string) *Servers {
	f := &Servers{T: t, Backend: fleettest.NewMemory(fleettest.MemoryConfig{}), Edit: edit, machines: map[string]*server{}}
	var stop context.CancelFunc
	f.Ctx, stop = context.WithCancel(t.Context())
	t.Cleanup(func() { stop(); f.all.Wait() })
	for _, id := range ids {
		f.Add(id, "1.0.0")
	}
	f.Rest(time.Second)
	return f
}

// Add starts a new machine with the binary of version.
func (f *Servers) Add(id, version string) {
	s := &server{Machine: NewMachine(f.T)}
	s.ID = id
	s.Put(version)
	s.Edit = func(c *upgrade.Config) {
		handle := f.Backend.Handle()
		c.Cluster, c.Tracking, c.Fleet, c.MemberID = nil, nil, handle, cluster.MemberID(id)
		f.locked(func() { s.handle = handle })
		if f.Edit != nil {
			f.Edit(id, c)
		}
	}
	s.booted = func(p *Proc) { f.locked(func() { s.proc = p }) }
	s.Leaving = func() { f.locked(func() { f.restarts = append(f.restarts, id) }) }
	f.locked(func() { f.machines[id] = s })
	f.Start(id)
}

func (f *Servers) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *Servers) server(id string) (s server) {
	f.locked(func() { s = *f.machines[id] })
	return s
}

// Start starts a machine that does not run.
func (f *Servers) Start(id string) {
	var s *server
	ended := make(chan struct{})
	f.locked(func() { s = f.machines[id]; s.stopped, s.ended = false, ended })
	p := s.Boot()
	f.all.Go(func() {
		defer close(ended)
		for {
			<-p.Ended
			if f.server(id).stopped || wait.For(f.Ctx, time.Second) != nil || f.server(id).stopped {
				return
			}
			p = s.Boot()
		}
	})
	synctest.Wait()
}

// Kill stops a member as a crash would, without leaving the fleet. It is not restarted.
func (f *Servers) Kill(id string) {
	f.server(id).handle.SetAway(true)
	f.stop(id, func(p *Proc) { p.Guard.Trial.End() })
}

// Terminate stops a member as SIGTERM would. It is not restarted.
func (f *Servers) Terminate(id string) { f.stop(id, func(p *Proc) { p.Guard.AskedToEnd() }) }

// stop disables the restarts of member id, calls before, kills the process and waits for its exit.
func (f *Servers) stop(id string, before func(*Proc)) {
	f.locked(func() { f.machines[id].stopped = true })
	s := f.server(id)
	before(s.proc)
	s.proc.Kill(ErrKilled)
	<-s.ended
}

// At returns the latest process of member id.
func (f *Servers) At(id string) *Proc { return f.server(id).proc }

// Machine returns the machine of member id.
func (f *Servers) Machine(id string) *Machine { return f.server(id).Machine }

// Link returns the connection of member id to the fleet's backend.
func (f *Servers) Link(id string) *fleettest.Handle { return f.server(id).handle }

// Restarts returns the members that the engine has restarted since the last call, separated by spaces.
func (f *Servers) Restarts() (ids string) {
	f.locked(func() { ids, f.restarts = strings.Join(f.restarts, " "), nil })
	return ids
}

// Rest advances the fake clock by d, and waits until all goroutines are blocked.
func (f *Servers) Rest(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// Run returns the run on record.
func (f *Servers) Run() runstate.Run {
	return load(f.T, f.Backend.Handle().Record(), runstate.KeyRun, runstate.DecodeRun)
}

// Until waits until ok reports true for the run, and returns that. It fails the test after two hours.
func (f *Servers) Until(ok func(runstate.Run) bool) runstate.Run {
	f.T.Helper()
	ctx, cancel := context.WithTimeout(f.Ctx, 2*time.Hour)
	defer cancel()
	store := f.Backend.Handle().Record()
	for position := tracking.Revision(""); ; {
		var err error
		if _, position, err = store.Wait(ctx, position); err != nil {
			f.T.Fatalf("%v: the run is %s, and waits for %+v\n%v", err, f.Run().Status, f.Run().Waiting, f.Run().Log)
		}
		if r := f.Run(); ok(r) {
			return r
		}
	}
}

// Begin stages version at a member, and starts it.
func (f *Servers) Begin(at, version string) {
	f.T.Helper()
	f.Stage(at, version)
	if err := startEvenIfOlder(f.Ctx, f.At(at).Start); err != nil {
		f.T.Fatal(err)
	}
}

// Ends waits for the end of the run, and fails the test unless that has the status want.
func (f *Servers) Ends(want tracking.Status) runstate.Run {
	f.T.Helper()
	r := f.Until(func(r runstate.Run) bool { return r.Status != tracking.Working })
	if r.Status != want {
		f.T.Fatalf("the run is %q, want %s: %s\n%v", r.Status, want, r.FinalState, r.Log)
	}
	f.Rest(2 * time.Second)
	return r
}

// Upgrade upgrades the fleet to version through the member at, and fails the test unless the run finishes.
func (f *Servers) Upgrade(at, version string) runstate.Run {
	f.T.Helper()
	f.Begin(at, version)
	return f.Ends(tracking.Finished)
}

// Have fails the test unless the installed versions are as in want, such as "a 1.0.0, b 1.1.0".
func (f *Servers) Have(want string) {
	f.T.Helper()
	var ids, all []string
	f.locked(func() { ids = slices.Sorted(maps.Keys(f.machines)) })
	for _, id := range ids {
		all = append(all, id+" "+f.Machine(id).Installed())
	}
	if got := strings.Join(all, ", "); got != want {
		f.T.Fatalf("%s, want %s\n%v", got, want, f.Run().Log)
	}
}

// Status returns the status of member id, as the member at reports it.
func (f *Servers) Status(at, id string) upgrade.StatusMember {
	f.T.Helper()
	s, err := f.At(at).Status(f.Ctx)
	i := slices.IndexFunc(s.Members, func(m upgrade.StatusMember) bool { return m.ID == id })
	if i < 0 {
		f.T.Fatal(errors.Join(err, errors.New("the status lacks "+id)))
	}
	return s.Members[i]
}
