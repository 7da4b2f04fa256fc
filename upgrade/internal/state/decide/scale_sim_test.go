package decide

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A discrete-event simulation of one run over thousands of members: the shipped Next and Timers, fake members, one
// goroutine. It begins when all members have checked themselves, or with the upload if they fetch by wave. Only the
// leader and members that fetch or have their turn take steps.
// A step takes effect some milliseconds after its look at the record, and a swap is lost if another has come between.

// The times of a simulated member. A turn takes startUp and MinHealthy, 12 s.
const (
	startUp  = 2 * time.Second
	nextPoll = time.Second            // poll interval of a member whose turn is announced
	turnPoll = 250 * time.Millisecond // poll interval of the leader, and of members in their turn

	// The leader rests between two steps, unless it has lost a swap. A real one does not, and is done a little sooner;
	// but each of its steps looks through all members, and the simulation would take ten times as long.
	leaderRest = 400 * time.Millisecond
)

// A crowdConfig configures one simulation.
type crowdConfig struct {
	members int
	cluster bool // three voters, short IDs and all reachable; otherwise a fleet with IDs of 64 bytes
	rollout tracking.Rollout
	done    int // members that have had their turn already
	good    int // if not 0, the release fails on all members after this many
	slower  int // if not 0, the link is so many times slower than 1 Gbit/s
}

// A crowd is one simulation.
type crowd struct {
	crowdConfig
	tb     testing.TB
	rng    *rand.Rand
	now    time.Time
	agenda agenda

	run     runstate.Run
	plan    runstate.Plan
	list    []cluster.Member
	reports map[string]runstate.Report
	nodes   map[string]*node
	leader  *node
	rested  time.Time // when the leader may look again
	link    link

	firstRestart time.Duration // since the beginning

	decided               func(View, Step) // sees each step of the leader
	restarts, swaps, lost int
	widest, largest       int // turns in flight; bytes of a value
}

// A node is the process of one member.
type node struct {
	id, boot string
	local    Local
	timers   Timers
	booted   time.Time
	next     time.Time // of its next look; zero if it waits for a change
	warned   time.Time // when it hears that it comes next; zero if it does not
	busy     bool      // in a step, or restarting
	bad      bool      // its new binary never becomes ready
	stored   bool      // it has downloaded the archive
	checked  time.Time // when it has reported its checks; zero if that was before the simulation
}

func newCrowd(tb testing.TB, config crowdConfig) *crowd {
	c := &crowd{
		crowdConfig: config, tb: tb, rng: rand.New(rand.NewPCG(1, 2)), now: modelNow,
		reports: map[string]runstate.Report{}, nodes: map[string]*node{}, decided: func(View, Step) {},
	}
	c.run = runstate.Run{
		ID:      "R0",
		Kind:    tracking.KindUpgrade,
		Status:  tracking.Working,
		Started: c.now,
		From:    "1.0.0",
		Ran:     []string{"1.0.0"},
		Archive: runstate.Archive{Product: "shop", Version: "1.1.0", Sums: "sums"},
		Rules: tracking.Rules{
			MaxUnavailable: 1,
			MemberTimeout:  10 * time.Minute,
			RestartLease:   SkipTimeout,
			MinHealthy:     10 * time.Second,
			Rollout:        c.rollout,
		},
	}

	if c.rollout.FetchByWave {
		c.now = c.now.Add(uploadTime)
		c.run.Fetch.Of = c.run.ID
	}

	for range c.members {
		c.add()
	}
	c.lead(string(c.list[0].ID))
	return c
}

// binaryDigest returns a fake digest of realistic length.
func binaryDigest(version string) string { return fmt.Sprintf("sha256:%064s", version) }

