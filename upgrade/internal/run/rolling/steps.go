package rolling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/barrier"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Do performs the step s of a restart, which was decided from v.
func (r *Restarter) Do(ctx context.Context, v *decide.View, s decide.Step) error {
	switch s.Do {
	case decide.ActRestartAsk:
		return r.ask(cutoff.Restart(ctx, r.id), v)
	case decide.ActRestart:
		return r.restart(cutoff.Restart(ctx, r.id), v)
	case decide.ActRestartUndrain:
		r.Undrain()
		r.returnToRotation()
		return nil
	}

	// All other steps write the record.
	next := s.Run.Restart
	r.addHoldersToFailure(ctx, v, next)
	if err := r.c.Record.Apply(ctx, v, s); err != nil {
		return err
	}
	r.announce(ctx, v, next)
	return nil
}

// addHoldersToFailure acts if the restart next has failed in starting a newly installed file. It adds to the result
// which members have that file.
func (r *Restarter) addHoldersToFailure(ctx context.Context, v *decide.View, next *tracking.Restart) {
	if !next.Installed || next.Status != tracking.Failed || next.Turn == nil {
		return
	}
	digest := next.Turn.Digest
	if digest == "" && next.Turn.Member == v.Self { // the turn names no file, but this member knows its own
		digest = r.file.Digest
	}
	next.Result += r.describeHolders(ctx, *v, digest, next.Turn.Member)
}

// announce notifies the application, the log or other members that the restart in v has changed to next.
func (r *Restarter) announce(ctx context.Context, v *decide.View, next *tracking.Restart) {
	previous := v.Run.Restart
	switch {
	case next.Status == tracking.Failed && next.Do != "":
		// The operator has something to do. A plain cancellation also counts as failed, but has no remedy (Do).
		go r.c.Notices.Deliver(ctx, api.Notice{
			ID:      events.NoticeID(next.ID),
			Type:    "restart.failed",
			Version: v.Local.Version,
			Reason:  next.Reason,
			Text:    "the " + situation.RestartName(next) + " has stopped: " + next.Result + ". Next: " + next.Do,
		})
	case becameOverdue(previous, next):
		go r.c.Notices.Deliver(ctx, api.Notice{
			ID:      events.NoticeID(next.ID, next.Waiting.Reason),
			Type:    "drain.overdue",
			Version: v.Local.Version,
			Reason:  next.Waiting.Reason,
			Text:    next.Waiting.Message + ". Next: " + next.Waiting.Do,
		})
	case !next.InProgress():
		r.c.Log.Info("restart.ended", "restart", next.ID, "text", next.Result)
	case next.Turn != nil && previous.Turn == nil && !v.Fleet:
		// A turn was granted. Nudge its member, whose replica may have stalled and would then notice no change. Fleet
		// members have no replica. Nudge needs self in the list, because it takes a list of one for a lone server.
		self, _ := v.MemberOf(v.Self)
		granted, _ := v.MemberOf(next.Turn.Member)
		r.c.Peers.Nudge(ctx, []cluster.Member{self, granted})
	}
}

// Undrain lets clients in again, and withdraws the request to restart.
func (r *Restarter) Undrain() { r.departure.Undo() }

// ask checks and drains this member, and requests the permission to restart. A failure that ends the restart is stored
// in r.failure.
func (r *Restarter) ask(ctx context.Context, v *decide.View) error {
	if v.Holder() != "" { // the reservation stands, whatever a check would find
		r.leaveRotation(ctx)
		return nil
	}

	r.check(ctx, v.Run.Restart)
	if r.failure != nil { // a check has failed
		return nil
	}

	// The check updates r.file. If the installed file is no longer the one in the view, the loop must decide again.
	if r.file != v.Local.Restart.File {
		return nil
	}

	r.wasReady = !r.c.Health.Failing(ctx)
	if v.Run.Restart.Drain {
		return r.askToBeStopped(ctx, v)
	}
	if !r.drain(ctx, departure.Restart) {
		return nil
	}

	confirmLimit := r.c.Turn.ConfirmTimeout()
	if r.c.App.StopsFirst() || r.c.App.DefersFirst() {
		confirmLimit += r.c.App.StopTimeout
	}

	leaseTime := v.Run.Restart.Rules.RestartLease
	r.departure.Hold(departure.NewLease(leaseTime))
	ctx, cancel := wait.Within(ctx, leaseTime) // clients are waiting
	defer cancel()
	return r.requestPermission(ctx, v, confirmLimit)
}

