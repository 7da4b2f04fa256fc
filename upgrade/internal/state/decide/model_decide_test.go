package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A choice is the set of timers that have expired when a member reads the record.
type choice uint8

const (
	leaseOver      choice = 1 << iota // the lease of the member's own request has expired
	budgetOver                        // the awaited member has timed out, and every lease has expired
	minHealthyOver                    // MinHealthy is over, and so is limits.LeaderReportWait
	justNow                           // the awaited member has only just become unreachable
	restartOver                       // every limit of the rolling restart or drain has expired

	// The higher bits hold the number of leadership transfers that the process has tried, which selects the next
	// successor. The world does not count them, so any number is possible. That is a superset of the real behavior, so
	// safety carries over. A failed try leads from each number to the next, so reachability carries over too.
	tryShift = 5
)

// memoKey is everything that a view is made of.
type memoKey struct {
	run      uint32
	planned  bool
	leader   int8
	up       uint8
	out      uint8
	frozen   uint8
	who      uint8
	choice   choice
	bin      uint8
	flags    uint8
	nonce    uint8
	unsettle bool
	trial    bool
	checked  bool // on trial, for the run on record
	reports  [modelMax]uint32
	stalls   [modelMax]uint8
	watches  [modelMax]watchState
	marks    [modelMax]marks
	upkeep   upkeepProcess
	busy     bool
	bins     [modelMax]uint8 // in maintenance, where members are asked for their versions
}

// A nextKey holds the inputs that determine the run after an action.
type nextKey struct {
	what  string
	run   uint32
	who   int // -1 for no member
	nonce uint8
}

// next returns the run that make leads to, as member k.who sees the run k.run.
func (m *model) next(k nextKey, make func(View) runstate.Run) uint32 {
	if id, ok := m.nexts[k]; ok {
		return id
	}

	v := View{Now: modelNow, Run: m.runs.all[k.run]}
	if k.who >= 0 {
		v.Self = memberName(k.who)
		v.Boot = bootName(k.who, 0)
	}

	id := m.runs.id(canonRun(make(v)))
	m.nexts[k] = id
	return id
}

// A decision is the step that Next returns for one view, with the properties that are later checked against the world.
type decision struct {
	pend    uint32
	grants  int   // member that is granted its turn, plus one
	permits int   // member that is permitted to restart, plus one
	leaves  int   // member that restarts without permission, plus one
	cancels bool  // marks the run as cancelled
	fails   bool  // marks the run as failed or cancelled
	named   uint8 // members that the final message names as on trial
	accepts int   // member that is accepted, plus one
	ends    bool  // marks the run as finished
	idle    bool  // writes the run as it is

	inRestart bool   // grants and permits are of a rolling restart or drain
	flaw      string // the invariant that the step breaks, if that shows without the world
}

// decide returns what member i of w would do.
func (m *model) decide(w *world, i int, c choice) decision {
	key := m.memoKeyOf(w, i, c)
	if d, ok := m.memo[key]; ok {
		return d
	}

	v := m.view(w, i, c)
	step := m.confirmed(w, v)
	flaw := checkRollbackWait(&v, &step)
	if step.Do == ActSwap && v.Changes(step.Run) && m.runs.id(canonRun(step.Run)) == w.run {
		// It writes a wait that the model does not keep. That must not hide the step after it.
		v.Run.Waiting = step.Run.Waiting
		step = m.confirmed(w, v)
	}

	d := m.interpret(w, i, v, step)
	d.flaw = m.first(d.flaw, flaw)
	m.memo[key] = d
	return d
}

// memoKeyOf returns the key of the view that member i has of w.
func (m *model) memoKeyOf(w *world, i int, c choice) memoKey {
	p := &w.m[i]
	flags := bit(p.needsCleanup(), 0) | bit(p.drained, 1) | bit(p.holds, 2) | bit(p.fixed, 3) |
		bit(p.trouble, 4) | bit(p.late, 5) | bit(p.unhealthy, 6) | bit(m.installedManually(w, i), 7)

	key := memoKey{
		run:      w.run,
		planned:  m.planned(w),
		leader:   w.leader,
		up:       w.up(m.n),
		out:      w.out,
		frozen:   w.frozen,
		who:      uint8(i),
		choice:   c,
		bin:      p.bin,
		flags:    flags,
		nonce:    p.nonce,
		unsettle: m.variant != "" && p.phase >= atClaimed,
		trial:    p.trial,
		checked:  p.trial && p.checked == m.runOf(w)+1,
		upkeep:   p.upkeep.upkeepProcess,
		busy:     w.busy && i == busyMember,
	}

	for k := range m.n {
		key.reports[k] = m.known(w, i, k)
		key.stalls[k] = w.m[k].stall
		key.watches[k] = w.m[k].watch
		key.marks[k] = w.m[k].marks
		if m.maintains() {
			key.bins[k] = w.m[k].bin
		}
	}
	return key
}

