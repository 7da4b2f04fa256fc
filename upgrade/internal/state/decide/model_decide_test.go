package decide

import "github.com/leaderlast/leaderlast/tracking"

// A choice is what time does to one look at the record.
type choice uint8

const (
	leaseOver      choice = 1 << iota // of our own question
	budgetOver                        // of whoever is waited for; so is each lease that was given
	minHealthyOver                    // MinHealthy is over
	justNow                           // whoever is waited for has only just gone

	// Above these: how often this process has tried to hand leadership over, which
	// says to whom it does so next. The world does not count the tries: whoever has
	// to let go may have made any number of them. That is more than the shipped code
	// can do, so what is never broken here is never broken there; and a try that
	// comes to nothing leads from each number to the next, so what can be reached
	// here can be reached there.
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
}

// nextKey is what the run that an action leads to depends on.
type nextKey struct {
	what  string
	run   uint32
	who   int // -1: nobody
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

// A decision is what decide says to one view, and what about it is judged where
// the world is known.
type decision struct {
	pend    uint32
	grants  int   // member that is granted its turn, plus one
	permits int   // member that is permitted to restart, plus one
	leaves  int   // member that leaves without permission, plus one
	cancels bool  // says that the run is cancelled
	fails   bool  // says that it has failed, or is cancelled
	named   uint8 // members that are on trial then, by its final line
	accepts int   // member that is accepted, plus one
	ends    bool  // says that the run has finished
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
			return d // only what the model does not keep
		}
		pd.own = t != nil && (m.runs.all[pd.run].Turn(v.Self) == nil || m.runs.all[pd.run].Turn(v.Self).State != t.State) && s.Run.Status == v.Run.Status
		d.cancels = s.Run.Status == tracking.Failed && s.Run.Reason == "Cancelled"
		d.ends = s.Run.Status == tracking.Finished && v.Run.Status == tracking.Working
		if d.fails = s.Run.Status == tracking.Failed && v.Run.Status == tracking.Working; d.fails {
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
	case ActReport, ActCheck, ActFreeze:
		pd.id, pd.fresh = runNumber(v.Run.ID), false
		pd.withholds = v.Local.OnTrial && v.Withholds(v.Run.ID) && m.variant != "checks on trial"
		if s.Do == ActFreeze {
			pd.members = (1<<m.n - 1) &^ w.out
		} else {
			pd.standing = w.m[i].standing()
			if lost := v.LostBinary(); lost != nil {
				pd.lost = lost.Reason
			}
		}
		if v.AcceptedTurn() != nil {
			pd.last = t.Attempt
		}
		if v.Local.Rejoin != nil {
			pd.rejoin, pd.unhealthy = v.Local.Rejoin.Attempt, v.Local.Rejoin.Trouble != ""
		}
	case ActPrepare, ActAsk, ActLeave:
		pd.run, pd.own = w.run, true
		if s.Do == ActLeave && (t.State != tracking.Restarting || t.Answer != v.Local.Nonce) {
			d.leaves = i + 1
		}
	case ActAccept, ActEndTrial:
		pd.id, pd.fresh = runNumber(v.Run.ID), false
	case ActHandOver:
		pd.to, pd.fresh = s.To, false
	default:
		pd.fresh = false
	}
	d.pend = m.pends.id(pd)
	return d
}