// requestPermission writes this member's request to stop to the record. See decide.View.AskRestart for limit.
func (r *Restarter) requestPermission(ctx context.Context, v *decide.View, limit time.Duration) error {
	return r.write(ctx, func(fresh *decide.View) *runstate.Run {
		fresh.Local = v.Local
		return fresh.AskRestart(r.id, r.departure.Lease().Nonce, limit, r.servedRoutes(v.Run.Restart))
	})
}

// drain lets open requests finish, and reports whether it has succeeded. If not, either a slow request must finish
// first, which askBusy reports, or r.failure is set. The end of the rolling restart interrupts it.
func (r *Restarter) drain(ctx context.Context, kind departure.Kind) (ok bool) {
	r.c.Life.Expect(r.c.App.DrainTimeout + r.c.App.GraceTime + r.c.Rules.RestartLease)

	untilEnded, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		if r.c.Record.Until(untilEnded, ended) == nil {
			cancel()
		}
	}()
	cut, err := r.departure.Drain(untilEnded, kind)
	r.noteCut(ctx, decide.Cut{Text: cut})

	if err != nil && untilEnded.Err() == nil && !errors.Is(err, socketcontrol.ErrWaitFirst) {
		r.failure = r.waiting(reasons.DrainFailed, "keeps running, because it "+err.Error(),
			"let the long requests finish, or disconnect their clients; then run the command again")
	}
	return err == nil
}

// stop stops the application, and reports a slow Stop hook and the work that it cuts, unless it has closed the record.
func (r *Restarter) stop(ctx context.Context) {
	r.c.Life.Expect(r.c.App.StopTimeout)
	nonce := r.departure.Lease().Nonce
	cut, _ := r.departure.Stop(ctx, departure.Restart, func(ctx context.Context, w *tracking.Waiting) {
		_ = r.write(ctx, func(v *decide.View) *runstate.Run { return v.NoteRestartStop(nonce, w) })
	})
	r.noteCutJobs(ctx, cut)
}

// ended reports whether no rolling restart is in progress.
func ended(run runstate.Run) bool { return !run.Restart.InProgress() }

// restart restarts this member after the coordinator has permitted it, unless a check fails or the permission has
// expired. If the restart fails and this process can keep serving, it sets r.failure.
func (r *Restarter) restart(ctx context.Context, v *decide.View) error {
	current := v.Run.Restart

	// With Installed, the restart starts whichever binary is at the server's path. In a hand-over (Overlaps), that
	// binary may make the data unreadable for this process, which must not resume then.
	if current.Installed && r.c.App.Restart.Overlaps {
		ctx = r.guardData(ctx, v)
	}

	if !r.mayStillRestart(ctx, current) {
		r.Undrain()
		return nil
	}

	r.c.Log.Info("restart.member", "restart", current.ID, "member", v.Self, "method", r.c.App.Restart.Name)
	if current.Installed {
		// Tell the new process which binary it replaces, through the environment. Take unsets the variable again.
		barrier.Barrier{Dir: r.c.Started.Barrier().Dir, From: archive.Digest(v.Local.Digest)}.Pass()
		defer barrier.Take()
	}

	began := time.Now()
	standby, endStandby := r.standbyContext(ctx, current)
	defer endStandby()

	// If this member was ready until now, a failure after this restart must not count against a release that is baking.
	undoExcuse := r.excuseNextStartIfReady()
	stop := func() { r.stop(ctx) }
	noteCut := func(text string) { r.noteCutJobs(ctx, text) }
	err := r.c.Turn.Relaunch(ctx, standby, stop, noteCut)
	if err == nil || errors.As(err, new(*turn.FatalError)) {
		return err // this process is shutting down, or cannot serve any more
	}

	// This process keeps serving.
	undoExcuse()
	r.Undrain()
	r.c.Log.Error("the restart failed", "error", err)
	r.failure = r.describeFailure(ctx, v, err, time.Since(began))

	// The new process may have written the record before it failed. A conflict makes the control loop reread it.
	return fmt.Errorf("upgrade: the new process may have written the record: %w", tracking.ErrConflict)
}

// excuseNextStartIfReady keeps failures after the next start from counting against a release in its bake time. It does
// nothing if the member was already failing before its drain.
func (r *Restarter) excuseNextStartIfReady() (undo func()) {
	if !r.wasReady {
		return func() {}
	}
	return r.c.Started.ExcuseNextStart()
}

