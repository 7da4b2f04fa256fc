package simtest

import (
	"errors"
	"fmt"
	"time"
)

// A faultProfile sets the kinds and rates of faults in one simulation.
type faultProfile struct {
	memberTimeout time.Duration
	faultsLeft    int     // the number of faults still to inject
	rate          float64 // the probability of a fault at a call, before op.weight
	lossy         float64 // the probability that a call to the record or a peer is lost
	late          float64 // the probability that a call is delayed
	kinds         []fault
	transferMode  string // how leadership transfers misbehave: "refused", "elsewhere", "ignored" or ""
	afterDrain    string // the event to inject right after a drain: "cancel", "lead" or ""
	abandons      bool   // runs are cancelled while a binary is on trial

	promptSupervisor bool // no start is delayed for long
}

// A fault is a failure or an operator's action that the simulation can inject.
type fault struct {
	name string
	do   func(w *world)
}

// newFaultProfile chooses a random faultProfile. Each seed enables only some kinds of faults, so that every kind is
// also tested without the others.
func (w *world) newFaultProfile() faultProfile {
	c := faultProfile{memberTimeout: pick(w, []time.Duration{2 * time.Minute, 3 * time.Minute, 5 * time.Minute})}
	if w.sim.Calm {
		return c
	}
	c.faultsLeft = w.rng.IntN(16)
	c.rate = pick(w, []float64{0.02, 0.05, 0.15})
	c.lossy = pick(w, []float64{0, 0, 0.01, 0.05})
	c.late = pick(w, []float64{0, 0, 0.01, 0.05})
	c.transferMode = pick(w, []string{"", "", "", "refused", "elsewhere", "ignored"})
	c.afterDrain = pick(w, []string{"", "", "cancel", "lead"})
	c.abandons = w.sim.Seed%4 == 3
	for _, f := range faults {
		if w.chance(0.5) {
			c.kinds = append(c.kinds, f)
		}
	}
	return c
}

// disturb may cancel the run, or make p the leader, right after p has drained. Random faults would rarely hit the short
// time between drain and restart.
func (w *world) disturb(p *process) {
	if w.calm || w.afterDrain == "" || p.dead || !w.chance(0.4) {
		return
	}
	switch {
	case w.afterDrain == "cancel":
		w.ask(p, "unstage", func() {})
	case w.cluster.Lead == nil || p.m.partitioned || p.m.removed || !p.serves:
		return
	default:
		w.cluster.Lead(p.m.name)
		w.log.add("", "leader is %s", p.m.name)
	}
	w.seen["disturbed when its clients had left: "+w.afterDrain]++
}

// weight returns the relative probability of a fault at this call. The rare calls that replace binaries weigh more than
// the frequent reads.
func (o *op) weight() float64 {
	switch o.what {
	case "load", "wait", "members", "sync", "open", "peer":
		return 0.02
	case "put", "delete", "discard":
		return 0.3
	case "woken": // the second half of a wait
		return 0
	case "prepare", "drain", "stop", "commit", "exec", "transfer", "restore":
		return 5
	}
	return 1.5
}

// lateness returns a random delay to inject into the call o, usually 0. Delays are more likely on a slow machine, and
// stop when fault injection ends (w.calm).
func (w *world) lateness(o *op) time.Duration {
	p := w.late
	if o.p.m.slow {
		p = 0.3
	}
	if w.calm || p == 0 || !w.chance(p) {
		return 0
	}
	return w.between(time.Millisecond, pick(w, []time.Duration{100 * time.Millisecond, 2 * time.Second, 40 * time.Second}))
}