// add adds a member, which has passed its checks unless it fetches by wave. In a fleet, one in a hundred is
// unreachable.
func (c *crowd) add() {
	i := len(c.nodes)
	id := fmt.Sprintf("m%05d", i)
	if !c.cluster {
		id += strings.Repeat("x", 64-len(id))
	}

	n := &node{id: id, boot: c.randomID()}
	n.local = Local{
		Addr:         "https://" + id + ":7001",
		Zone:         fmt.Sprint("zone-", i%3),
		LocalBinary:  LocalBinary{Version: "1.0.0", Digest: binaryDigest("1.0.0")},
		LocalRelease: LocalRelease{VerifiedSums: "sums"},
	}
	report := runstate.Report{Zone: n.local.Zone, Holds: "sums", HoldsFor: c.run.ID}

	// The first member leads, so it goes last, and it has received the upload.
	follower := i > 0
	if follower && i <= c.done {
		n.local.Version = "1.1.0"
		n.local.Digest = binaryDigest("1.1.0")
		report.Last = &runstate.LastWord{Run: c.run.ID, State: tracking.Done, Program: n.local.Digest}
	}

	unreachable := !c.cluster && i%100 == 99
	if follower && c.rollout.FetchByWave {
		n.local.VerifiedSums = ""
	} else if !unreachable {
		report.Checked = &runstate.Checked{Run: c.run.ID, Target: binaryDigest("1.1.0")}
	}

	c.nodes[id] = n
	c.reports[id] = report
	c.list = append(c.list, cluster.Member{
		ID:      cluster.MemberID(id),
		Addr:    n.local.Addr,
		Voter:   !c.cluster || i < 3,
		Healthy: !unreachable,
	})
	c.report(n, View{})
}

func (c *crowd) lead(id string) {
	c.list = slices.Clone(c.list)
	for i := range c.list {
		c.list[i].Leader = string(c.list[i].ID) == id
	}
	c.leader = c.nodes[id]
	c.wake(c.leader, 0)
}

// playUntil runs the simulation until the run ends, or stop reports true.
func (c *crowd) playUntil(stop func() bool) {
	for c.run.Status == tracking.Working && !stop() {
		if len(c.agenda) == 0 || c.elapsed() > 3*time.Hour {
			c.tb.Fatalf("after %v and %d restarts the run does not end: %+v", c.elapsed(), c.restarts, c.run.Waiting)
		}

		next := heap.Pop(&c.agenda).(appointment)
		c.now = next.at
		next.do()
	}
}

// playToEnd runs the simulation until the run ends.
func (c *crowd) playToEnd() { c.playUntil(func() bool { return false }) }

// elapsed returns the simulated time so far.
func (c *crowd) elapsed() time.Duration { return c.now.Sub(modelNow) }

// after schedules do.
func (c *crowd) after(d time.Duration, do func()) {
	heap.Push(&c.agenda, appointment{at: c.now.Add(d), do: do})
}

// within returns a random duration below d.
func (c *crowd) within(d time.Duration) time.Duration { return time.Duration(c.rng.Int64N(int64(d))) }

// randomID returns a process ID or a nonce.
func (c *crowd) randomID() string { return fmt.Sprintf("%016x", c.rng.Uint64()) }

// wake schedules the next step of n after d, unless one is due earlier.
func (c *crowd) wake(n *node, d time.Duration) {
	if n == c.leader {
		d = max(d, c.rested.Sub(c.now))
	}

	at := c.now.Add(d)
	dueEarlier := !n.next.IsZero() && !n.next.After(at)
	if n.busy || dueEarlier {
		return
	}

	n.next = at
	c.after(d, func() {
		if n.next.Equal(at) { // otherwise an earlier step has replaced this one
			c.look(n)
		}
	})
}

// hears has n notice a change at its next poll.
func (c *crowd) hears(n *node, poll time.Duration) {
	if n.next.IsZero() || n.next.Sub(c.now) > poll {
		c.wake(n, c.within(poll))
	}
}

// view returns what n observes. Only the leader reads the reports of others.
func (c *crowd) view(n *node) View {
	v := View{
		Now:     c.now,
		Self:    n.id,
		Boot:    n.boot,
		Run:     c.run,
		Plan:    c.plan,
		Members: c.list,
		Reports: c.reports,
		Local:   n.local,
		Fleet:   !c.cluster,
	}

	if v.Fleet {
		v.MinAvailable = len(c.list) / 2
	}
	if n != c.leader {
		v.Reports = map[string]runstate.Report{n.id: c.reports[n.id]}
	}
	if t := c.run.Turn(n.id); t != nil && t.State == tracking.Rejoining && t.NewBoot == n.boot {
		v.Local.Rejoin = &runstate.Rejoin{
			Run: c.run.ID, Attempt: t.Attempt, Boot: n.boot, Program: n.local.Digest,
			Soaking: n.bad || c.now.Sub(n.booted) < c.run.Rules.MinHealthy,
		}
	}

	if n == c.leader { // the others need no timers here, and theirs would take most of the time
		n.timers.Observe(c.now, &v)
	}
	return v
}

