package decide

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// LocalRestart is what only this process knows about a rolling restart.
type LocalRestart struct {
	Elapsed     time.Duration              // Elapsed is the time since the restart last made progress, less any stagger.
	StaggerLeft time.Duration              // StaggerLeft is the time until the next turn may be granted.
	Replies     map[string]tracking.Report // Replies holds the condition of the voters that were just queried.

	DrainedFor  string        // DrainedFor is the ID of the drain for which this process fails its health route, or "".
	WarningLeft time.Duration // WarningLeft is the time until load balancers have noticed that.

	Nonce      string        // Nonce identifies this process's restart request. It is "" unless clients are drained.
	RequestAge time.Duration // RequestAge is the time since that request.

	Failure   *tracking.Waiting // Failure explains why this process could not be replaced.
	Obstacle  *tracking.Waiting // Obstacle is set while the application is busy, or the new process is not ready.
	BusyLimit time.Duration     // BusyLimit is how long the application may stay busy.

	Confirmed   bool          // Confirmed reports whether this is the new process, and has been ready for MinHealthy.
	Replayed    time.Duration // Replayed is how long the new process has taken so far, while its replay advances.
	Standby     bool          // Standby reports whether the old process of a hand-over can still take over.
	BeforeStart bool          // BeforeStart reports whether the application has yet to start, in which case it takes no turn.

	File      InstalledFile // File is set in this member's turn of a restart with Installed.
	UpToDate  bool          // UpToDate is set throughout such a restart, if this process runs the installed file.
	NoWayBack string        // NoWayBack is the digest of the file in its turn, if that has barred older versions.
}

// An InstalledFile describes the binary at a member's path.
type InstalledFile struct{ Digest, Version string }

// CancelGrace shortens a cancelled restart, since a rollback may be waiting. It limits MinHealthy, and the time from
// the permission until the new process is ready.
const CancelGrace = 10 * time.Second

// mustUndrain reports whether the local member should accept clients again, because the rolling restart for which it
// has drained them will not follow soon: its request (Nonce) was cancelled, revoked or not answered in time, or it has
// to transfer leadership first. A member in a drain keeps no client waiting, so it stays drained while it has the turn.
func (v *View) mustUndrain() bool {
	r := v.Run.Restart
	l := v.Local.Restart
	if l.DrainedFor != "" {
		return !r.InProgress() || r.ID != l.DrainedFor || r.Turn == nil
	}
	if l.Nonce == "" {
		return false
	}
	if !r.InProgress() || r.Turn == nil || r.Turn.Asked != l.Nonce || r.Wish == tracking.Cancel {
		return true
	}
	unanswered := r.Turn.State == tracking.Prepared && l.RequestAge >= backoff.Delay(r.Turn.Attempt, baseAnswerTimeout, time.Hour)
	return unanswered || l.RequestAge >= r.Rules.RestartLease || v.mustTransfer(v.Self)
}

// ownRestart returns the local member's next step in its turn t of a rolling restart. A request that was withdrawn
// stays on record until the leader answers it, so clients are not drained again while no leader listens.
func (v *View) ownRestart(t tracking.Turn) Step {
	l := v.Local.Restart
	cancelled := v.Run.Restart.Wish == tracking.Cancel
	switch {
	case l.NoWayBack != "" && l.NoWayBack != v.Run.Restart.NoWayBack:
		return v.editRestart(func(r *tracking.Restart) { r.NoWayBack = l.NoWayBack })
	case l.Failure != nil && v.Holder() == "":
		return v.endRestart(l.Failure.Reason, l.Failure.Message, l.Failure.Do)
	case t.State == tracking.Granted:
		return v.beforeDrain(t)
	case v.Run.Restart.Drain:
		return v.ownDrain(t)
	case t.State == tracking.Prepared:
		return Step{Wait: 100 * time.Millisecond}
	case t.OldBoot != v.Boot:
		return v.afterRestart(t)
	case l.Nonce != "":
		return Step{Do: ActRestart}
	case cancelled:
		return v.revokeRestart()
	case t.Attempt >= MaxAttempts:
		return v.endRestart(reasons.RestartFailed, v.Self+" keeps running: its permission to restart lapsed repeatedly",
			"make sure that the leader is stable and reaches the record; then run restart again")
	}
	return v.moveRestart(tracking.Granted, func(t *tracking.Turn) { t.Attempt, t.Asked, t.Answer = t.Attempt+1, "", "" })
}