// mayStillRestart repeats the checks just before the restart current, and reports whether they pass and the permission
// is still valid. A failed check sets r.failure.
func (r *Restarter) mayStillRestart(ctx context.Context, current *tracking.Restart) bool {
	r.check(ctx, current)
	if r.failure == nil && current.Installed {
		r.fail(ctx, current, r.checkUnchanged(ctx, current.Turn.Digest))
	}
	if r.failure != nil {
		return false
	}

	// The restart aborts any work that has outlasted BusyTimeout. That write may be slow, so the lease comes last.
	r.noteCutJobs(ctx, r.overruled)
	return !r.departure.Lease().Expired()
}

// standbyContext returns the context for the restart method in the restart current. In a hand-over, it is canceled if
// the successor has not taken over in time, which stops the successor. The caller must call end.
func (r *Restarter) standbyContext(ctx context.Context, current *tracking.Restart) (_ context.Context, end func()) {
	standby, giveUp := context.WithCancel(ctx)
	if r.c.App.Restart.ConfirmTimeout <= 0 { // this process does not stand by
		return standby, giveUp
	}

	patience := current.Turn.Confirm + current.Rules.RestartLease/2
	timer := time.AfterFunc(patience, func() {
		select {
		case <-r.c.Retired: // the successor has taken over
		default:
			giveUp()
		}
	})
	return standby, func() {
		timer.Stop()
		giveUp()
	}
}

// describeFailure returns the status entry for this member's restart in v, which has failed with err after elapsed. It
// includes the last report of the new process.
func (r *Restarter) describeFailure(ctx context.Context, v *decide.View, err error,
	elapsed time.Duration) *tracking.Waiting {
	ownTurn := v.Run.Restart.Turn
	cause := ": " + err.Error()
	if r.c.App.Restart.Overlaps && elapsed >= ownTurn.Confirm {
		cause = fmt.Sprintf(": the new process did not stay ready within %v", ownTurn.Confirm)
	}

	lastReport, cancelled := r.lastReportOfSuccessor(ctx, ownTurn)
	if cancelled { // the new process exited because of the cancellation, not a fault
		cause = ""
	}

	failure := r.waiting(reasons.RestartFailed, "keeps its old process and settings"+cause,
		"look at the log of "+v.Self+", and fix the cause before anything else restarts it; then run restart again")
	failure.Message += lastReport
	return failure
}

// lastReportOfSuccessor rereads the record, and returns a clause that quotes the last report of the process started in
// ownTurn, and whether the restart was cancelled. Both results are zero if there is no such report.
func (r *Restarter) lastReportOfSuccessor(ctx context.Context, ownTurn *tracking.Turn) (clause string, cancelled bool) {
	run, err := r.c.Record.Run(ctx)
	if err != nil || !run.Restart.InProgress() {
		return "", false
	}

	report := cmp.Or(run.Restart.Turn, ownTurn).Waiting
	if report == nil {
		return "", false
	}
	return "; last report: " + report.Message, run.Restart.Wish == tracking.Cancel
}

// withdraw drains this process and shuts it down, so that its predecessor takes over again.
func (r *Restarter) withdraw(ctx context.Context) {
	self, err := os.FindProcess(os.Getpid())
	if err != nil || r.withdrawn.Err() != nil {
		return
	}
	r.markWithdrawn()
	cut := r.c.App.DrainForExit(ctx, decide.CancelGrace) // a rollback may be waiting
	r.noteCut(ctx, decide.Cut{Text: cut})
	r.c.Log.Warn("this process has not stayed ready; exiting, so that the old one takes over")
	_ = self.Signal(syscall.SIGTERM) // on error, the predecessor stops this process
}

// noteCut logs the requests or jobs that the restart has aborted, and adds them to the record, unless cut has no text.
// A write error is ignored, because the application's Stop hook may have closed the record.
func (r *Restarter) noteCut(ctx context.Context, cut decide.Cut) {
	if cut.Text != "" {
		r.c.Log.Warn(decide.LineCut, "restart", r.id, "member", r.c.Self, "text", cut.Text)
		_ = r.c.Record.NoteRestartCut(ctx, r.id, cut)
	}
}

// noteCutJobs is noteCut for the application's own work.
func (r *Restarter) noteCutJobs(ctx context.Context, text string) {
	r.noteCut(ctx, decide.Cut{Text: text, Jobs: true})
}