// chooseVerdict decides whether the call o succeeds, fails or kills its process. It may inject another fault first.
func (w *world) chooseVerdict(o *op) verdict {
	if o.scripted != pass {
		return o.scripted
	}
	onRecord := o.what == "load" || o.what == "swap" || o.what == "wait"
	if onRecord && w.cluster.Elect != nil && !w.quorate(o.p) {
		return failBefore
	}
	if w.calm {
		return pass
	}
	if w.faultsLeft > 0 && w.chance(w.rate*o.weight()) {
		w.faultsLeft--
		if i := w.rng.IntN(len(w.kinds) + 4); i < len(w.kinds) {
			f := w.kinds[i]
			w.seen[f.name]++
			w.log.add("", "fault: %s", f.name)
			f.do(w)
		} else {
			return pick(w, []verdict{killBefore, killAfter, failBefore})
		}
	}
	if (onRecord || o.what == "peer") && w.chance(w.lossy) {
		return pick(w, []verdict{failBefore, failAfter})
	}
	return pass
}

// simulateTransfer handles p's call of TransferLeadership. Depending on the fault profile, it refuses the transfer,
// ignores it, elects a member other than to, or calls transfer.
func (w *world) simulateTransfer(p *process, to string, transfer func() error) error {
	w.mu.Lock()
	how := w.transferMode
	if w.calm && how != "refused" {
		how = ""
	}
	all := w.alive()
	w.mu.Unlock()
	switch how {
	case "refused":
		return fmt.Errorf("leadership stays: %w", errors.ErrUnsupported)
	case "ignored":
		return nil
	case "elsewhere":
		for _, m := range all {
			if m != p.m && m.name != to && m.proc.serves && !m.partitioned && w.cluster.Lead != nil {
				w.cluster.Lead(m.name)
				return nil
			}
		}
	}
	return transfer()
}

// quorate reports whether p can use the simulated record, which requires a running leader, and that neither p nor the
// leader is partitioned.
func (w *world) quorate(p *process) bool {
	if p.m.partitioned && len(w.alive()) > 0 {
		return false
	}
	leader := w.leader()
	return leader != "" && w.machines[leader].proc != nil && !w.machines[leader].partitioned
}

// superviseLocked acts as the supervisor of m: it schedules a start after a random delay, which is occasionally very
// long.
func (w *world) superviseLocked(m *machine) {
	after := w.between(5*time.Millisecond, 3*time.Second)
	if !w.calm && !w.promptSupervisor && w.chance(0.1) {
		after = pick(w, []time.Duration{30 * time.Second, 2 * time.Minute, 24 * time.Hour})
		w.log.add(m.name, "its supervisor starts it after %v only", after)
	}
	w.later(after, "boot", func() { w.bootIfDown(m) })
}

// bootIfDown starts the server of m, unless it is running or removed, or the simulation has failed.
func (w *world) bootIfDown(m *machine) {
	if m.proc == nil && !m.removed && w.violation == nil {
		m.boot()
	}
}

// electSoon schedules an election, which has an effect only if there is no reachable leader by then.
func (w *world) electSoon() {
	if w.cluster.Elect == nil {
		return
	}
	w.later(w.between(100*time.Millisecond, 3*time.Second), "election", func() {
		before := w.leader()
		w.cluster.Elect()
		if now := w.leader(); now != before {
			w.log.add("", "leader is %q, was %q", now, before)
		}
	})
}

// leader returns the name of the current leader according to the first member that answers, or "" if there is none.
func (w *world) leader() string {
	for _, name := range w.order {
		if m := w.machines[name]; m.removed {
			continue
		}
		members, err := w.cluster.Membership(name).Members(w.t.Context())
		if err != nil {
			continue
		}
		for _, x := range members {
			if x.Leader {
				return string(x.ID)
			}
		}
		if len(members) > 0 {
			return ""
		}
	}
	return ""
}

// alive returns the machines whose server runs.
func (w *world) alive() []*machine {
	var all []*machine
	for _, name := range w.order {
		if m := w.machines[name]; m.proc != nil {
			all = append(all, m)
		}
	}
	return all
}

// currentMembers returns the machines that have not been removed from the cluster.
func (w *world) currentMembers() []*machine {
	var all []*machine
	for _, name := range w.order {
		if m := w.machines[name]; !m.removed {
			all = append(all, m)
		}
	}
	return all
}
