// Package departure stops the application before its process is replaced. It is the engine's only caller of the hooks
// Busy, Drain and Stop, and describes the work that they cut. It knows neither the record nor the journal.
package departure

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A Kind is a reason to stop the application.
type Kind int

const (
	Upgrade       Kind = iota
	Restart            // a rolling restart
	Rollback           // a turn in a rollback; also an upgrade's turn on a stalled member
	LocalRollback      // an automatic rollback without a turn; also the last resort after a failed hand-over
)

// A policy holds the intended differences between the kinds. Besides these, neither kind of rollback asks Busy.
type policy struct {
	handsOver       bool // a hand-over is used if configured, which drains the old process afterwards
	forcesDrain     bool // a Drain that fails or hangs cuts requests, and does not prevent the restart
	abandonsStop    bool // a Stop that ignores its context is left behind; an upgrade waits, since it copies the data
	leaseCoversStop bool // a binary is installed after Stop, and only if the lease still holds
}

func (k Kind) policy() policy {
	return [...]policy{
		Upgrade:       {handsOver: true, leaseCoversStop: true},
		Restart:       {handsOver: true, abandonsStop: true},
		Rollback:      {handsOver: true, forcesDrain: true, abandonsStop: true, leaseCoversStop: true},
		LocalRollback: {forcesDrain: true, abandonsStop: true},
	}[k]
}

const (
	undoTimeout   = 5 * time.Second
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

	BusyTimeout, DrainTimeout, StopTimeout, GraceTime time.Duration

	// Only the control loop uses these fields.
	cutTaken bool
	canWait  bool // Busy was called since the last drain, and would delay the departure for a long request
}

// Grace returns the fixed wait that replaces the drain of an application without a Drain hook, and otherwise 0.
func (a *App) Grace() time.Duration {
	if a.Drain != nil || a.Restart.Overlaps {
		return 0
	}
	return a.GraceTime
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
			parts = append(parts, fmt.Sprintf("the restart closed %s: %d with an HTTP request in flight",
				humanize.Count(c.Cut+c.Hijacked, "connection", "connections"), c.Cut))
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

	busyFor string    // the last run or restart that the application has delayed
	busyEnd time.Time // the limit of that delay

	mu    sync.Mutex
	lease Lease
}

// New returns a Departure of an application that is serving.
func New(app *App) *Departure { return &Departure{app: app} }

// Drain lets open requests finish, and keeps new clients waiting until Undo. cut describes the requests that the
// restart will abort. After an error, clients are not drained. If it wraps socketcontrol.ErrWaitFirst, call Busy and
// try again: a long request has begun since its last call.
func (d *Departure) Drain(ctx context.Context, k Kind) (cut string, err error) {
	var undo func()
	switch a, p := d.app, k.policy(); {
	case a.Drain == nil, a.Restart.Overlaps && p.handsOver:
	case p.forcesDrain:
		undo, cut = a.forceDrain(ctx)
	default:
		late := fmt.Errorf("requests did not finish within %v", a.DrainTimeout)
		ctx, cancel := context.WithTimeoutCause(ctx, a.DrainTimeout, late)
		defer cancel()
		if undo, err = a.Drain(socketcontrol.WithPatience(ctx, a.takePatience())); err != nil {
			return "", err
		}
	}
	if undo == nil {
		undo = func() {}
	}
	d.undo = undo
	return cut, nil
}

// takePatience returns whether the departure could still wait for a long request that the next drain finds.
func (a *App) takePatience() socketcontrol.Patience {
	if !a.canWait {
		return socketcontrol.CannotWait
	}
	a.canWait = false
	return socketcontrol.CanWait
}

// forceDrain calls the Drain hook, and abandons it if it hangs. undo also undoes a call that succeeds after that.
func (a *App) forceDrain(ctx context.Context) (undo func(), cut string) {
	ctx, undos := cutoff.Rollback(ctx), make(chan func(), 1)
	limit := a.DrainTimeout
	if cutoff.AfterHang(ctx) {
		limit = min(limit, drainAfterHang)
	}
	err := cutoff.Call(ctx, limit, func(ctx context.Context) error {
		defer close(undos)
		undo, err := a.Drain(ctx)
		if err == nil {
			undos <- undo
		}
		return err
	})
	if n := int(cutoff.Unfinished(ctx).Load()); n > 0 {
		cut = "the restart cuts " + humanize.Count(n, "request", "requests") + " that outlasted the drain"
	} else if err != nil {
		cut = "the restart cuts any requests in flight, because Drain failed: " + err.Error()
	}
	return func() {
		if err := cutoff.Call(context.Background(), undoTimeout, func(context.Context) error {
			if undo := <-undos; undo != nil {
				undo()
			}
			return nil
		}); err != nil {
			a.Log.Warn("cannot undo the drain; restart the server if it accepts no clients", "error", err)
		}
	}, cut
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
func (d *Departure) Stop(ctx context.Context, k Kind, announce func(context.Context, *tracking.Waiting)) (cut string, err error) {
	a := d.app
	p := k.policy()
	began := time.Now()
	if a.Stop == nil {
		return "", nil
	}
	limit := a.StopTimeout
	l := d.Lease()
	if p.leaseCoversStop && p.abandonsStop {
		limit = min(limit, max(l.length-l.Age()-installMargin, l.length/4))
	}
	until := began.Add(a.StopTimeout)
	owner := "StopTimeout"
	if end := l.Sent.Add(l.length); p.leaseCoversStop && end.Before(until.Add(-time.Second)) {
		until = end
		owner = "RestartLease, which ends before StopTimeout"
	}
	ctx, cancel := context.WithTimeoutCause(ctx, a.StopTimeout, fmt.Errorf("not done within %v", a.StopTimeout))
	defer cancel()
	go func() {
		w := &tracking.Waiting{Reason: reasons.Stopping, Member: a.Member, Message: a.Member + " waits for its stop",
			Since: began.UTC(), Until: until.UTC(), Owner: owner, Do: "nothing"}
		for pause := quickStop; announce != nil && wait.For(ctx, pause) == nil; pause = decide.StopRenewal {
			announce(ctx, w)
		}
	}()
	if p.abandonsStop {
		err = cutoff.Call(ctx, limit, a.stop)
	} else {
		err = a.stop(ctx)
	}
	if err != nil {
		a.Log.Warn("cannot stop the application before the restart", "error", err)
	}
	switch late := time.Since(began) >= limit; {
	case late && limit < a.StopTimeout:
		cut = fmt.Sprintf("the stop was cut off after %v: RestartLease limits it", limit.Round(time.Second))
	case late:
		cut = fmt.Sprintf("the stop did not finish within StopTimeout (%v); unfinished work was cut", limit)
	case err != nil:
		cut = fmt.Sprintf("the stop failed, so work may have been cut: %.300s", err.Error())
	}
	return cut, err
}

// stop calls the Stop hook. It first preserves the sockets for the next process, because Stop may close them.
func (a *App) stop(ctx context.Context) error {
	if a.Restart.KeepSockets != nil {
		a.Restart.KeepSockets()
	}
	return a.Stop(ctx)
}