// look lets n decide on its next step, and schedules the effect.
func (c *crowd) look(n *node) {
	v := c.view(n)
	s := Next(v)
	n.next = time.Time{}

	takes := 2*time.Millisecond + c.within(6*time.Millisecond)
	if n == c.leader {
		c.decided(v, s)
		c.rested = c.now.Add(leaderRest)
		takes += time.Duration(len(c.list)) * 2 * time.Microsecond // it looks through all members
	}

	if s.Do == ActNothing {
		polls := n == c.leader || c.run.Turn(n.id) != nil
		if polls && s.Wait > 0 {
			c.wake(n, s.Wait)
		}
		return
	}

	verifies := s.Do == ActFetchRelease && n.stored
	if verifies || s.Do == ActCheck {
		takes += checkTime
	}

	n.busy = true
	c.after(takes, func() {
		n.busy = false
		c.do(n, v, s)
		c.wake(n, 0)
	})
}

// do carries out a step, as packages upgrade and turn do.
func (c *crowd) do(n *node, v View, s Step) {
	switch s.Do {
	// Writes of the record.
	case ActSwap:
		c.swap(v, s.Run)
	case ActWritePlan:
		c.plan = runstate.Plan{Run: c.run.ID, Rules: c.run.Rules, Members: v.PlanMembers()}
		c.measure("plan", c.plan)
	case ActReport:
		c.report(n, v)
		c.hears(c.leader, turnPoll)

	// The steps of a member before its turn, and in it.
	case ActFetchRelease:
		c.hold(n)
	case ActCheck:
		c.check(n)
	case ActPrepare:
		c.swap(v, v.TurnStep(n.id, tracking.Prepared, "prepared 1.0.0 -> 1.1.0", nil).Run)
	case ActRequestRestart:
		c.requestRestart(n, v)
	case ActUndrain:
		n.local.Drained = false
		n.local.Nonce = ""
	case ActTransferLeadership:
		c.lead(s.To)
	case ActInstallAndRestart:
		c.restarts++
		if c.firstRestart == 0 {
			c.firstRestart = c.elapsed()
		}
		n.bad = c.good > 0 && c.restarts > c.good
		c.restart(n, "1.1.0")
	default:
		c.tb.Fatalf("the simulation does not know the action %q", s.Do)
	}
}

// check reports that n has passed its checks.
func (c *crowd) check(n *node) {
	report := c.reports[n.id]
	report.Checked = &runstate.Checked{Run: c.run.ID, Target: binaryDigest("1.1.0")}
	c.reports[n.id] = report

	n.checked = c.now
	c.hears(c.leader, turnPoll)
}

// requestRestart drains n, which has observed v, and requests its restart.
func (c *crowd) requestRestart(n *node, v View) {
	n.local.Drained = true
	nonce := c.randomID()

	run := v.Draft()
	turn := run.Turn(n.id)
	turn.Asked = nonce
	turn.Answer = ""
	turn.Confirm = trialLimit

	if c.swap(v, run) {
		n.local.Nonce = nonce
	}
}

// restart replaces the process of n, without missing a heartbeat.
func (c *crowd) restart(n *node, version string) {
	n.busy = true
	n.next = time.Time{}

	c.after(startUp, func() {
		n.busy = false
		n.boot = c.randomID()
		n.booted = c.now
		n.timers = Timers{}
		n.local = Local{
			Addr:         n.local.Addr,
			Zone:         n.local.Zone,
			LocalBinary:  LocalBinary{Version: version, Digest: binaryDigest(version)},
			LocalRelease: LocalRelease{VerifiedSums: "sums"},
			LocalTrial:   LocalTrial{OnTrial: version == "1.1.0"},
		}

		switch {
		case version == "1.0.0":
			n.local.RollbackReason = "was not healthy: " + strings.Repeat("<a long answer> ", 100)
		case n.bad:
			c.after(startUp, func() { c.restart(n, "1.0.0") })
		}
		c.wake(n, 0)
	})
}

