package simtest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
)

// The fleet simulation runs real Orchestrators with real files over a fleettest.Memory, in a synctest bubble. An
// operator performs upgrades and rollbacks while servers are added, scaled in, killed and frozen, and the backend
// becomes unreachable or loses commits. fleet_check_test.go has the invariants.
//
// The seed fixes the setup: the size of the fleet, MinAvailable, the bad release and the operator's goals. It does not
// fix the events. The Go runtime shuffles goroutines and timers that are ready at the same instant, and each such swap
// changes all later draws.

// The times of a simulated fleet.
const (
	fleetSilence = 5 * time.Second
	fleetEvict   = 80 * time.Second
	fleetTrial   = time.Minute
	fleetTurn    = 3 * time.Minute
	fleetHorizon = 45 * time.Minute // by which the operator must be done
)

// A fleetSim is one simulation. One goroutine, in play, draws everything that happens to it.
type fleetSim struct {
	t         *testing.T
	seed      uint64
	configure func(*upgrade.Config) // breaks something; usually nil
	dir       string
	backend   *fleettest.Memory
	moved     chan struct{} // the run has changed
	all       sync.WaitGroup

	mu        sync.Mutex // guards what follows, and all servers and processes; never held while waiting
	rng       *rand.Rand
	log       *eventLog
	seen      map[string]int
	violation error
	over      bool

	servers []*server
	size    int // the initial number of servers
	needed  minimum
	waves   *waveJudge    // nil if runs go one at a time
	bad     string        // the version that never gets ready; "" if all are good
	slowest time.Duration // the maximum duration of a backend call
	run     runstate.Run  // the run in the record
	onSwap  func()        // called after each write of the run; may be nil

	fleetFaults
	fleetOperator
	watch
}

// A minimum is a value of Config.MinAvailable, and what it means.
type minimum struct {
	setting string
	of      func(members int) int
}

// simulateFleet runs one simulation. The functions in adjust change what the seed has chosen, before any server starts.
func simulateFleet(t *testing.T, seed uint64, configure func(*upgrade.Config), adjust ...func(*fleetSim)) (out outcome) {
	t.Helper()
	dir := hosttest.FastDir(t)
	synctest.Test(t, func(t *testing.T) {
		f := &fleetSim{
			t: t, seed: seed, configure: configure, dir: dir, moved: make(chan struct{}, 1),
			backend: fleettest.NewMemory(fleettest.MemoryConfig{Silence: fleetSilence, Evict: fleetEvict}),
			rng:     rand.New(rand.NewPCG(seed, 0x666c656574)), log: &eventLog{begin: time.Now()}, seen: map[string]int{},
		}
		f.locked(func() { f.begin(adjust) })
		f.play()
		f.locked(f.end)
		f.all.Wait()
		time.Sleep(time.Hour) // for the timers of processes that have ended
		out = outcome{err: f.violation, log: f.log.String(), seen: f.seen}
	})
	return out
}

func draw[T any](f *fleetSim, of ...T) T { return of[f.rng.IntN(len(of))] }

func (f *fleetSim) between(a, b time.Duration) time.Duration {
	return a + time.Duration(f.rng.Int64N(int64(b-a)))
}

func (f *fleetSim) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

// after schedules do to be called after d with the mutex held, unless the simulation is over by then.
func (f *fleetSim) after(d time.Duration, do func()) {
	time.AfterFunc(d, func() {
		f.locked(func() {
			if !f.over {
				do()
			}
		})
	})
}

// note counts and logs something that has happened.
func (f *fleetSim) note(who, what string) {
	f.seen[what]++
	f.log.add(who, "%s", what)
}

func (f *fleetSim) violate(format string, args ...any) {
	if f.violation == nil && !f.over {
		f.violation = fmt.Errorf(format, args...)
		f.log.add("", "VIOLATION: %v", f.violation)
	}
}

func (f *fleetSim) begin(adjust []func(*fleetSim)) {
	f.needed = draw(f,
		minimum{"", func(n int) int { return n / 2 }},
		minimum{"1", func(int) int { return 1 }},
		minimum{"2", func(int) int { return 2 }},
		minimum{"65%", func(n int) int { return (65*n + 99) / 100 * min(n-1, 1) }},
	)
	f.bad = draw(f, "", "", "", versions[1], versions[2])
	f.slowest = draw(f, 2*time.Millisecond, 20*time.Millisecond, 150*time.Millisecond)
	f.planWork()
	f.faultsLeft = 3 + f.rng.IntN(8)
	f.size = 3 + f.rng.IntN(3)
	for _, change := range adjust {
		change(f)
	}
	f.log.add("", "MinAvailable %q, bad release %q, goals %q, calls take up to %v", f.needed.setting, f.bad, f.goals, f.slowest)
	for range f.size {
		f.add()
	}
}

// play injects faults until the operator is done, waits for the fleet to settle, and checks the final state.
func (f *fleetSim) play() {
	for done := false; !done; {
		var pause time.Duration
		f.locked(func() {
			f.injectFault()
			f.operate()
			if time.Since(f.log.begin) > fleetHorizon && !f.replaced {
				f.violate("the operator is not done with %q after %v: run %s is %q", f.goals, fleetHorizon, f.run.ID, f.run.Status)
			}
			pause = f.between(time.Second, 4*time.Second)
			operatorIsDone := len(f.goals) == 0 && f.activeFaults == 0 && !f.replaced
			done = f.violation != nil || f.over || operatorIsDone
		})
		select {
		case <-f.moved:
		case <-time.After(pause):
		}
		synctest.Wait()
	}
	f.locked(func() {
		for range draw(f, 0, 1, 1, 5) { // more than may catch up at a time
			f.add()
		}
	})
	var unsettled error
	for range 60 {
		time.Sleep(10 * time.Second)
		synctest.Wait()
		f.locked(func() {
			f.operate()
			if unsettled = nil; f.violation == nil && !f.over && !f.replaced {
				unsettled = f.settled()
			}
		})
		if unsettled == nil {
			return
		}
	}
	f.locked(func() { f.violate("ten minutes after the last trouble, %w", unsettled) })
}

func (f *fleetSim) end() {
	f.seen["simulated seconds"] += int(time.Since(f.log.begin).Seconds())
	f.over = true
	for _, s := range f.servers {
		if s.proc != nil {
			s.proc.die()
		}
	}
}

// serversWhere returns the servers for which ok reports true.
func (f *fleetSim) serversWhere(ok func(*server) bool) []*server {
	return slices.DeleteFunc(slices.Clone(f.servers), func(s *server) bool { return !ok(s) })
}

// server returns the server of a member.
func (f *fleetSim) server(id string) *server {
	return f.servers[slices.IndexFunc(f.servers, func(s *server) bool { return s.id == id })]
}
