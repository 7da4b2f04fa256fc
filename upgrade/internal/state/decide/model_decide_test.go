package decide

import "github.com/leaderlast/leaderlast/tracking"

// A choice is the set of timers that have expired when a member reads the record.
type choice uint8

const (
	leaseOver      choice = 1 << iota // the lease of the member's own request has expired
	budgetOver                        // the awaited member has timed out, and every lease has expired
	minHealthyOver                    // MinHealthy is over, and so is limits.LeaderReportWait
	justNow                           // the awaited member has only just become unreachable

	// The higher bits hold the number of leadership transfers that the process has tried, which selects the next
	// successor. The world does not count them, so any number is possible. That is a superset of the real behavior, so
	// safety carries over. A failed try leads from each number to the next, so reachability carries over too.
	tryShift = 4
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
}

// A nextKey holds the inputs that determine the run after an action.
type nextKey struct {
	what  string
	run   uint32
	who   int // -1 for no member
	nonce uint8
}

// next returns the run that make leads to, as member k.who sees the run k.run.
func (m *model) next(k nextKey, make func(View) tracking.Run) uint32 {
	id, ok := m.nexts[k]
	if !ok {
		v := View{Now: modelNow, Run: m.runs.all[k.run]}
		if k.who >= 0 {
			v.Self, v.Boot = memberName(k.who), bootName(k.who, 0)
		}
		id = m.runs.id(canonRun(make(v)))
		m.nexts[k] = id
	}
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
}

// decide returns what member i of w would do.
func (m *model) decide(w *world, i int, c choice) decision {
	p := &w.m[i]
	k := memoKey{
		run: w.run, planned: m.planned(w), leader: w.leader, up: w.up(m.n), out: w.out, frozen: w.frozen, who: uint8(i), choice: c,
		bin: p.bin, flags: bit(p.needsCleanup(), 0) | bit(p.drained, 1) | bit(p.holds, 2) | bit(p.fixed, 3) | bit(p.trouble, 4) | bit(p.late, 5) | bit(p.unhealthy, 6) | bit(m.installedManually(w, i), 7), nonce: p.nonce,
		unsettle: m.variant != "" && p.phase >= atClaimed,
		trial:    p.trial, checked: p.trial && int(p.checked) == runNumber(m.runs.all[w.run].ID)+1,
	}
	for j := range m.n {
		k.reports[j], k.stalls[j], k.watches[j] = m.known(w, i, j), w.m[j].stall, w.m[j].watch
		k.marks[j] = w.m[j].marks
	}
	d, ok := m.memo[k]
	if !ok {
		v := m.view(w, i, c)
		s := m.confirmed(w, v)
		if s.Do == ActSwap && v.Changes(s.Run) && m.runs.id(canonRun(s.Run)) == w.run {
			// It writes a wait that the model does not keep. That must not hide the step after it.
			v.Run.Waiting = s.Run.Waiting
			s = m.confirmed(w, v)
		}
		d = m.interpret(w, i, v, s)
		m.memo[k] = d
	}
	return d
}

// interpret turns a step into what the member is about to do.
func (m *model) interpret(w *world, i int, v View, s Step) (d decision) {
	pd := pend{do: s.Do, fresh: true}
	t := v.Run.Turn(v.Self)
	switch s.Do {
	case ActNothing:
		return d
	case ActSwap:
		if s.Run.GoesBack() && !v.Run.GoesBack() && s.Run.ID == v.Run.ID { // the model knows a rollback by its name
			s.Run.Back.Run = runName(max(runNumber(s.Run.ID)+1, firstBack))
		}
		pd.run = m.runs.id(canonRun(s.Run))
		if pd.run == w.run {
			d.idle = !v.Changes(s.Run)
			return d // only fields that the model omits have changed
		}
		pd.own = t != nil && (m.runs.all[pd.run].Turn(v.Self) == nil || m.runs.all[pd.run].Turn(v.Self).State != t.State) && s.Run.Status == v.Run.Status
		d.cancels = s.Run.Status == tracking.Failed && s.Run.Reason == "Cancelled"
		d.ends = s.Run.Status == tracking.Finished && v.Run.Status == tracking.Working
		d.fails = s.Run.Status == tracking.Failed && v.Run.Status == tracking.Working
		if d.fails {
			d.named = m.namedOnTrial(s.Run.FinalState)
		}
		for _, next := range s.Run.Turns {
			old := v.Run.Turn(next.Member)
			if next.State == tracking.Restarting && (old == nil || old.State != tracking.Restarting) {
				d.permits = memberIndex(next.Member) + 1
				pd.own = m.variant == "two keys"
			}
			if next.State == tracking.Accepted && old != nil && old.State != next.State {
				d.accepts = memberIndex(next.Member) + 1
			}
			if old == nil && next.State != tracking.TurnFailed {
				d.grants = memberIndex(next.Member) + 1
			}
		}
	case ActReport, ActCheck, ActWritePlan:
		pd.id = runNumber(v.Run.ID)
		pd.fresh = false
		pd.withholds = v.Local.OnTrial && v.Withholds(v.Run.ID) && m.variant != "checks on trial"
		if s.Do == ActWritePlan {
			pd.members = (1<<m.n - 1) &^ w.out
		} else {
			pd.standing, pd.trials = w.m[i].standing(), trialReportOf(&v)
			if lost := v.LostBinary(); lost != nil {
				pd.lost = lost.Reason
			}
		}
		if v.AcceptedTurn() != nil {
			pd.last = t.Attempt
		}
		if v.Local.Rejoin != nil {
			pd.rejoin = v.Local.Rejoin.Attempt
			pd.unhealthy = v.Local.Rejoin.Trouble != ""
		}
	case ActPrepare, ActRequestRestart, ActInstallAndRestart:
		pd.run = w.run
		pd.own = true
		if s.Do == ActInstallAndRestart && (t.State != tracking.Restarting || t.Answer != v.Local.Nonce) {
			d.leaves = i + 1
		}
	case ActAccept, ActEndTrial:
		pd.id = runNumber(v.Run.ID)
		pd.fresh = false
	case ActTransferLeadership:
		pd.to = s.To
		pd.fresh = false
	default:
		pd.fresh = false
	}
	d.pend = m.pends.id(pd)
	return d
}
