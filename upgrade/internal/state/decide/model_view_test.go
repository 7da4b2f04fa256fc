package decide

import (
	"math/bits"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A modelConfig configures one search.
type modelConfig struct {
	size    int // decides in which tiers the search runs: see searched
	members int
	budget  budgets
	fixed   bool // m0 always leads, and cannot transfer leadership
	outage  bool // allowed by the operator
	frozen  bool // members may freeze past the lease of their request without noticing
	cached  bool // the reports of others may be older than the run
	stray   bool // one member runs a release that reached no other
	checked bool // begin after all members have passed their checks
	release release
	late    bool   // begin when all members but the leader are done
	patient bool   // no member timeout expires
	variant string // the injected fault; "" for none
	only    string // the only invariant that is looked at, or the beginning of its message; "" for all

	snapshots     bool // the backend can take a snapshot on request
	noLeaderTrial bool // the operator skips the leader's trial
	fatalEntry    bool // an upgraded leader may write an entry on which the old binary crashes

	begins   beginning
	outdated int  // how many members, from the last on, have missed a finishedUpgrade
	prompt   bool // see model_prompt_test.go

	callers      int  // how many machines, from m0 on, run "drain && reboot"
	restartsLast bool // a rolling restart names the last member, instead of restarting all
	badSetting   bool // no new process becomes ready
	badPatch     bool // every new process only fails its requests, until an operator acts
	busy         bool // busyMember is busy at first
	minAvailable int  // if set, the members are a fleet

	mislead    func(*View) // hides a fact from the real functions, as an injected fault
	milestones []milestone
}

// A beginning is the state of the upgrade when a search begins.
type beginning string

const (
	startedUpgrade  beginning = ""
	staged          beginning = "staged upgrade"
	finishedUpgrade beginning = "finished upgrade"
)

// A model holds the configuration and interned values of one search.
type model struct {
	modelConfig
	n       int
	plan    runstate.Plan
	runs    runTable
	pends   table[pend]
	reports table[reportState]
	reads   table[[modelMax]uint32]
	memo    map[memoKey]decision
	stales  map[uint32]uint32 // pends, after the run changed
	olders  [4][modelMax]map[uint32]uint32
	nexts   map[nextKey]uint32
	answers map[answerKey]*answer
	met     map[milestone]bool
	wraps   func(v View) Step // Next, or a broken variant
}

func newModel(c modelConfig) *model {
	m := &model{
		modelConfig: c,
		n:           c.members,
		runs:        runTable{coarse: c.prompt},
		memo:        map[memoKey]decision{},
		stales:      map[uint32]uint32{},
		nexts:       map[nextKey]uint32{},
		answers:     map[answerKey]*answer{},
		met:         map[milestone]bool{},
	}
	for k := range m.olders {
		for i := range m.olders[k] {
			m.olders[k][i] = map[uint32]uint32{}
		}
	}

	m.plan = runstate.Plan{Rules: tracking.Rules{
		MaxUnavailable: 1,
		MemberTimeout:  time.Hour,
		RestartLease:   30 * time.Second,
		MinHealthy:     10 * time.Second,
		AllowOutage:    c.outage,
	}}

	m.pends.id(pend{}) // 0 is nothing
	m.reads.id([modelMax]uint32{})

	m.wraps = Next
	if c.variant != "" {
		m.wraps = m.broken
	}
	return m
}

// firstRun returns the upgrade as the search begins. m0 leads, and has served the operator's requests.
func (m *model) firstRun() runstate.Run {
	oldVersion := modelDigest[oldBinary]
	newVersion := modelDigest[newBinary]
	run := runstate.Run{
		ID:      "R0",
		Kind:    "upgrade",
		Status:  tracking.Working,
		Leader:  "m0",
		Boot:    bootName(0, 0),
		Archive: runstate.Archive{Sums: "sums", Version: newVersion},
		Ran:     []string{oldVersion},
		Started: modelNow,
		Rules:   m.plan.Rules,
	}

	switch m.begins {
	case staged:
		run.Status = tracking.Staged
		run.Started = time.Time{}
	case finishedUpgrade:
		run.Status = tracking.Finished
		run.Ran = append(run.Ran, newVersion)
	}

	if m.fleet() {
		run.Fleet.Target.Version = newVersion
		run.Fleet.Before.Version = oldVersion
		run.Fleet.Past = []string{oldVersion}
	}
	return run
}

// isUpgradedAtFirst reports whether member i has had its turn when the search begins.
func (m *model) isUpgradedAtFirst(i int) bool {
	if m.begins == finishedUpgrade {
		return i < m.n-m.outdated
	}
	return m.late && i > 0
}

// start returns the first world of the search.
func (m *model) start() world {
	w := world{budget: m.budget, patchIsBad: m.badPatch, busy: m.busy}
	w.run = m.runs.id(canonRun(m.firstRun()))

	report := reportState{holds: 1}
	if m.checked {
		report.checked = 1
	}
	done := reportState{bin: newBinary, holds: 1, checked: 1, last: [2]int{1, 1}, ended: newBinary}

	for i := range m.n {
		p := &w.m[i]
		hasStarted := i == 0 && m.begins == startedUpgrade
		*p = peer{tidied: true, holds: true, report: m.reports.id(report), checked: bit(m.checked || hasStarted, 0)}

		if m.isUpgradedAtFirst(i) {
			p.bin = newBinary
			p.file = newBinary
			p.phase = atRunning
			p.checked = 0
			p.report = m.reports.id(done)
		}
	}

	if m.stray {
		p := &w.m[strayMember]
		report.bin = strayBinary
		p.bin = strayBinary
		p.file = strayBinary
		p.report = m.reports.id(report)
	}

	for k := range w.ops {
		w.ops[k].who = -1
	}

	// The last are newcomers: they run the old binary, and have not joined yet.
	for i := m.n - int(m.budget.join); i < m.n; i++ {
		w.out |= 1 << i
		w.m[i] = peer{tidied: true, report: m.reports.id(reportState{boot: newcomerAge})}
	}
	return w
}

// in reports whether member i belongs to the cluster.
func (w *world) in(i int) bool { return !hasBit(w.out, i) }

// voters returns how many members belong to the cluster.
func (m *model) voters(w *world) int { return m.n - bits.OnesCount8(w.out) }

// healthy reports whether member i answers.
func (w *world) healthy(i int) bool { return w.m[i].at == isUp }

func (w *world) up(n int) (mask uint8) {
	for i := range n {
		mask |= bit(w.healthy(i), uint8(i))
	}
	return mask
}

func (m *model) turn(w *world, i int) *tracking.Turn { return m.runs.all[w.run].Turn(memberName(i)) }

// needsCleanup computes Local.NeedsCleanup as the engine does.
func (p *peer) needsCleanup() bool {
	if !p.tidied || p.drained || p.phase == atClaimed {
		return true
	}
	return p.phase == atReplacing && p.bin != p.goal()
}

// goal returns the binary that the turn in the journal installs.
func (p *peer) goal() uint8 {
	if p.back {
		return oldBinary
	}
	return newBinary
}

// target returns the binary that the current run installs.
func (m *model) target(w *world) uint8 { return targetOf(runNumber(m.runs.all[w.run].ID)) }

// installedManually reports whether an operator installed the binary of member i during the current run.
func (m *model) installedManually(w *world, i int) bool {
	return int(w.m[i].manual) == runNumber(m.runs.all[w.run].ID)+1
}

// planned reports whether the plan in the record is that of the run.
func (m *model) planned(w *world) bool { return int(w.plan) == runNumber(m.runs.all[w.run].ID)+1 }

// rejoins returns the turn for which member i must report its health, or nil, as observeRejoin does.
func (m *model) rejoins(w *world, i int) *tracking.Turn {
	if t := m.turn(w, i); t != nil && t.State == tracking.Rejoining && t.NewBoot == bootName(i, 0) {
		return t
	}
	return nil
}

// readOffset is added to the reports in model.reads, so that an entry is never all zero, which means that none were
// read.
const readOffset = 1 << 20

// known is the report of member k that member i knows.
func (m *model) known(w *world, i, k int) uint32 {
	if read := w.m[i].read; read != 0 && k != i {
		return m.reads.all[read][k] - readOffset
	}
	return w.m[k].report
}

// readAll returns the ID of the reports that member i knows after reading all of them.
func (m *model) readAll(w *world, i int) uint32 {
	all := [modelMax]uint32{}
	for k := range m.n {
		if k != i {
			all[k] = w.m[k].report + readOffset
		}
	}
	return m.reads.id(all)
}

// view is what member i sees of w.
func (m *model) view(w *world, i int, c choice) View {
	v := View{
		Now:     modelNow,
		Self:    memberName(i),
		Boot:    bootName(i, 0),
		Run:     m.runs.all[w.run],
		Reports: map[string]runstate.Report{},
	}

	if v.Run.Kind == tracking.KindRollback {
		v.Run.From = modelDigest[newBinary]
	}
	if m.planned(w) {
		v.Plan = m.plan
		v.Plan.Run = v.Run.ID
		v.Plan.Forgotten = v.Run.Forgotten
		for k := range m.n {
			if hasBit(w.frozen, k) {
				v.Plan.Members = append(v.Plan.Members, memberName(k))
			}
		}
	}

	for k := range m.n {
		if !w.in(k) {
			continue
		}
		name := memberName(k)
		v.Members = append(v.Members, cluster.Member{
			ID:      cluster.MemberID(name),
			Addr:    "http://" + name,
			Voter:   true,
			Leader:  int(w.leader) == k,
			Healthy: w.healthy(k),
		})
		v.Reports[name] = m.reports.all[m.known(w, i, k)].report(k)
	}

	m.observeProcess(w, i, c, &v)
	m.observeRoles(w, i, c, &v)
	m.observeWait(w, i, c, &v)
	m.observeTimers(c, &v)
	m.observeMaintenance(w, i, c, &v)
	return v
}

// observeProcess sets v.Local from the process and the files of member i.
func (m *model) observeProcess(w *world, i int, c choice, v *View) {
	p := &w.m[i]
	v.Local = Local{
		Addr:          "http://" + v.Self,
		LocalBinary:   LocalBinary{Digest: modelDigest[p.bin], Version: modelDigest[p.bin]},
		LocalTurn:     LocalTurn{NeedsCleanup: p.needsCleanup(), InstalledManually: m.installedManually(w, i)},
		LocalRequest:  LocalRequest{Drained: p.drained, LeaseExpired: c&leaseOver > 0 || p.late},
		LocalTransfer: LocalTransfer{TransferUnsupported: p.fixed, TransferAttempts: int(c >> tryShift)},
	}

	if v.Local.LeaseExpired {
		v.Local.RequestAge = m.plan.Rules.RestartLease
	}
	if p.holds {
		v.Local.VerifiedSums = "sums"
	}
	if p.nonce > 0 {
		v.Local.Nonce = nonceName(p.nonce)
	}
	if p.trouble {
		v.Local.RestartError = "could not be started"
	}
	if turn := m.rejoins(w, i); turn != nil {
		v.Local.Rejoin = evidence(v.Run.ID, turn.Attempt, v.Boot, p.bin, p.unhealthy)
	}

	v.Local.Trial = m.trialView(w, i, c, *v)
	v.Local.OnTrial = p.trial
}

// observeTimers sets the timers of v, so that those in c have expired.
func (m *model) observeTimers(c choice, v *View) {
	local := &v.Local
	local.Spent = map[string]time.Duration{}
	local.HealthyFor = map[string]time.Duration{}
	local.RequestedFor = map[string]time.Duration{}
	local.InStateFor = map[string]time.Duration{}
	local.WaitedFor = map[string]time.Duration{}

	since := 10 * time.Second // long enough to be missed, and less than a lease
	switch {
	case c&justNow > 0:
		since = 0
	case c&budgetOver > 0:
		since = time.Hour
		if v.Run.Waiting == nil { // restore the wait that the model omits
			v.Run.Waiting = &tracking.Waiting{Gate: "A"}
		}
		local.WaitedFor[""] = since
		for _, member := range v.Members {
			local.WaitedFor[string(member.ID)] = since
		}
	}

	for _, turn := range v.Run.Turns {
		local.InStateFor[turn.Member] = since
		if c&budgetOver > 0 {
			local.Spent[turn.Member] = turn.Budget
			local.RequestedFor[turn.Member] = m.plan.Rules.RestartLease
		}
		if c&minHealthyOver > 0 {
			local.HealthyFor[turn.Member] = m.plan.Rules.MinHealthy
		}
	}
}

func nonceName(n uint8) string { return string("0abc"[n]) }
