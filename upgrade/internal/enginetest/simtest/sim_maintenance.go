package simtest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// With Sim.Maintenance, rolling restarts and "drain && reboot" happen at random times while faults are injected, beside
// the operator's upgrades and rollbacks. sim_maintenance_exam.go has what follows once all is calm.

// A maintenance holds the state of those restarts and drains.
type maintenance struct {
	jobsLeft int // restarts and drains still to begin
	exam     exam

	callersGiveUp time.Time // callers that have begun before this time stop asking

	owesRollback *machine // a rollback has left it out, and nothing has made that lapse
}

// An upkeep is the part of a machine's state that concerns maintenance.
type upkeep struct {
	calling  bool // a caller is at work for it, from the first request until the stop
	busy     bool // its Busy hook reports work
	badPatch bool // its next process fails every request
	reboots  int

	reservedAt time.Time // when its absence was last reserved
	mayStop    bool      // that reservation stands, and no caller has stopped it since
}

// beginMaintenance schedules the restarts and drains, and lets the operator take them into account.
func (w *world) beginMaintenance() {
	w.operatorCommand = w.commandInMaintenance
	if w.sim.Calm {
		return
	}

	w.jobsLeft = 2 + w.rng.IntN(5)
	w.later(w.between(0, pick(w, []time.Duration{time.Minute, 4 * time.Minute})), "maintenance", w.nextJob)
}

// configureUpkeep adds to c what maintenance needs of the process p.
func (p *process) configureUpkeep(c *upgrade.Config) {
	m := p.m
	p.failsRequests = m.badPatch
	p.meter = traffic.New()

	enginetest.GuardOf(c.Started).MachineBoot = fmt.Sprint(m.name, " boot ", m.reboots)
	c.Restart.Traffic = p.meter
	c.Busy = func(context.Context) string {
		m.w.mu.Lock()
		defer m.w.mu.Unlock()
		if m.busy {
			return "a backup is running"
		}
		return ""
	}
}

// maintaining reports whether restarts or drains are still to come, or a caller is at work.
func (w *world) maintaining() bool {
	for _, m := range w.currentMembers() {
		if m.calling {
			return true
		}
	}
	return w.jobsLeft > 0
}

// nextJob begins a rolling restart or some drains, and schedules the next job.
func (w *world) nextJob() {
	if w.calm {
		w.jobsLeft = 0
		return
	}
	w.jobsLeft--
	if w.jobsLeft > 0 {
		w.later(w.between(time.Second, 90*time.Second), "maintenance", w.nextJob)
	}

	m, _ := w.anyMachine()
	if w.chance(0.2) {
		m.busy = true
		w.later(w.between(time.Second, time.Minute), "is idle", func() { m.busy = false })
	}

	switch w.rng.IntN(6) {
	case 0:
		w.requestRestart(nil, func(error) {})
	case 1:
		w.requestRestart([]string{m.name}, func(error) {})
	case 2:
		for _, each := range w.currentMembers() {
			w.drainAndStop(each)
		}
	default:
		w.drainAndStop(m)
	}
}

// requestRestart asks some member for a rolling restart of the named members, or of all, and passes the result to then.
func (w *world) requestRestart(members []string, then func(error)) {
	server, ok := w.anyAlive()
	if !ok {
		then(errGone)
		return
	}

	p := server.proc
	options := api.RestartOptions{By: "jim", Members: members, AllowOutage: w.outage, Follows: restartID(w.run)}
	w.log.add(p.name, "is asked to restart %v", members)
	w.request(p, "restart", func(ctx context.Context) error {
		_, err := p.Restart(ctx, options)
		return err
	}, func(err error) {
		w.log.add(p.name, "restart: %v", err)
		then(err)
	})
}

// A drainCall is one run of "drain && reboot" for a machine.
type drainCall struct {
	m       *machine
	follows string
	began   time.Time
	said    string // the last refusal
	onYes   func()
}

// drainAndStop starts a caller for m, unless it has one. After its yes, that stops the server.
func (w *world) drainAndStop(m *machine) {
	w.drain(m, func() { w.useYes(m) })
}

// drain starts a caller for m, unless it has one. It calls onYes if it is told yes.
func (w *world) drain(m *machine, onYes func()) {
	if m.calling {
		return
	}

	m.calling = true
	w.log.add(m.name, "is to be drained")
	w.askToDrain(&drainCall{m: m, follows: restartID(w.run), began: time.Now(), onYes: onYes})
}

