// Package departure stops the application before its process is replaced. It is the engine's only caller of the hooks
// Busy, Drain and Stop, and describes the work that they cut. It knows neither the record nor the journal.
package departure

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A Kind is a reason to stop the application.
type Kind int

const (
	Upgrade       Kind = iota
	Restart            // a rolling restart
	Reboot             // an operator's drain, after which someone else stops the process
	Rollback           // a turn in a rollback; also an upgrade's turn on a stalled member
	LocalRollback      // an automatic rollback without a turn; also the last resort after a failed hand-over
)

// A policy holds the intended differences between the kinds. Besides these, neither kind of rollback asks Busy.
type policy struct {
	handsOver       bool // a hand-over is used if configured, which drains the old process afterwards
	getsGrace       bool // GraceTime takes the place of a missing Drain hook
	keepsAccepting  bool // no process inherits the listeners, so the clients in their queues would be lost
	forcesDrain     bool // a Drain that fails or hangs cuts requests, and does not prevent the restart
	abandonsStop    bool // a Stop that ignores its context is left behind; an upgrade waits, since it copies the data
	leaseCoversStop bool // a binary is installed after Stop, and only if the lease still holds
}

func (k Kind) policy() policy {
	return [...]policy{
		Upgrade:       {handsOver: true, getsGrace: true, leaseCoversStop: true},
		Restart:       {handsOver: true, getsGrace: true, abandonsStop: true},
		Reboot:        {keepsAccepting: true},
		Rollback:      {handsOver: true, getsGrace: true, forcesDrain: true, abandonsStop: true, leaseCoversStop: true},
		LocalRollback: {forcesDrain: true, abandonsStop: true},
	}[k]
}

const (
	installMargin = 3 * time.Second // part of the lease that is reserved for the steps after Stop
	quickStop     = 2 * time.Second // a Stop that returns within this time is not announced

	drainAfterHang = 3 * time.Second // limits the Drain hook after a verdict that requests hang
)

// An App holds the application's hooks, which may be nil, and their limits. See upgrade.Config.
type App struct {
	Member  string
	Restart restart.Method
	Busy    func(context.Context) string
	Drain   func(context.Context) (undo func(), err error)
	Stop    func(context.Context) error
	Log     interface{ Warn(msg string, args ...any) }

	Deferred    func(context.Context) error // runs the deferred calls of main; nil if a restart does not
	ranDeferred atomic.Bool

	BusyTimeout, DrainTimeout, StopTimeout, GraceTime time.Duration

	busyCalls, drainCalls, stopCalls cutoff.Hook

	cutTaken bool // only the control loop uses it
}

// StopsFirst reports whether a Stop hook has to be called before the restart method.
func (a *App) StopsFirst() bool { return a.Stop != nil && !a.Restart.Overlaps }

// TakeCut describes the connections and child processes that were cut off by the restart that started this process. It
// returns "" if there were none, and on every later call. Only the control loop calls it.
func (a *App) TakeCut() string {
	if a.cutTaken {
		return ""
	}
	a.cutTaken = true

	var parts []string
	if a.Restart.Last != nil {
		if c := a.Restart.Last(); c.Cut+c.Hijacked > 0 {
			parts = append(parts, situation.CountedCut(c.Cut+c.Hijacked, c.Cut))
		}
	}
	if a.Restart.Control != nil {
		if children := a.Restart.Control.CutChildren(); children != "" {
			parts = append(parts, printableLine(children))
		}
	}
	return strings.Join(parts, "; ")
}

// A Departure tracks the steps toward one restart. Lease is safe for concurrent use, unlike the other methods.
type Departure struct {
	app  *App
	undo func() // nil unless clients are drained

	postponed postponement
	delay     atomic.Pointer[Delay] // nil unless the application delays the departure now

	mu    sync.Mutex
	lease Lease
}

// New returns a Departure of an application that is serving.
func New(app *App) *Departure {
	return &Departure{app: app, postponed: postponement{began: time.Now()}}
}

// Drain lets open requests finish, and keeps new clients waiting until Undo. For a hand-over or a reboot, it only makes
// sure that no slow request is in the way. cut describes the requests that were aborted or that the restart will abort,
// even after an error.
//
// After an error, clients are not drained, and the turn has failed. The text of the error continues a sentence that
// begins with the member's name. The exception is socketcontrol.ErrWaitFirst: a request has turned out to be slow, so
// call AskBusy, and then Drain.
func (d *Departure) Drain(ctx context.Context, k Kind) (cut string, err error) {
	app := d.app
	policy := k.policy()

	// Without a Drain hook, a fixed wait lets the last responses go out.
	if policy.getsGrace && app.Drain == nil && !app.Restart.Overlaps {
		if err := wait.For(ctx, app.GraceTime); err != nil {
			return "", err
		}
	}

	if policy.forcesDrain {
		d.undo = func() {}
		if app.Drain != nil && !app.drainsLater(policy) {
			d.undo, cut = app.forceDrain(ctx, app.DrainTimeout)
		}
		return cut, nil
	}

	patience := d.postponed.patience()
	patience.Report = new(socketcontrol.DrainReport)
	d.undo, err = app.drain(socketcontrol.WithPatience(ctx, patience), policy)

	aborted, gaveUp := patience.Report.Result()
	switch {
	case err != nil && gaveUp:
		err = socketcontrol.ErrWaitFirst
	case err != nil:
		d.resetPostponement(d.postponed.id) // if the operator tries again, the requests of that time are awaited
	}
	return describeAborted(aborted), err
}

