package decide

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Maintenance is the model's word for rolling restarts and drains. It adds these events to those of runs:
//
//   - The caller on a machine requests a drain, withdraws it, or falls silent. After a yes it stops its member at any
//     later time, with or without a reboot. The member looks healthy until then, and its machine may never return.
//   - An operator requests a rolling restart, cancels it or a drain, and starts or rolls back a run in between. A
//     rollback that a drain has blocked is repeated in time.
//   - An application is busy for as long as it likes. After a bad patch it only fails its requests, until an operator
//     resumes, restarts it again, or begins a run.
//   - In a fleet, a member that is down may be evicted, one that is behind catches up, and the fleet may halt.
//
// This file has the state, and what a member sees of it. model_maintenance_check_test.go has the invariants.

// nobody stands for the number of a member, if there is none.
const nobody = -1

// longAfter exceeds every time limit.
const longAfter = 24 * time.Hour

// busyMember is the member whose application may be busy.
const busyMember = 1

// The IDs of a machine's boots, relative to the present.
const thisBoot, earlierBoot = "this boot", "an earlier boot"

// servedRoutes is what every process has served.
func servedRoutes() []runstate.ServedRoute { return []runstate.ServedRoute{{Name: "GET /"}} }

// An upkeep is the part of a member's state that concerns maintenance.
type upkeep struct {
	upkeepProcess

	caller callerState

	// Both are for invariant 33, and last as long as the rolling restart.
	restarted bool // it has stopped itself for that restart
	renewed   bool // it has started a new process
}

// An upkeepProcess is the part of an upkeep that a member loses when its process exits.
type upkeepProcess struct {
	nonce      uint8      // identifies its request to restart; 0 unless its clients are drained
	expired    bool       // the lease of that request has expired
	drainedFor restartRef // the drain for which it fails its health route
	asksIn     restartRef // the drain or restart for which ActRestartAsk is pending
	failing    bool       // it only fails its requests
}

// encode writes u into the first two bytes of b.
func (u *upkeep) encode(b []byte) {
	b[0] = u.nonce | bit(u.expired, 2) | uint8(u.drainedFor)<<3 | uint8(u.asksIn)<<5 | bit(u.failing, 7)
	b[1] = uint8(u.caller) | bit(u.restarted, 2) | bit(u.renewed, 3)
}

// decodeUpkeep is the inverse of encode.
func decodeUpkeep(b []byte) upkeep {
	return upkeep{
		upkeepProcess: upkeepProcess{
			nonce:      b[0] & 3,
			expired:    hasBit(b[0], 2),
			drainedFor: restartRef(b[0] >> 3 & 3),
			asksIn:     restartRef(b[0] >> 5 & 3),
			failing:    hasBit(b[0], 7),
		},
		caller:    callerState(b[1] & 3),
		restarted: hasBit(b[1], 2),
		renewed:   hasBit(b[1], 3),
	}
}

// undrain lets the process serve again.
func (u *upkeep) undrain() {
	u.upkeepProcess = upkeepProcess{failing: u.failing}
}

// A restartRef names a drain or rolling restart relative to the record, so that the number of IDs stays finite.
type restartRef uint8

const (
	noRestart restartRef = iota
	recordedRestart
	earlierRestart
)

func (r restartRef) id() string { return [...]string{"", "recorded", "earlier"}[r] }

// aged returns r as it reads once another restart has replaced the one in the record.
func (r restartRef) aged() restartRef {
	if r == noRestart {
		return r
	}
	return earlierRestart
}

// A callerState is the progress of "drain && reboot" on one machine.
type callerState uint8

const (
	// callerAsks may send a request or a withdrawal at any time. A caller that gives up merely sends no more.
	callerAsks callerState = iota
	// callerMayStop was told yes. It stops its member at any later time, or never, as after a lost reply.
	callerMayStop
	// callerUnprotected was told yes, but a cancellation has voided that. It may still stop its member.
	callerUnprotected
	// callerDone has stopped its member.
	callerDone
)

// hasYes reports whether the caller has been told yes, and has yet to stop its member.
func (c callerState) hasYes() bool { return c == callerMayStop || c == callerUnprotected }

// maintains reports whether the search has rolling restarts or drains.
func (c *modelConfig) maintains() bool { return c.callers > 0 || c.budget.restart > 0 }

func (c *modelConfig) fleet() bool { return c.minAvailable > 0 }

// restartOf returns the drain or rolling restart in the record of w, or nil.
func (m *model) restartOf(w *world) *tracking.Restart { return m.runs.all[w.run].Restart }

// holderIn returns the member whose absence r reserves, or nobody.
func holderIn(r *runstate.Run) int {
	name := situation.Holder(r.Restart)
	if name == "" {
		return nobody
	}
	return memberIndex(name)
}

func (m *model) holder(w *world) int { return holderIn(&m.runs.all[w.run]) }

// heldIn returns the member that the drain or rolling restart in r does not accept because it only fails, or nobody.
func heldIn(r *runstate.Run) int {
	name := situation.HeldMember(r.Restart)
	if name == "" {
		return nobody
	}
	return memberIndex(name)
}

func (m *model) held(w *world) int { return heldIn(&m.runs.all[w.run]) }