// beforeDrain returns the local member's step in its granted turn t of a rolling restart. It waits while the
// application is busy, transfers leadership if necessary, and then drains and requests the restart.
func (v *View) beforeDrain(t tracking.Turn) Step {
	if v.Leads() {
		if next, _ := v.nextToRestart(); next != v.Self {
			return v.revokeRestart()
		}
	}
	switch l := v.Local; {
	case l.Restart.Obstacle != nil:
		return v.reportWait(t, l.Restart.Obstacle)
	case v.Run.Restart.Installed && l.Restart.File.Digest == l.Digest:
		return v.editRestart(func(r *tracking.Restart) { finishTurn(r); r.Skipped++ })
	case l.Committing:
		return v.reportWait(t, v.commitWait())
	case v.leader() == "":
		return Step{Wait: 50 * time.Millisecond}
	case v.mustTransfer(v.Self):
		return v.transferInRestart(t)
	case l.Restart.WarningLeft > 0:
		return v.awaitLoadBalancers(t)
	}
	return Step{Do: ActRestartAsk}
}

// transferInRestart returns the local member's next step in giving up leadership during its turn t of a rolling restart.
func (v *View) transferInRestart(t tracking.Turn) Step {
	if v.Local.TransferRetryIn > 0 && v.Local.TransferError == "" {
		return Step{Wait: v.Local.TransferRetryIn}
	}

	to := v.restartSuccessors()
	if len(to) > 0 && v.Local.TransferRetryIn == 0 {
		return Step{Do: ActTransferLeadership, To: to[v.Local.TransferAttempts%len(to)]}
	}
	return v.reportWait(t, &tracking.Waiting{Reason: reasons.HandOverRefused, Member: v.Self,
		Message: v.Self + " cannot transfer leadership: " + cmp.Or(v.Local.TransferError, "no other voter is fit to lead"),
		Do:      "check the other voters; it retries automatically"})
}

// mustTransfer reports whether member is the local one, and has to transfer leadership before it restarts.
func (v *View) mustTransfer(member string) bool {
	if member != v.Self || !v.Leads() || v.Local.TransferUnsupported {
		return false
	}
	return !v.HasNoSecondVoter() && (!v.Fleet || len(v.restartSuccessors()) > 0)
}

// restartSuccessors returns the members that can take over leadership in a rolling restart. Beside a reservation,
// others may restart too: one that is catching up is left out, and one with a turn in a rollback is the last resort
// until it has its permission.
func (v *View) restartSuccessors() []string {
	all := slices.DeleteFunc(v.viewForRestartGates(v.Self).successors(v.Self), func(id string) bool {
		return v.unableToRestart(id) || slices.Contains(v.Run.Fleet.CatchingUp, id)
	})

	withoutTurn := slices.DeleteFunc(slices.Clone(all), func(id string) bool { return v.Run.Turn(id) != nil })
	if len(withoutTurn) > 0 {
		return withoutTurn
	}
	return slices.DeleteFunc(all, func(id string) bool { return isRestarting(*v.Run.Turn(id)) })
}

// AskRestart returns the run with the drained local member's request for permission to restart. It returns nil if the
// member has lost its turn in the rolling restart id. limit is how long the member may take from the permission until
// it is done.
func (v *View) AskRestart(id, nonce string, limit time.Duration) *tracking.Run {
	r := v.Run.Restart
	if !r.InProgress() || r.ID != id || r.Turn == nil || r.Turn.Member != v.Self || r.Turn.State != tracking.Granted {
		return nil
	}
	s := v.moveRestart(tracking.Prepared, func(t *tracking.Turn) {
		t.Asked = nonce
		t.OldBoot = v.Boot
		t.Digest = v.Local.Digest
		t.Confirm = limit
		if r.Installed {
			t.Digest = v.Local.Restart.File.Digest
			t.From = v.Local.Version
		}
	})
	return &s.Run
}