// interpret turns a step into what the member is about to do.
func (m *model) interpret(w *world, i int, v View, step Step) decision {
	var d decision
	pending := pend{do: step.Do}

	switch step.Do {
	case ActNothing:
		return decision{}
	case ActSwap:
		return m.interpretSwap(w, &v, step.Run)
	case ActRestartSwap:
		return m.interpretRestartSwap(w, &v, step.Run)
	case ActRestartAsk:
		pending.drain = v.Run.Restart.Drain
	case ActCatchUp:
		if m.misled(v).PermitCatchUp() != nil {
			return decision{}
		}
		pending.installs = uint8(slices.Index(modelDigest, v.Run.Fleet.Target.Version))
		d.leaves = i + 1
	case ActReport, ActCheck, ActWritePlan:
		pending = m.pendingReport(w, i, &v, step.Do)
	case ActPrepare, ActRequestRestart, ActInstallAndRestart:
		pending.run = w.run
		pending.fresh = true
		pending.own = true
	case ActAccept, ActEndTrial:
		pending.id = runNumber(v.Run.ID)
	case ActTransferLeadership:
		pending.to = step.To
	}

	if step.Do == ActInstallAndRestart {
		turn := v.Run.Turn(v.Self)
		if turn.State != tracking.Restarting || turn.Answer != v.Local.Nonce {
			d.leaves = i + 1
		}
	}

	d.pend = m.pends.id(pending)
	return d
}

// interpretSwap is like interpret, for a step that replaces the run of v with next.
func (m *model) interpretSwap(w *world, v *View, next runstate.Run) decision {
	queuesRollback := next.GoesBack() && !v.Run.GoesBack() && next.ID == v.Run.ID
	if queuesRollback {
		next.Back.Run = rollbackAfter(next.ID) // the model knows a rollback by its name
	}
	if !slices.Contains(runNames[:], next.ID) { // the holder repeats a rollback
		next.ID = rollbackAfter(v.Run.ID)
	}

	pending := pend{do: ActSwap, fresh: true, run: m.runs.id(canonRun(next))}
	if pending.run == w.run { // at most, fields that the model omits have changed
		return decision{idle: !v.Changes(next)}
	}

	if was := v.Run.Turn(v.Self); was != nil && next.Status == v.Run.Status {
		is := next.Turn(v.Self)
		pending.own = is == nil || is.State != was.State
	}

	working := v.Run.Status == tracking.Working
	d := decision{
		cancels: next.Status == tracking.Failed && next.Reason == "Cancelled",
		ends:    working && next.Status == tracking.Finished,
		fails:   working && next.Status == tracking.Failed,
	}
	if d.fails {
		d.named = m.namedOnTrial(next.FinalState)
	}

	for _, turn := range next.Turns {
		was := v.Run.Turn(turn.Member)
		if was != nil && was.State == turn.State {
			continue
		}

		member := memberIndex(turn.Member) + 1
		if turn.State == tracking.Restarting {
			d.permits = member
			pending.own = m.variant == "two keys"
		}
		if was != nil && turn.State == tracking.Accepted {
			d.accepts = member
		}
		if was == nil && turn.State != tracking.TurnFailed {
			d.grants = member
		}
	}

	d.pend = m.pends.id(pending)
	return d
}

// pendingReport returns the pending step of member i that writes its report or the plan, as of its view v.
func (m *model) pendingReport(w *world, i int, v *View, do action) pend {
	pending := pend{
		do:        do,
		id:        runNumber(v.Run.ID),
		withholds: v.Local.OnTrial && v.Withholds(v.Run.ID) && m.variant != "checks on trial",
	}

	if do == ActWritePlan {
		pending.members = (1<<m.n - 1) &^ w.out
	} else {
		pending.standing = w.m[i].standing()
		pending.trials = trialReportOf(v)
		if lost := v.LostBinary(); lost != nil {
			pending.lost = lost.Reason
		}
	}

	if v.AcceptedTurn() != nil {
		pending.last = v.Run.Turn(v.Self).Attempt
	}
	if rejoin := v.Local.Rejoin; rejoin != nil {
		pending.rejoin = rejoin.Attempt
		pending.unhealthy = rejoin.Trouble != ""
	}
	return pending
}