// drain checks the slow requests while the server still accepts. It then calls the Drain hook and waits for it, unless
// the drain is left to a hand-over or a shutdown.
func (a *App) drain(ctx context.Context, policy policy) (undo func(), err error) {
	if a.seesRequests() {
		if err := a.Restart.Control.CheckRequests(ctx, policy.keepsAccepting); err != nil {
			return nil, drainError(err, 0)
		}
	}
	if a.Drain == nil || a.drainsLater(policy) {
		return func() {}, nil
	}

	late := fmt.Errorf("requests did not finish within %v", a.DrainTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, a.DrainTimeout, late)
	defer cancel()

	began := time.Now()
	var resume func()
	err = a.drainCalls.CallWithin(ctx, cutoff.Drain, a.DrainTimeout, func(ctx context.Context) (err error) {
		resume, err = a.Drain(ctx)
		return err
	})
	if err != nil {
		return nil, drainError(err, time.Since(began))
	}
	return func() { a.undoDrain(cutoff.UndoDrain, resume) }, nil
}

// drainsLater reports whether clients are left to a hand-over or a shutdown, rather than to the Drain hook.
func (a *App) drainsLater(policy policy) bool {
	return policy.keepsAccepting || (a.Restart.Overlaps && policy.handsOver)
}

// seesRequests reports whether the restart waits for requests in flight, and the library can list them.
func (a *App) seesRequests() bool {
	drains := a.Drain != nil || a.Restart.Overlaps
	return drains && a.Restart.Control != nil
}

// drainError describes a drain that has failed with cause, after it had kept new clients waiting for stall.
func drainError(cause error, stall time.Duration) error {
	if stall = stall.Round(time.Second); stall > 0 {
		return fmt.Errorf("held up new clients for %v, and could not drain its clients: %w", stall, cause)
	}
	return fmt.Errorf("could not drain its clients: %w", cause)
}

// describeAborted returns a note on the aborted requests with the given routes, or "" if there are none.
func describeAborted(routes []string) string {
	if len(routes) == 0 {
		return ""
	}
	distinct := slices.Compact(slices.Sorted(slices.Values(routes)))
	return printableLine(situation.AnnouncedCut(len(routes)) + ": " + strings.Join(distinct, ", "))
}

// undoDrain calls resume, the function that the Drain hook has returned, unless that is nil.
func (a *App) undoDrain(use cutoff.Use, resume func()) {
	if resume == nil {
		return
	}

	// Each drain has its own function, which is called only once.
	err := new(cutoff.Hook).Call(context.Background(), use, func(context.Context) error {
		resume()
		return nil
	})
	if err != nil {
		a.Log.Warn("cannot undo the drain; restart the server if it accepts no clients", "error", err)
	}
}

// DrainForExit drains a process that is about to exit, as in a local rollback, but within limit instead of
// DrainTimeout. It describes the requests that the exit will abort.
func (a *App) DrainForExit(ctx context.Context, limit time.Duration) (cut string) {
	if a.Drain == nil {
		return ""
	}

	_, cut = a.forceDrain(ctx, limit)
	return cut
}

// forceDrain calls the Drain hook, and abandons it if it hangs. cut describes the requests that the restart will cut
// off, if any. undo resumes serving, even if the hook succeeds only after it was abandoned.
func (a *App) forceDrain(ctx context.Context, limit time.Duration) (undo func(), cut string) {
	ctx = cutoff.Rollback(ctx)
	if cutoff.AfterHang(ctx) {
		limit = min(limit, drainAfterHang)
	}

	// The hook may return after it was abandoned, so it passes its resume function through a channel. The channel is
	// closed once no such function can arrive any more.
	resumes := make(chan func(), 1)
	noMoreResumes := sync.OnceFunc(func() { close(resumes) })
	err := a.drainCalls.CallWithin(ctx, cutoff.ForcedDrain, limit, func(ctx context.Context) error {
		defer noMoreResumes()
		resume, err := a.Drain(ctx)
		if err == nil {
			resumes <- resume
		}
		return err
	})
	if errors.Is(err, cutoff.ErrEarlierCall) { // the hook was not called; the call that still runs has its own undo
		noMoreResumes()
	}

	cut = describeCutRequests(ctx, err)

	awaitAndResume := func() {
		if resume := <-resumes; resume != nil { // nil if the hook has failed or was not called
			resume()
		}
	}
	return func() { a.undoDrain(cutoff.UndoForcedDrain, awaitAndResume) }, cut
}