// NoteRestartStop returns the run with w, the wait for the local member's Stop hook, in the turn that was permitted for
// the request nonce. It returns nil if there is no such turn, or it already has that wait.
func (v *View) NoteRestartStop(nonce string, w *tracking.Waiting) *tracking.Run {
	r := v.Run.Restart
	if !r.InProgress() || r.Turn == nil || r.Turn.Answer != nonce || r.Turn.Waiting != nil {
		return nil
	}
	s := v.editRestart(func(r *tracking.Restart) { r.Turn.Waiting, r.Waiting = w, w })
	return &s.Run
}

// afterRestart returns the step of the new process in a rolling restart. It announces itself in the turn t, and marks
// the turn as accepted once it has stayed ready. A wrong binary or repeated exits fail a restart, but not a drain: a
// patch may have installed a package, and a failure would free the reservation.
func (v *View) afterRestart(t tracking.Turn) Step {
	mayFail := !v.Run.Restart.Drain
	runsFleetTarget := v.Fleet && v.Local.Version == v.Run.Fleet.Target.Version

	switch l := v.Local.Restart; {
	case mayFail && t.Digest != v.Local.Digest && !runsFleetTarget:
		return v.endRestart(reasons.WrongDigest, v.Self+" started another binary, of version "+v.Local.Version,
			"find out who has replaced the file on "+v.Self+", and check the status")
	case t.NewBoot == "":
		return v.moveRestart(tracking.Rejoining, func(t *tracking.Turn) { t.NewBoot, t.Attempt = v.Boot, 1 })
	case mayFail && t.NewBoot != v.Boot && t.Attempt >= MaxAttempts:
		return v.endRestart(reasons.RestartFailed,
			fmt.Sprintf("%s exited %d times after its restart", v.Self, t.Attempt), fixSettings(v.Self))
	case t.NewBoot != v.Boot:
		return v.moveRestart(tracking.Rejoining, func(t *tracking.Turn) { t.NewBoot, t.Attempt = v.Boot, t.Attempt+1 })
	case t.State == tracking.Accepted:
		return Step{}
	case l.Confirmed && !l.Standby:
		return v.moveRestart(tracking.Accepted, func(*tracking.Turn) {})
	case 2*l.Replayed > t.Confirm && t.Confirm < v.Run.Restart.Rules.MemberTimeout:
		return v.editRestart(func(r *tracking.Restart) { r.Turn.Confirm = min(2*t.Confirm, r.Rules.MemberTimeout) })
	case v.GivesUpRestart() && !l.Standby: // otherwise the old process reports, once it has taken over
		return v.endRestart(reasons.Cancelled, l.Obstacle.Message, fixSettings(v.Self))
	}
	s := v.reportWait(t, v.Local.Restart.Obstacle)
	s.Wait = 250 * time.Millisecond
	return s
}

// GivesUpRestart reports whether to stop waiting for the new local process of a rolling restart: the restart is
// cancelled, and the process is still not ready after CancelGrace.
func (v *View) GivesUpRestart() bool {
	l := v.Local.Restart
	return v.Run.Restart.Wish == tracking.Cancel && l.Obstacle != nil && l.Elapsed >= CancelGrace
}

// reportWait returns the step that records the wait reason w, which may be nil, in the local member's turn t of a
// rolling restart. The leader copies it into the restart.
func (v *View) reportWait(t tracking.Turn, w *tracking.Waiting) Step {
	if sameWait(t.Waiting, w) {
		return Step{}
	}
	return v.editRestart(func(r *tracking.Restart) {
		r.Turn.Waiting = nil
		r.Turn.Budget = v.Local.Restart.BusyLimit
		if w != nil {
			dated := *w
			dated.Since, r.Turn.Waiting = v.Now, &dated
		}
	})
}