// askToDrain sends the next request of call, usually to the member itself.
func (w *world) askToDrain(call *drainCall) {
	m := call.m
	again := func() { w.later(w.between(time.Second, 2*time.Second), "drain", func() { w.askToDrain(call) }) }

	server := m
	if w.chance(0.3) {
		server, _ = w.anyMachine()
	}

	// A caller that has waited for too long withdraws its drain, unless it is killed.
	givesUp := time.Since(call.began) > 3*time.Minute || call.began.Before(w.callersGiveUp) || m.removed
	unreachable := server.proc == nil || !server.proc.serves
	if givesUp && (unreachable || w.chance(0.5)) {
		m.calling = false
		return
	}
	if unreachable {
		again()
		return
	}

	p := server.proc
	asked := time.Now()
	hadReservation := situation.Holder(w.run.Restart) == m.name
	options := api.DrainOptions{By: "cron", Member: m.name, AllowOutage: w.outage, Follows: call.follows, Withdraw: givesUp}
	w.request(p, "drain "+m.name, func(ctx context.Context) error { return p.Drain(ctx, options) }, func(err error) {
		if said := fmt.Sprint(err); said != call.said {
			call.said = said
			w.log.add(p.name, "drain %s: %s", m.name, said)
		}

		switch {
		case givesUp || isFinalRefusal(err):
			m.calling = false
		case err != nil:
			again()
		default:
			w.checkYes(m, hadReservation || !m.reservedAt.Before(asked))
			call.onYes()
		}
	})
}

// isFinalRefusal reports whether err tells the caller of a drain to give up.
func isFinalRefusal(err error) bool {
	var refusal *api.Refusal
	if !errors.As(err, &refusal) {
		return false
	}
	return refusal.Reason != reasons.DrainPending && refusal.Kind != api.Unavailable
}

// useYes stops m some time after its yes. The server may crash before that, and an operator may cancel or roll back.
func (w *world) useYes(m *machine) {
	wait := w.between(time.Second, pick(w, []time.Duration{2 * time.Second, 20 * time.Second, 90 * time.Second}))
	meanwhile := func(p float64, what string, do func()) {
		if !w.calm && w.chance(p) {
			w.later(w.between(0, wait), what, do)
		}
	}

	meanwhile(0.3, "crash", func() { w.crashWhileDrained(m) })
	meanwhile(0.15, "cancel", func() { w.operate("unstage") })
	meanwhile(0.6, "rollback", func() { w.operate("rollback") })

	w.later(wait, "stop", func() {
		m.calling = false
		if m.mayStop { // otherwise the operator who cancelled has called it off
			w.stopServer(m, pick(w, []stopKind{requestedStop, orderlyReboot, reset}))
		}
	})
}

// crashWhileDrained kills the server of m, if its caller has yet to stop it.
func (w *world) crashWhileDrained(m *machine) {
	if m.proc != nil && m.mayStop {
		m.proc.die("crashes while it is drained")
		w.superviseLocked(m)
	}
}

// A stopKind is a way in which a caller uses its yes.
type stopKind string

const (
	requestedStop stopKind = "a drained server is stopped and started"
	orderlyReboot stopKind = "a drained server is stopped, and its machine reboots"
	reset         stopKind = "the machine of a drained server is reset"
)

// stopServer stops the server of m. Its supervisor starts it again.
func (w *world) stopServer(m *machine, how stopKind) {
	p := m.proc
	if p == nil || p.terminating {
		how = reset
	}

	w.seen[string(how)]++
	w.log.add(m.name, "%s", how)
	m.mayStop = false
	if how != requestedStop {
		m.reboots++
	}

	switch {
	case p == nil:
	case how == reset:
		p.die("its machine is reset")
		w.superviseLocked(m)
	default:
		p.terminating = true
		w.calls.Go(func() {
			p.started.AskedToEnd()
			p.cancel(errors.New("terminated"))
		})
	}
}

// commandInMaintenance returns the operator's next command, in place of nextCommand.
func (w *world) commandInMaintenance(run runstate.Run) string {
	if !w.calm {
		switch {
		case run.Status == tracking.Working && w.chance(0.8):
			return "" // most upgrades finish, so that drains find something to roll back
		case run.Status != tracking.Finished:
			return w.nextCommand(run)
		case run.Kind == tracking.KindRollback && w.chance(0.03):
			return pick(w, []string{"stage", "commit"})
		}
		return ""
	}

	if w.exam.isOn() {
		return w.continueExam()
	}
	if run.Restart.InProgress() && run.Status != tracking.Working && situation.HeldMember(run.Restart) == "" {
		return w.helpRestart(run.Restart)
	}
	if w.maintaining() {
		return ""
	}

	upgraded := run.Status == tracking.Finished && run.Kind != tracking.KindRollback && w.allRun(versions[w.target])
	if upgraded && !w.exam.taken {
		w.beginExam()
		return ""
	}

	// A rollback may be waiting for a holder too.
	if run.Restart.InProgress() && situation.Holder(run.Restart) != "" {
		w.helpRestart(run.Restart)
	}
	return w.nextCommand(run)
}

// helpRestart returns the operator's command while r is in progress after the faults. Only a reservation needs help, if
// its member has left, its caller has missed the yes, or the stop was not recorded.
func (w *world) helpRestart(r *tracking.Restart) string {
	w.unstick()

	holder := w.machines[situation.Holder(r)]
	switch {
	case holder == nil || holder.calling:
	case holder.removed:
		return "unstage"
	case r.Turn.State == tracking.Restarting && holder.proc != nil && holder.proc.boot == r.Turn.OldBoot:
		if !holder.proc.terminating {
			w.stopServer(holder, orderlyReboot)
		}
	}
	return ""
}
