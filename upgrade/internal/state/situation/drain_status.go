package situation

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// DrainedMember returns the member that the drain r is about, or "" if r is nil or an ordinary rolling restart.
func DrainedMember(r *tracking.Restart) string {
	if r == nil || !r.Drain || len(r.Named) == 0 {
		return ""
	}
	return r.Named[0]
}

// Holder returns the member whose absence the drain r reserves, or "" if there is none. r may be nil.
func Holder(r *tracking.Restart) string {
	if !r.InProgress() || r.Reserved.IsZero() || r.Turn == nil {
		return ""
	}
	return r.Turn.Member
}

// OutOfRotation reports whether the drain r has made member fail its health route, and no new process has followed.
func OutOfRotation(r *tracking.Restart, member string) bool {
	if !r.InProgress() || DrainedMember(r) != member || r.Turn == nil {
		return false
	}
	return r.Turn.State == tracking.Prepared || r.Turn.State == tracking.Restarting
}

// DrainOverdue reports whether r has reserved an absence for longer than MemberTimeout. That only raises the severity.
func DrainOverdue(r *tracking.Restart, now time.Time) bool {
	return Holder(r) != "" && now.Sub(r.Reserved) >= r.Rules.MemberTimeout
}

// RestartName returns "rolling restart", or "drain of" and the member.
func RestartName(r *tracking.Restart) string {
	if r.Drain {
		return "drain of " + DrainedMember(r)
	}
	return "rolling restart"
}

// RestartKind returns "restart" or "drain".
func RestartKind(r *tracking.Restart) string {
	if r.Drain {
		return "drain"
	}
	return "restart"
}

// CancelsRestart reports whether cancel applies to the restart or drain r, rather than to the run. working is whether a
// run is in progress, and wait is what that run waits for.
func CancelsRestart(r *tracking.Restart, working bool, wait *tracking.Waiting) bool {
	holder := Holder(r)
	rollbackBesideDrain := working && holder != ""
	if !rollbackBesideDrain {
		return r.InProgress()
	}

	// Both are in progress. The drain is meant only while the rollback waits for the drained member.
	return wait != nil && slices.Contains(wait.Because, holder)
}

// Restarts reports whether s is about a rolling restart or a drain, rather than about a rollback beside a reservation.
func Restarts(s *api.Status) bool {
	rollbackBesideDrain := Working(s) && Holder(s.RollingRestart) != ""
	return s.RollingRestart.InProgress() && !rollbackBesideDrain
}

// expectedAway reports whether member may be out of service because of its drain, without that being a problem.
func (m *moment) expectedAway(member *api.StatusMember) bool {
	drained := Holder(m.RollingRestart) == member.ID || member.NotServing == reasons.Drained
	return drained && !DrainOverdue(m.RollingRestart, m.now)
}

// holderLost reports whether the member whose absence is reserved has been evicted or removed.
func holderLost(r *tracking.Restart) bool {
	return Holder(r) != "" && r.Waiting != nil && r.Waiting.Reason == reasons.DrainLost
}

// drainProgress describes the drain r, which is in progress.
func drainProgress(r *tracking.Restart) string {
	switch {
	case Holder(r) == "":
		return "in progress; the server may not be stopped yet"
	case r.Turn.State == tracking.Restarting:
		return "waiting for the server to restart"
	}
	return "waiting for the new process to stay healthy"
}

// describeTurn describes the turn t of the rolling restart or drain r, which waits for nothing in particular.
func describeTurn(r *tracking.Restart, t *tracking.Turn) string {
	switch {
	case r.Drain && t.State == tracking.Granted:
		return t.Member + " is leaving service"
	case r.Drain && t.State == tracking.Prepared:
		return t.Member + " is drained; it returns to service within 30 s unless its drain command confirms"
	}
	return t.Member + " has its turn (" + string(t.State) + ")"
}

// addDrainDetail adds to the finding about the drain in s what its reservation waits for, and how urgent that is.
func addDrainDetail(s *api.Status, finding *Finding) {
	drain := s.RollingRestart
	finding.Members = []string{Holder(drain)}

	if wait := drain.Turn.Waiting; wait != nil {
		finding.Detail += "; " + wait.Message
	}
	if drain.RollbackWaits {
		finding.Detail += "; a rollback waits for its return"
	}

	switch {
	case holderLost(drain):
		finding.Severity = Critical
	case DrainOverdue(drain, s.ObservedAt):
		finding.Severity = Warning
	default:
		finding.Severity = Info
		finding.Then = "Unless it returns, the drain is overdue"
		finding.Deadline = drain.Reserved.Add(drain.Rules.MemberTimeout)
	}
}

// whileReserved adds the next steps while a drain has reserved the absence of a member.
func (p *plan) whileReserved() {
	drain := p.RollingRestart
	holder := Holder(drain)

	down := p.membersWith(Unresponsive, OutOfService)
	othersDown := slices.DeleteFunc(down, func(id string) bool { return id == holder })
	if len(othersDown) > 0 {
		p.add("check the log of " + names(othersDown) + "; if it has exited, fix the cause and start it")
	}

	waitsForReboot := slices.ContainsFunc(p.Members, func(m api.StatusMember) bool {
		return m.ID == holder && m.NotServing == reasons.Drained
	})

	// The steps below mention cancel only in their text. As a step's command, operators would run it after the reboot,
	// and that would let a second member stop.
	switch {
	case waitsForReboot && len(othersDown) > 0:
		p.add("do not stop " + holder + " meanwhile; if its reboot is called off, return it to service with cancel")
	case waitsForReboot:
		p.add("reboot the machine of " + holder + "; or, if it is not going to stop, return it to service with cancel")
	case holderLost(drain), DrainOverdue(drain, p.now):
		p.add("repair the machine of " + holder + ", and start its server; " +
			"or, if it is permanently lost, end the reservation with cancel")
	}

	p.add("wait for "+holder+" to return", "status", "--watch")
}
