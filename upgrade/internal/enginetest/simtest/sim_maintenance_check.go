package simtest

import (
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/rolling"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// The invariants of rolling restarts and drains. Those in doc.go about stopping a server apply to a restart too.
//
//	M1  A yes never costs the quorum. It needs a reservation, which is made only for a member that is out of service,
//	    while the others can spare it, and no other may stop. Until its return, it counts as down for every gate.
//	M2  Only an operator ends a reservation, or a new process after a requested stop or a reboot. A crash does not.
//	M3  A member is accepted only with a new process that has caught up, and was ready for MinHealthy.
//	M4  Leadership never goes from a restarting or drained member to another release that was rolled back or has failed.
//	M5  A member that a rollback has left out follows it before it is accepted, unless a later run, a commit or a
//	    cancellation came first. Then it does not.
//	M6  Once faults have ended, restarts and drains succeed in time, also beside a busy member.
//	M7  A member that only fails is held, and no other gets its patch. A fix, a rollback, its restart and resume go ahead.

// Events that the tests look for.
const (
	toldYes         = "a caller is told yes"
	staysDrained    = "a server stays drained after a crash"
	rollsBackBeside = "a rollback leaves out a drained member"
	followsRollback = "a drained member follows a rollback"
	rollbackLapses  = "the rollback of a drained member lapses"
)

// checkYes checks the yes that the caller of m has got. reserved reports whether the record has had a reservation for m
// during that request.
func (w *world) checkYes(m *machine, reserved bool) {
	w.seen[toldYes]++
	if !reserved && situation.Holder(w.run.Restart) != m.name {
		w.violate("M1: the caller of %s is told yes without a reservation", m.name)
	}
}

// checkRestartSwap checks what p's change of the run from old to now does to the rolling restart or drain.
func (w *world) checkRestartSwap(p *process, old, now runstate.Run) {
	was := old.Restart
	is := now.Restart
	same := was.InProgress() && is.InProgress() && was.ID == is.ID

	if holder := situation.Holder(was); holder != "" && (!same || situation.Holder(is) == "") {
		w.checkEndOfReservation(w.machines[holder], was, is)
	}
	if same && was.Turn != nil && is.Turn != nil {
		w.checkRestartTurn(p, was, now)
	}
	if was.InProgress() && is != nil && is.ID == was.ID && !is.InProgress() {
		w.seen[fmt.Sprint(situation.RestartKind(is), ": ", is.Status, " ", is.Reason)]++
	}
	w.noteOwedRollback(old, now)
}

// checkRestartTurn checks p's change to the turn of the restart or drain was, which the run now has.
func (w *world) checkRestartTurn(p *process, was *tracking.Restart, now runstate.Run) {
	is := now.Restart
	before := was.Turn
	turn := is.Turn
	m := w.machines[turn.Member]

	if turn.Asked != "" && turn.Asked != before.Asked {
		w.asked[p.boot] = time.Now()
	}

	switch {
	case decide.Permitted(turn) && !decide.Permitted(before):
		w.checkSpare(p, is, m)
		if is.Drain {
			w.checkReservation(m, turn)
		} else {
			w.granted[turn.OldBoot] = true
		}

	case turn.State == tracking.Accepted && before.State != tracking.Accepted:
		w.checkAcceptedRestart(p, is, now)

	case situation.Holder(is) != "" && turn.OldBoot != before.OldBoot:
		w.seen[staysDrained]++
	}
}

// checkSpare checks that p may let m stop in the restart or drain r: by what the writer has read of the membership, and
// by what the simulation knows of other permissions.
func (w *world) checkSpare(p *process, r *tracking.Restart, m *machine) {
	for _, other := range w.currentMembers() {
		if other != m && other.mayStop {
			w.violate("M1: %s may stop, and so may %s", m.name, other.name)
		}
	}

	members := p.membersRead[p.writer]
	othersUp := !slices.ContainsFunc(members, func(x cluster.Member) bool { return !x.Healthy && string(x.ID) != m.name })
	if r.Rules.AllowOutage && othersUp {
		return
	}
	if err := cluster.SafeToStop(members, cluster.MemberID(m.name)); err != nil && len(members) > 1 {
		w.violate("M1: %s lets %s stop: %v", p.name, m.name, err)
	}
}

// checkReservation checks the reservation that turn has just become, and notes it.
func (w *world) checkReservation(m *machine, turn *tracking.Turn) {
	m.reservedAt = time.Now()
	m.mayStop = true

	if !m.calling {
		w.violate("M1: the absence of %s is reserved, and nobody asks for that", m.name)
	}

	// The process may have died since it has confirmed its drain.
	if p := m.proc; p != nil && p.boot == turn.OldBoot && !p.failsHealthRoute() {
		w.violate("M1: the absence of %s is reserved, and it is in service", m.name)
	}
}

// withReservedDown returns members, in which those that a caller may stop at any time count as down.
func (w *world) withReservedDown(members []cluster.Member) []cluster.Member {
	members = slices.Clone(members)
	for i, member := range members {
		if m := w.machines[string(member.ID)]; m != nil && m.mayStop {
			members[i].Healthy = false
		}
	}
	return members
}

// checkEndOfReservation checks the write that replaces was, which reserves the absence of m, with is, which may be nil.
func (w *world) checkEndOfReservation(m *machine, was, is *tracking.Restart) {
	cancelled := is != nil && is.ID == was.ID && is.Reason == reasons.Cancelled && is.CancelledBy != ""
	returned := was.Turn.State == tracking.Accepted || situation.HeldMember(was) != ""

	switch {
	case cancelled:
	case m.mayStop:
		w.violate("M2: the reservation of %s ends, and its caller has yet to stop it", m.name)
	case !returned:
		w.violate("M2: the reservation of %s ends while it is %q", m.name, was.Turn.State)
	}
	m.mayStop = false
}

// checkAcceptedRestart checks the process p, which has accepted itself in the restart or drain r of the run now.
func (w *world) checkAcceptedRestart(p *process, r *tracking.Restart, now runstate.Run) {
	minHealthy := r.Rules.MinHealthy - time.Second
	blocksRollback := now.Status == tracking.Working // that may be unable to go on while p counts as down

	switch {
	case p.m.name != r.Turn.Member || p.boot == r.Turn.OldBoot:
		w.violate("M3: %s accepts %s, and is not its new process", p.name, r.Turn.Member)
	case p.syncedAt.IsZero() || p.longestReady() < minHealthy:
		w.violate("M3: %s is accepted, and was ready for %v", p.name, p.longestReady())
	case p.failsRequests && p.m.badPatch:
		w.violate("M7: %s is accepted, and only fails its requests", p.name)
	case w.owesRollback == p.m && !blocksRollback && p.m.couldRollBackTo(now.Archive.Version):
		w.violate("M5: %s is accepted with %s, which was rolled back", p.name, p.version)
	}
}

// couldRollBackTo reports whether m runs another version, and keeps this one.
func (m *machine) couldRollBackTo(version string) bool {
	return m.Version() != version && m.PreviousVersion() == version
}

// noteOwedRollback keeps w.owesRollback up to date, as the run changes from old to now.
func (w *world) noteOwedRollback(old, now runstate.Run) {
	cancelled := now.Wish == tracking.Cancel || now.Restart != nil && now.Restart.Wish == tracking.Cancel
	over := cancelled || now.Status == tracking.Failed || now.Status == tracking.None || !now.Committed.IsZero()
	if w.owesRollback != nil && (over || old.ID != now.ID || restartID(old) != restartID(now)) {
		w.seen[rollbackLapses]++
		w.owesRollback = nil
	}

	holder := situation.Holder(now.Restart)
	if old.ID != now.ID && now.Kind == tracking.KindRollback && slices.Contains(now.Forgotten, holder) {
		w.seen[rollsBackBeside]++
		w.owesRollback = w.machines[holder]
	}
}

// restartID returns the ID of the restart or drain in r, or "".
func restartID(r runstate.Run) string {
	if r.Restart == nil {
		return ""
	}
	return r.Restart.ID
}

// checkRollbackOnReturn checks the rollback now, which the control loop of p has begun in place of old.
func (w *world) checkRollbackOnReturn(p *process, old, now runstate.Run) {
	switch {
	case w.owesRollback != p.m:
		w.violate("M5: %s begins a rollback that it does not owe", p.name)
	case p.m.mayStop:
		w.violate("M5: %s begins its rollback, and its caller has yet to stop it", p.name)
	case now.Archive.Version != old.Archive.Version:
		w.violate("M5: %s follows a rollback to %s with one to %s", p.name, old.Archive.Version, now.Archive.Version)
	}

	w.seen[followsRollback]++
	w.owesRollback = nil
}

// checkSuccessor checks the transfer of leadership from p to the member to, if that is for a restart or drain.
func (w *world) checkSuccessor(p *process, to string) {
	run := p.own.run
	successor := w.machines[to].proc
	inRestart := decide.HasTurn(&run, p.m.name) && run.Turn(p.m.name) == nil
	if !inRestart || p.terminating || successor == nil || successor.version == p.version {
		return
	}

	rolledBack := run.Kind == tracking.KindRollback && successor.version == run.From
	failedUpgrade := run.Kind != tracking.KindRollback && run.Status == tracking.Failed && run.Reason != reasons.Cancelled
	localCause := run.FailedMember == p.m.name && run.Reason != reasons.PutBack
	if rolledBack || failedUpgrade && !localCause && successor.version == run.Archive.Version {
		w.violate("M4: %s transfers leadership to %s, whose version %s is bad", p.name, to, successor.version)
	}
}

// failsHealthRoute reports whether a drain has taken p out of service.
func (p *process) failsHealthRoute() bool {
	return (*enginetest.Private[*rolling.Restarter](p.Orchestrator)).Drained()
}

// describeRestart summarizes a change of the restart or drain for the event log. Either may be nil.
func describeRestart(was, is *tracking.Restart) string {
	if is == nil || !was.InProgress() && !is.InProgress() {
		return ""
	}

	s := fmt.Sprintf("%s %s %q %s %s", situation.RestartKind(is), is.ID, is.Status, is.Wish, is.Result)
	if is.Turn != nil {
		s += fmt.Sprintf(" %s %s/%d", is.Turn.Member, is.Turn.State, is.Turn.Attempt)
	}
	if is.Waiting != nil {
		s += " waits (" + is.Waiting.Reason + ")"
	}
	return s + "; "
}