// report writes the report of n, which has observed v.
func (c *crowd) report(n *node, v View) {
	r := c.reports[n.id]
	if t := v.Run.Turn(n.id); t != nil && t.State == tracking.Accepted {
		n.local.OnTrial = false
		r.Last = &runstate.LastWord{
			Run:     c.run.ID,
			Attempt: t.Attempt,
			State:   tracking.Done,
			Version: "1.1.0",
			Program: n.local.Digest,
		}
	}

	r.Member = n.id
	r.Addr = n.local.Addr
	r.Boot = n.boot
	r.Version = n.local.Version
	r.Program = n.local.Digest
	r.Features = []string{features.Label}
	r.FeaturesOf = n.boot
	r.Rejoin = v.Local.Rejoin
	r.OnTrial = ""
	r.Holds = n.local.VerifiedSums

	if n.local.OnTrial {
		r.OnTrial = n.boot
	}
	c.reports[n.id] = r
}

// swap replaces the run of v by r. Besides those that conflict, one in a hundred is lost.
func (c *crowd) swap(v View, r runstate.Run) bool {
	if v.Run.Rev != c.run.Rev || c.rng.IntN(100) == 0 {
		c.lost++
		if v.Self == c.leader.id {
			c.rested = c.now
		}
		return false
	}

	c.write(r)
	return true
}

// write replaces the run, and lets the members notice that.
func (c *crowd) write(run runstate.Run) {
	c.swaps++
	c.widest = max(c.widest, len(run.Turns))
	if c.swaps%64 == 0 || run.Status != tracking.Working { // encoding each would take most of the time
		c.measure("run", run)
	}

	old := c.run
	c.run = run
	c.run.Rev++

	c.hears(c.leader, turnPoll)
	c.wakeAffected(&old, &run)
}

// wakeAffected schedules a step for each member that is affected by the change from old to run.
func (c *crowd) wakeAffected(old, run *runstate.Run) {
	if !slices.Equal(old.Fetch.Members, run.Fetch.Members) {
		for _, id := range run.Fetch.Members {
			if !slices.Contains(old.Fetch.Members, id) {
				c.wake(c.nodes[id], c.within(c.heartbeat()))
			}
		}
	}

	for _, id := range run.Wave.Next {
		c.warn(c.nodes[id])
	}

	for _, turn := range run.Turns {
		was := old.Turn(turn.Member)
		if was != nil && was.State == turn.State && was.Waiting == turn.Waiting {
			continue
		}

		n := c.nodes[turn.Member]
		if turn.State != tracking.Granted {
			c.hears(n, turnPoll)
			continue
		}

		// A member polls for its grant only once it has heard that it comes next.
		c.warn(n)
		c.wake(n, max(n.warned.Sub(c.now), c.within(nextPoll)))
	}
}

// warn sets when n hears that it comes next: with its heartbeat, or sooner if it has just written its report.
func (c *crowd) warn(n *node) {
	if n.warned.IsZero() {
		interval := min(c.heartbeat(), c.now.Sub(n.checked)/4+time.Millisecond)
		n.warned = c.now.Add(c.within(interval))
	}
}

// heartbeat is the interval of package sqlcluster.
func (c *crowd) heartbeat() time.Duration {
	return max(1250*time.Millisecond, time.Duration(len(c.list))*time.Second/240)
}

// measure fails the test if a value of the record takes more than half of what a store has to accept.
func (c *crowd) measure(key string, value interface{ Encode() ([]byte, error) }) {
	data, err := value.Encode()
	if err != nil || len(data) > tracking.MaxValue/2 {
		c.tb.Fatalf("%s has %d bytes after %d restarts: %v", key, len(data), c.restarts, err)
	}
	c.largest = max(c.largest, len(data))
}

// An agenda is a heap of what is going to happen, the earliest first.
type agenda []appointment

type appointment struct {
	at time.Time
	do func()
}

func (a agenda) Len() int           { return len(a) }
func (a agenda) Less(i, j int) bool { return a[i].at.Before(a[j].at) }
func (a agenda) Swap(i, j int)      { a[i], a[j] = a[j], a[i] }
func (a *agenda) Push(x any)        { *a = append(*a, x.(appointment)) }

func (a *agenda) Pop() any {
	last := (*a)[len(*a)-1]
	*a = (*a)[:len(*a)-1]
	return last
}
