package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// The search for waves extends that for fleets (model_fleet_test.go) with a Rollout, and with the events that matter
// only for concurrent turns: clusters, promotions, zones, and writes that are lost after their
// local effect. Its invariants are in model_waves_check_test.go. No member catches up here.

// A waveConfig configures a search for waves, together with a fleetConfig.
type waveConfig struct {
	rollout    tracking.Rollout // without percentages
	pauseAfter int

	// One letter for each member, also for those that join.
	votes string // v or -; "" in a fleet. With MinAvailable the voters hold no quorum
	zones string
}

// waveBudgets limit how many more times each external event may occur.
type waveBudgets struct {
	promote, move uint8 // a member is promoted in its turn; leadership moves
	lost          uint8 // a swap, or its reply
	pause, now    uint8 // the latter is rollback --now
}

func (m *fleetModel) isCluster() bool { return m.waves != nil && m.waves.votes != "" }

// votes reports whether member i has a vote. In a fleet all have.
func (m *fleetModel) votes(w *fleetWorld, i int) bool {
	return !m.isCluster() || m.waves.votes[i] == 'v' || w.m[i].promoted
}

func (m *fleetModel) zone(i int) string {
	if m.waves.zones == "" {
		return ""
	}
	return m.waves.zones[i : i+1]
}

// inWaves completes the view of a fleet.
func (m *fleetModel) inWaves(v *View, l fleetLook) {
	v.Fleet = !m.isCluster()
	v.Local.Zone = m.zone(l.who)
	v.Local.CanCatchUp = false
	if v.Run.Kind == tracking.KindRollback {
		v.Local.ReadinessWaived = true
		v.Local.NotReadyReason = ""
	}

	for i := range v.Members {
		member := &v.Members[i]
		k := memberIndex(string(member.ID))
		if m.isCluster() {
			member.Voter = hasBit(l.voters, k)
			member.MinAvailable = m.min
		}

		r, written := v.Reports[string(member.ID)]
		if !written {
			continue
		}
		r.Zone = m.zone(k)
		v.Reports[r.Member] = r
	}
}

// serverEventsInWaves emits the additional external events of server i in a search for waves.
func (m *fleetModel) serverEventsInWaves(w fleetWorld, i int, emit func(fleetEvent, fleetWorld)) {
	p := &w.m[i]
	try := eventEmitter(&w, i, emit)
	inTurn := m.run(&w).Turn(memberName(i)) != nil

	if inTurn && !m.votes(&w, i) {
		try("is promoted", &w.budget.promote, func() { p.promoted = true })
	}
	if p.at != running {
		return
	}

	if int(w.leader) != i && m.votes(&w, i) {
		try("comes to lead", &w.budget.move, func() { w.leader = int8(i) })
	}

	// A step has its local effect, but its write or the reply is lost.
	if w.budget.lost == 0 {
		return
	}
	switch m.decide(m.look(&w, i, moment)).do {
	case ActPrepare:
		try("prepares, and its swap is lost", &w.budget.lost, func() { p.prepared = true })
	case ActRequestRestart:
		try("drains, and its swap is lost", &w.budget.lost, func() { p.drained = true })
		try("asks, and the reply to its swap is lost", &w.budget.lost, func() {
			m.ask(&w, i)
			p.drained = false
			p.nonce = 0
		})
	}
}

// operatesInWaves emits the additional operator requests in a search for waves.
func (m *fleetModel) operatesInWaves(w fleetWorld, emit func(fleetEvent, fleetWorld)) {
	run := m.run(&w)
	try := eventEmitter(&w, -1, emit)
	setWish := func(what string, wish tracking.Wish, back runstate.Back) {
		m.operatorWrites(&w, what, func(r *runstate.Run) {
			r.Wish = wish
			r.Back = back
		})
	}

	if run.Status == tracking.Working && run.Wish == tracking.Pause {
		try("an operator resumes", unlimited, func() { setWish("go", tracking.Go, runstate.Back{}) })
	}

	// The other requests are of interest only while several turns are in flight.
	if run.Wish != tracking.Go || len(run.Turns) <= 1 {
		return
	}
	try("an operator pauses", &w.budget.pause, func() { setWish("pause", tracking.Pause, runstate.Back{}) })
	try("an operator rolls back now", &w.budget.now, func() {
		back := runstate.Back{Of: run.ID, Run: runName(firstBack), To: modelDigest[oldBinary], Rules: m.rules}
		setWish("now", tracking.Cancel, back)
	})
}

func withoutWaits(r runstate.Run) runstate.Run {
	r.Waiting = nil
	r.Turns = slices.Clone(r.Turns)
	for i := range r.Turns {
		r.Turns[i].Waiting = nil
	}
	return r
}

// canonWaves drops from r what decides nothing in waves. Equal waits become one pointer, and so print alike.
func (m *fleetModel) canonWaves(r *runstate.Run) {
	if r.Status != tracking.Working {
		r.Wave = runstate.Wave{}
	}

	r.Wave.Failed = slices.Clone(r.Wave.Failed)
	for i := range r.Wave.Failed {
		r.Wave.Failed[i].Text = ""
	}

	for i, t := range r.Turns {
		if w := t.Waiting; w != nil {
			key := w.Gate + w.Reason + w.Member + w.Message
			if m.waits[key] == nil {
				m.waits[key] = canonWaiting(w)
			}
			r.Turns[i].Waiting = m.waits[key]
		}
	}
}