// waitsForBusy reports whether the turn of the drain or rolling restart in r waits for a busy application.
func waitsForBusy(r *runstate.Run) bool {
	turn := restartTurnOf(r, memberName(busyMember))
	return turn != nil && turn.Waiting != nil && turn.Waiting.Reason == reasons.MemberBusy
}

// restartTurn returns the turn of member i in the drain or rolling restart in progress, or nil.
func (m *model) restartTurn(w *world, i int) *tracking.Turn {
	return restartTurnOf(&m.runs.all[w.run], memberName(i))
}

// isDraining reports whether r has a drain in progress, with or without a reservation.
func isDraining(r *runstate.Run) bool { return r.Restart.InProgress() && r.Restart.Drain }

// hasNewProcess reports whether member i has restarted since its permission in the drain or rolling restart in r.
func (w *world) hasNewProcess(r *runstate.Run, i int) bool {
	turn := restartTurnOf(r, memberName(i))
	return Permitted(turn) && turn.OldBoot != bootName(i, 0) && w.healthy(i)
}

// observeMaintenance completes the view v of member i.
func (m *model) observeMaintenance(w *world, i int, c choice, v *View) {
	if !m.maintains() {
		return
	}

	v.Fleet = m.fleet()
	v.MinAvailable = m.minAvailable
	v.Local.CanCatchUp = v.Fleet && v.CatchUpKind() != ""

	p := &w.m[i]
	local := &v.Local.Restart
	local.Machine = thisBoot
	local.DrainedFor = p.upkeep.drainedFor.id()
	if p.upkeep.nonce > 0 {
		local.Nonce = nonceName(p.upkeep.nonce)
	}
	if p.upkeep.expired {
		local.RequestAge = longAfter
	}

	turn := m.restartTurn(w, i)
	isNew := w.hasNewProcess(&v.Run, i)
	switch {
	case isNew && p.unhealthy:
		local.Obstacle = &tracking.Waiting{Reason: reasons.ReadyHookNotReady, Member: v.Self}
	case isNew && p.upkeep.failing && len(v.Leaving().Routes) > 0:
		local.Obstacle = &tracking.Waiting{Reason: reasons.RequestsFail, Member: v.Self}
	case isNew:
		local.Confirmed = c&minHealthyOver > 0
	case turn != nil && turn.State == tracking.Granted && w.busy && i == busyMember:
		local.Obstacle = &tracking.Waiting{Reason: reasons.MemberBusy, Member: v.Self}
	}

	if c&restartOver > 0 {
		v.Now = v.Now.Add(longAfter)
		local.Elapsed = longAfter
	}
}

// misled returns v as the variant of the search shows it to the real functions.
func (m *model) misled(v View) View {
	if m.mislead == nil {
		return v
	}

	shown := v // only this copy escapes to the heap
	shown.Run.Restart = copyRestart(v.Run.Restart)
	shown.Members = slices.Clone(v.Members)
	m.mislead(&shown)
	return shown
}

// copyRestart returns a copy of r, which may be nil, with a turn of its own.
func copyRestart(r *tracking.Restart) *tracking.Restart {
	if r == nil {
		return nil
	}

	copied := *r
	if r.Turn != nil {
		turn := *r.Turn
		copied.Turn = &turn
	}
	return &copied
}

// canonRestart is like canonRun, for a drain or rolling restart. r may be nil.
func canonRestart(r *tracking.Restart) *tracking.Restart {
	if r == nil {
		return nil
	}
	if !r.InProgress() {
		ended := &tracking.Restart{ID: r.ID, Status: r.Status, Wish: r.Wish, Ended: modelNow}
		if r.RollbackWaits { // its member may still have to follow that rollback
			ended.RollbackWaits = true
			ended.Drain = r.Drain
			ended.Named = r.Named
			ended.Done = r.Done
		}
		return ended
	}

	kept := copyRestart(r)
	kept.Series = ""
	kept.Waiting = canonRestartWait(r.Waiting)
	if turn := kept.Turn; turn != nil {
		turn.Since = modelNow
		turn.Began = modelNow
		turn.Waiting = canonRestartWait(turn.Waiting)
	}
	return kept
}

// canonRestartWait keeps what tells one wait of a restart from another. w may be nil. A busy member has always
// waited long enough to let others go first.
func canonRestartWait(w *tracking.Waiting) *tracking.Waiting {
	if w == nil {
		return nil
	}

	kept := &tracking.Waiting{Reason: w.Reason, Member: w.Member, Because: w.Because, Since: modelNow.Add(-longAfter)}
	if w.Reason == reasons.DrainOverdue { // an overdue drain differs in nothing else
		kept.Reason = reasons.Drained
	}
	return kept
}

// olderRestart is like olderRun, for a drain or rolling restart. r may be nil.
func olderRestart(r *tracking.Restart, i, oldest int) *tracking.Restart {
	if r == nil || r.Turn == nil {
		return r
	}

	aged := copyRestart(r)
	aged.Turn.OldBoot = older(r.Turn.OldBoot, i, oldest)
	aged.Turn.NewBoot = older(r.Turn.NewBoot, i, oldest)
	return aged
}