// describeCutRequests describes the requests that the restart cuts off after a forced drain, or returns "" if there are
// none. ctx is the context of that drain, and drainErr is its result.
func describeCutRequests(ctx context.Context, drainErr error) string {
	if n := int(cutoff.Unfinished(ctx).Load()); n > 0 {
		return situation.AnnouncedCut(n)
	}
	if drainErr != nil {
		return "the restart cuts any requests in flight, because Drain failed: " + drainErr.Error()
	}
	return ""
}

// Drained reports whether Drain has succeeded, and was not undone.
func (d *Departure) Drained() bool { return d.undo != nil }

// Undo lets clients in again, and gives up the lease.
func (d *Departure) Undo() {
	if d.undo != nil {
		d.undo()
	}
	d.undo = nil
	d.Hold(Lease{})
}

// Stop calls the Stop hook, if there is one, and returns its error and a description of any work that was cut. The
// restart continues in either case. While a slow hook runs, announce is called periodically, unless it is nil.
func (d *Departure) Stop(ctx context.Context, k Kind, announce Announce) (cut string, err error) {
	app := d.app
	if app.Stop == nil {
		return "", nil
	}

	began := time.Now()
	policy := k.policy()
	lease := d.Lease()
	callKind := cutoff.Stop
	if policy.abandonsStop {
		callKind = cutoff.ForcedStop
	}

	// Choose how long to wait for the hook.
	waitLimit := app.StopTimeout
	if policy.leaseCoversStop && policy.abandonsStop {
		// This is a rollback, which must install its binary before the lease ends. It gives up on the hook in time for
		// that, but does not shorten the wait to less than a quarter of the lease.
		leaseLeft := lease.length - lease.Age() - installMargin
		waitLimit = min(waitLimit, max(leaseLeft, lease.length/4))
	}

	// The context ends after StopTimeout, even if waitLimit is shorter.
	ctx, cancel := context.WithTimeoutCause(ctx, app.StopTimeout, fmt.Errorf("not done within %v", app.StopTimeout))
	defer cancel()
	if announce != nil {
		go announceUntilDone(ctx, announce, app.stopWait(began, policy, lease))
	}

	err = app.stopCalls.CallWithin(ctx, callKind, waitLimit, app.stop)
	if err != nil {
		app.Log.Warn("cannot stop the application before the restart", "error", err)
	}
	return app.describeStopCut(time.Since(began), waitLimit, err), err
}

// An Announce shows in the status that this member waits for its Stop hook.
type Announce = func(context.Context, *tracking.Waiting)

// announceUntilDone announces w once the stop has proved slow, and then periodically until ctx is done.
func announceUntilDone(ctx context.Context, announce Announce, w *tracking.Waiting) {
	pause := quickStop
	for wait.For(ctx, pause) == nil {
		announce(ctx, w)
		pause = decide.StopRenewal
	}
}

// stopWait returns the status entry for a Stop hook that was called at began.
func (a *App) stopWait(began time.Time, policy policy, lease Lease) *tracking.Waiting {
	until := began.Add(a.StopTimeout)
	owner := "StopTimeout"

	leaseEnd := lease.Sent.Add(lease.length)
	if policy.leaseCoversStop && leaseEnd.Before(until.Add(-time.Second)) {
		until = leaseEnd
		owner = "RestartLease, which ends before StopTimeout"
	}

	return &tracking.Waiting{
		Reason:  reasons.Stopping,
		Member:  a.Member,
		Message: a.Member + " waits for its stop",
		Since:   began.UTC(),
		Until:   until.UTC(),
		Owner:   owner,
		Do:      "nothing",
	}
}

// describeStopCut describes the work that was cut by a Stop hook with the given duration, limit and error. It returns
// "" if there was none.
func (a *App) describeStopCut(took, limit time.Duration, err error) string {
	late := took >= limit
	switch {
	case late && limit < a.StopTimeout:
		return fmt.Sprintf("the stop was cut off after %v: RestartLease limits it", limit.Round(time.Second))
	case late:
		return fmt.Sprintf("the stop did not finish within StopTimeout (%v); unfinished work was cut", limit)
	case err != nil:
		return fmt.Sprintf("the stop failed, so work may have been cut: %.300s", err.Error())
	}
	return ""
}

// stop calls the Stop hook. It first preserves the sockets for the next process, because Stop may close them.
func (a *App) stop(ctx context.Context) error {
	if a.Restart.KeepSockets != nil {
		a.Restart.KeepSockets()
	}
	return a.Stop(ctx)
}
