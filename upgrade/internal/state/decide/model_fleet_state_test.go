package decide

import (
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A fleetConfig configures one search of a fleet.
type fleetConfig struct {
	size    int // decides in which tiers the search runs: see searched
	members int // at first
	min     int // MinAvailable
	budget  fleetBudgets
	checked bool // begin after all members have passed their checks
	fixed   bool // the backend cannot transfer leadership
	late    int  // begin after a finished run, which so many members have missed

	waves *waveConfig // nil: one at a time

	next func(View) Step // in place of Next
	only string          // the only invariant that is looked at; "" for all
}

// fleetBudgets limit how many more times each external event may occur.
type fleetBudgets struct {
	join, goodbye, crash, freeze uint8
	slow                         uint8 // a timeout expires although members could make progress
	unhealthy                    uint8 // a new binary does not become ready
	unready                      uint8 // any other binary stops being ready
	lose                         uint8 // the database loses commits
	cancel, retry, back          uint8
	migrate, declare, commit     uint8 // NoWayBack, its retraction, and a commit of the new binary

	waveBudgets
}

// A fleetWorld is everything that the search knows at one moment.
type fleetWorld struct {
	run     uint32 // in fleetModel.runs
	planned uint8  // the members of the run's plan; 0 until that is frozen
	leader  int8   // -1 for none
	budget  fleetBudgets
	m       [modelMax]server
	tally   tally // in waves

	committed bool // the new binary was committed
}

// A server is one member of a fleet: its state in the backend, its files, and its process.
type server struct {
	at       life
	in, seen bool   // it is a member; it is healthy
	report   uint32 // in fleetModel.reports; 0: it has none

	bin, was     uint8 // the installed binary, and the one that a failed trial would restore
	trial        bool
	byTurn       bool  // its last restart was for a turn
	owes         bool  // it has restarted in this run, and was not accepted yet
	rolledBackIn uint8 // number of the run during which it rolled back locally, plus one

	promoted bool // to a voter

	memory
}

// memory is the state that is lost when a process exits.
type memory struct {
	holds, drained, prepared bool
	unready                  bool
	fixed                    bool  // it has learned that leadership cannot be transferred
	rewound                  bool  // it has found that commits were lost
	stale                    bool  // the lease of its restart request has expired
	nonce                    uint8 // identifies that request
	checked                  uint8 // number of the run, plus one
}

// A life is the lifecycle state of a server's process.
type life uint8

const (
	unborn     life = iota
	running         // the only state in which it takes steps
	restarting      // on its own initiative
	frozen          // or cut off; it may go on
	crashed         // it may be started again
	ending          // it has released its turn, and is about to leave
	departed
)

// A fleetReport holds the fields of a report that affect decisions.
type fleetReport struct {
	reportState
	written, unready bool
}

// A fleetModel holds the configuration and interned values of one search.
type fleetModel struct {
	fleetConfig
	n       int // members, with those that may join
	rules   tracking.Rules
	runs    runTable
	reports table[fleetReport]
	memo    map[fleetLook]fleetStep
	edits   map[nextKey]uint32
	waits   map[string]*tracking.Waiting // of turns
}

// trialLimit is the time that a new binary has to become healthy.
const trialLimit = 5 * time.Minute

func newFleetModel(c fleetConfig) *fleetModel {
	m := &fleetModel{
		fleetConfig: c,
		n:           c.members + int(c.budget.join),
		memo:        map[fleetLook]fleetStep{},
		edits:       map[nextKey]uint32{},
	}
	m.rules = tracking.Rules{
		MaxUnavailable: 1,
		MemberTimeout:  time.Hour,
		RestartLease:   SkipTimeout,
		MinHealthy:     10 * time.Second,
	}

	if c.waves != nil {
		m.rules.Rollout = c.waves.rollout
		m.rules.PauseAfter = c.waves.pauseAfter
		m.waits = map[string]*tracking.Waiting{}
		m.rules.AllowOutage = m.isCluster() && strings.Count(c.waves.votes, "v") < 3
	}

	m.reports.id(fleetReport{}) // 0 is none
	if m.next == nil {
		m.next = Next
	}
	return m
}

// start is an upgrade that has just begun or, if there are late members, has finished. m0 leads.
func (m *fleetModel) start() fleetWorld {
	r := runstate.Run{
		ID:      "R0",
		Kind:    "upgrade",
		Status:  tracking.Working,
		Leader:  "m0",
		Boot:    bootName(0, 0),
		Started: modelNow,
		Rules:   m.rules,
		Archive: runstate.Archive{Sums: "sums", Version: modelDigest[newBinary]},
		Ran:     []string{modelDigest[oldBinary]},
	}
	if m.late > 0 {
		r.Status = tracking.Finished
		r.Ran = append(r.Ran, r.Archive.Version)
		r.Fleet = runstate.FleetState{Target: r.Archive, SetBy: r.ID, Past: r.Ran[:1]}
	}

	w := fleetWorld{run: m.intern(r), budget: m.budget}
	for i := range m.members {
		p := &w.m[i]
		*p = server{
			at:     running,
			in:     true,
			seen:   true,
			memory: memory{holds: true, checked: bit(m.checked || i == 0, 0)},
		}
		if m.late > 0 && i < m.members-m.late {
			p.bin = newBinary
		}
		m.writeReport(&w, i, nil)
	}
	return w
}

func (m *fleetModel) run(w *fleetWorld) *runstate.Run { return &m.runs.all[w.run] }

// intern returns the ID of r, reduced to the fields that canonRun keeps and those that fleets need.
func (m *fleetModel) intern(r runstate.Run) uint32 {
	c := canonRun(r)

	// It only matters whether any turn was granted.
	if r.Status == tracking.Working && r.LastMember != "" {
		c.LastMember = "somebody"
	}

	if r.Status != tracking.Working {
		c.Leader = ""
		c.Boot = ""
		c.Joined = nil
		c.Left = nil
		c.Stalled = nil
	}

	if w := r.Waiting; w != nil {
		c.Waiting = canonWaiting(w)
	}
	m.canonWaves(&c)

	c.From = r.From
	if c.Fleet.Halted != "" {
		c.Fleet.Halted = "commits were lost"
	}
	for i := range c.Turns {
		c.Turns[i].Confirm = trialLimit
	}
	return m.runs.id(c)
}

func canonWaiting(w *tracking.Waiting) *tracking.Waiting {
	return &tracking.Waiting{
		Gate:    w.Gate,
		Reason:  w.Reason,
		Member:  w.Member,
		Message: w.Message,
		Until:   canonTime(w.Until),
	}
}

// edit returns the run of w after change, which depends on nothing but that run and k.
func (m *fleetModel) edit(w *fleetWorld, k nextKey, change func(View) runstate.Run) uint32 {
	k.run = w.run
	if id, known := m.edits[k]; known {
		return id
	}

	v := View{Now: modelNow, Run: *m.run(w)}
	if k.who >= 0 {
		v.Self = memberName(k.who)
		v.Boot = bootName(k.who, 0)
	}

	id := m.intern(change(v))
	m.edits[k] = id
	return id
}

// A fleetLook is everything that a view is made of.
type fleetLook struct {
	run, planned uint32
	leader       int8
	in, seen     uint8
	voters       uint8
	who          int
	own          server
	reports      [modelMax]uint32
	waited       time.Duration // time for which nothing has changed
	goodbye      bool          // call LeaveFleet instead of Next
}

// look returns what member i observes of w. Only the leader reads the reports of others.
func (m *fleetModel) look(w *fleetWorld, i int, waited time.Duration) fleetLook {
	l := fleetLook{run: w.run, planned: uint32(w.planned), leader: w.leader, who: i, own: w.m[i], waited: waited}
	for k, p := range w.m[:m.n] {
		l.in |= bit(p.in, uint8(k))
		l.seen |= bit(p.seen, uint8(k))
		l.voters |= bit(m.votes(w, k), uint8(k))
		if k == i || int(w.leader) == i {
			l.reports[k] = p.report
		}
	}
	return l
}

// view returns the view that l describes. All its timers stand at l.waited.
func (m *fleetModel) view(l fleetLook) View {
	r := m.runs.all[l.run]
	p := l.own
	v := View{
		Now: modelNow, Self: memberName(l.who), Boot: bootName(l.who, 0), Run: r, Reports: map[string]runstate.Report{},
		Fleet: true, MinAvailable: m.min, Rewound: p.rewound,
	}

	if l.planned != 0 {
		v.Plan = runstate.Plan{Run: r.ID, Rules: m.rules}
	}

	waits := map[string]time.Duration{"": l.waited}
	for k := range m.n {
		name := memberName(k)
		if hasBit(uint8(l.planned), k) {
			v.Plan.Members = append(v.Plan.Members, name)
		}
		if hasBit(l.in, k) {
			member := cluster.Member{
				ID:      cluster.MemberID(name),
				Voter:   true,
				Leader:  int(l.leader) == k,
				Healthy: hasBit(l.seen, k),
			}
			v.Members = append(v.Members, member)
			waits[name] = l.waited
		}
		if reported := m.reports.all[l.reports[k]]; reported.written {
			report := reported.report(k)
			report.Presence.Unready = reported.unready
			v.Reports[name] = report
		}
	}

	stands := map[string]time.Duration{}
	for _, t := range r.Turns {
		stands[t.Member] = l.waited
	}

	v.Local = Local{
		Addr:          "http://" + v.Self,
		LocalBinary:   LocalBinary{Digest: modelDigest[p.bin], Version: modelDigest[p.bin], CommitApplied: true},
		LocalTurn:     LocalTurn{NeedsCleanup: p.prepared || p.drained},
		LocalRequest:  LocalRequest{Drained: p.drained, LeaseExpired: p.stale},
		LocalTrial:    LocalTrial{OnTrial: p.trial},
		LocalTransfer: LocalTransfer{TransferUnsupported: p.fixed},
		LocalTimers:   LocalTimers{WaitedFor: waits, InStateFor: stands, HealthyFor: stands, RequestedFor: stands},
		LocalFleet:    LocalFleet{Presence: runstate.Presence{Unready: p.unready}, CanCatchUp: p.rolledBackIn == 0},
	}

	m.local(&v, l)
	if m.waves != nil {
		m.inWaves(&v, l)
	}
	return v
}

// local sets the fields of v.Local that apply only in some states.
func (m *fleetModel) local(v *View, l fleetLook) {
	p := l.own
	r := v.Run
	own := &v.Local
	if l.waited >= m.rules.MemberTimeout {
		own.Spent = own.InStateFor
	}
	if p.holds {
		own.VerifiedSums = "sums"
	}
	if p.nonce > 0 {
		own.Nonce = nonceName(p.nonce)
	}
	if p.unready {
		own.NotReadyReason = "overloaded"
	}
	if int(p.rolledBackIn) == runNumber(r.ID)+1 {
		own.RollbackReason = "was not healthy"
	}

	if t := r.Turn(v.Self); t != nil && t.State == tracking.Rejoining && t.NewBoot == v.Boot {
		own.Rejoin = evidence(r.ID, t.Attempt, v.Boot, p.bin, p.unready)
	}

	if p.trial && v.LostTurn() {
		own.Trial = &Trial{Passed: !p.unready && l.waited >= m.rules.MinHealthy}
		if n := runNumber(r.ID); int(p.checked) == n+1 {
			own.Trial.Checked = &runstate.Checked{Run: r.ID, Target: modelDigest[targetOf(n)]}
		}
	}
}
