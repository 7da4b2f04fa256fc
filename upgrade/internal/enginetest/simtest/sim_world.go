package simtest

import (
	"cmp"
	"fmt"
	"hash"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
)

// A world holds the state of one simulation. Its loop makes all scheduling decisions, and does so only while all other
// goroutines are blocked.
type world struct {
	t       *testing.T
	sim     Sim
	dir     string
	cluster Cluster
	log     *eventLog
	seen    map[string]int // counts events by name

	mu       sync.Mutex // never held while waiting
	rng      *rand.Rand
	machines map[string]*machine
	order    []string // the machines' names, in order of creation
	procs    []*process
	ops      []*op
	opSeq    int
	events   []event
	arrived  chan struct{}
	steps    int

	windowStart time.Time // the start of the current stepWindow
	windowSteps int       // the number of steps since windowStart

	trace hash.Hash64 // a hash of all scheduled calls, in order

	onSwap          func(p *process, now runstate.Run) // called for each write of the run; may be nil
	onStep          func()                             // called before each step; may be nil
	onCall          func(*op)                          // may delay a new call, or script its verdict; may be nil
	operatorCommand func(runstate.Run) string          // chooses the operator's next command

	faultProfile
	driver
	maintenance
	record
	violation error
	over      bool // a scenario has ended the simulation early
}

// An event is an action that is scheduled for a simulated time.
type event struct {
	at   time.Time
	what string
	do   func()
}

// newWorld sets up the simulation that s describes, boots its machines, and calls the functions in adjust. It holds the
// mutex throughout, so that no process runs in a world that is not yet adjusted.
func newWorld(t *testing.T, s Sim, adjust []func(*world)) *world {
	w := &world{
		t: t, sim: s, dir: t.TempDir(), log: &eventLog{begin: time.Now()}, seen: map[string]int{},
		rng: rand.New(rand.NewPCG(s.Seed, 0x6c656164)), machines: map[string]*machine{}, arrived: make(chan struct{}, 1),
		trace: fnv.New64(),
	}
	n := s.Members
	if n == 0 {
		n = []int{1, 2, 3, 3, 3, 3, 4, 5}[w.rng.IntN(8)]
	}
	w.faultProfile, w.operatorCommand = w.newFaultProfile(), w.nextCommand
	w.record = newRecord()
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range n {
		w.newMachine(fmt.Sprintf("m%d", i+1))
	}
	w.packAll()
	newCluster := s.Cluster
	if newCluster == nil {
		newCluster = NewFake
	}
	w.cluster = newCluster(slices.Clone(w.order))
	for _, name := range w.order {
		w.machines[name].boot()
	}
	if s.Maintenance {
		w.beginMaintenance()
	}
	for _, change := range adjust {
		change(w)
	}
	return w
}

// between returns a random duration in [a, b).
func (w *world) between(a, b time.Duration) time.Duration {
	return a + time.Duration(w.rng.Int64N(int64(b-a)))
}

// chance returns true with probability p.
func (w *world) chance(p float64) bool { return w.rng.Float64() < p }

// pick returns a random element of a non-empty slice.
func pick[T any](w *world, of []T) T { return of[w.rng.IntN(len(of))] }

// later schedules do to be called after d, with the mutex held.
func (w *world) later(d time.Duration, what string, do func()) {
	w.events = append(w.events, event{time.Now().Add(d), what, do})
}

// violate records the violation of an invariant, which ends the simulation. Only the first one is kept.
func (w *world) violate(format string, args ...any) {
	if w.violation == nil {
		w.violation = fmt.Errorf("invariant "+format, args...)
		w.log.add("", "VIOLATION: %v", w.violation)
	}
}

// stepsDone returns the number of simulation steps so far.
func (w *world) stepsDone() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.steps
}

// play runs the simulation loop to its end, and returns the first violation of an invariant, if any.
func (w *world) play() error {
	for {
		synctest.Wait()
		w.mu.Lock()
		wait, done := w.step()
		violation := w.violation
		w.mu.Unlock()
		switch {
		case violation != nil:
			return violation
		case done:
			return nil
		case wait == 0:
			// Advance the clock, so that no two calls return at the same instant. Timers set after them would otherwise
			// fire together, in an order that the seed does not determine.
			time.Sleep(time.Nanosecond)
			continue
		}
		timer := time.NewTimer(wait)
		select {
		case <-w.arrived:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// Limits on the number of steps, in total and per stepWindow. Exceeding one indicates a livelock.
const (
	maxSteps       = 300_000
	maxWindowSteps = 15_000
	stepWindow     = time.Second
)

// step runs one due event, or schedules one pending call. If nothing is due, it returns how long to wait. done reports
// whether the simulation is complete.
func (w *world) step() (wait time.Duration, done bool) {
	now := time.Now()
	w.steps++
	if now.Sub(w.windowStart) > stepWindow {
		w.windowStart, w.windowSteps = now, 0
	}
	w.windowSteps++
	if w.windowSteps > maxWindowSteps || w.steps > maxSteps {
		w.violate("L1: %d steps within %v, and %d in all", w.windowSteps, now.Sub(w.windowStart), w.steps)
	}
	if w.onStep != nil {
		w.onStep()
	}
	if i := w.dueEvent(now); i >= 0 {
		e := w.events[i]
		w.events = slices.Delete(w.events, i, i+1)
		e.do()
		return 0, false
	}
	if done = w.over || w.drive(now); done || w.violation != nil {
		return 0, done
	}
	// Sort the calls, so that their order does not depend on which goroutine was faster.
	slices.SortFunc(w.ops, func(a, b *op) int {
		return cmp.Or(cmp.Compare(a.p.m.name, b.p.m.name), cmp.Compare(a.p.m.boots, b.p.m.boots),
			cmp.Compare(a.who, b.who), cmp.Compare(a.by, b.by), cmp.Compare(a.what, b.what), cmp.Compare(a.key, b.key),
			cmp.Compare(a.seq, b.seq))
	})
	var ready []*op
	next := w.nextDrive
	for _, e := range w.events {
		next = earlier(next, e.at)
	}
	for _, o := range w.ops {
		if !o.delayChosen {
			o.delayChosen, o.notBefore = true, now.Add(w.lateness(o))
			if w.onCall != nil {
				w.onCall(o)
			}
		}
		if o.notBefore.After(now) {
			next = earlier(next, o.notBefore)
		} else {
			ready = append(ready, o)
		}
	}
	if len(ready) == 0 {
		return max(next.Sub(now), time.Nanosecond), false
	}
	w.grant(pick(w, ready))
	return 0, false
}

// earlier returns the earlier of a and b, or b if a is zero.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}

// dueEvent returns the index of the next event that is due, -1 if none is.
func (w *world) dueEvent(now time.Time) int {
	best := -1
	for i, e := range w.events {
		if !e.at.After(now) && (best < 0 || e.at.Before(w.events[best].at)) {
			best = i
		}
	}
	return best
}

// grant chooses the outcome of the pending call o, and unblocks its caller or kills the process.
func (w *world) grant(o *op) {
	v := w.chooseVerdict(o)
	if o.p.dead {
		return // an injected fault has killed it
	}
	w.ops = slices.DeleteFunc(w.ops, func(x *op) bool { return x == o })
	fmt.Fprintln(w.trace, o.p.name, o, v, time.Since(w.log.begin))
	if v != pass {
		w.seen[fmt.Sprint(o.what, v)]++
		w.log.add(o.p.name, "%s%v", o, v)
	}
	if v == killBefore {
		o.p.die("killed before " + o.String())
		w.superviseLocked(o.p.m)
		return
	}
	o.grant <- v
}

// end kills all simulated processes, and waits for their goroutines.
func (w *world) end() {
	w.mu.Lock()
	for _, p := range w.procs {
		p.die("the simulation is over")
	}
	w.mu.Unlock()
	for _, p := range w.procs {
		<-p.ended
	}
	w.calls.Wait()
	synctest.Wait()
}
