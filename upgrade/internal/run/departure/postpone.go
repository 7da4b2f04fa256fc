package departure

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/internal/wait"
)

const (
	busyInterval    = 5 * time.Second        // time between calls while the application is busy
	requestInterval = 250 * time.Millisecond // time between checks while a slow request is awaited
	reasonInterval  = time.Minute            // time between changes of a reason, each of which is written to the record
)

// ErrStillBusy is wrapped by the error of AskBusy if the application's work will be cut.
var ErrStillBusy = errors.New("it is still busy after BusyTimeout")

// A Delay says why a departure has to wait: the application is busy, or a slow request is in progress.
type Delay struct {
	Reason string    // one short printable line; "" if the departure goes on
	Until  time.Time // when the delay ends at the latest
}

// A postponement is the time for which the application may delay one run or restart.
type postponement struct {
	id         string    // of the run or restart; "" if nothing may delay the departure
	began      time.Time // identifies the postponement
	end        time.Time // the end of BusyTimeout, which counts from the first delay; zero before that
	cutsSilent bool      // silent requests are cut without a wait
}

// usedUp reports whether BusyTimeout has passed.
func (p postponement) usedUp() bool { return !p.end.IsZero() && time.Until(p.end) <= 0 }

// patience returns how slow requests are treated now.
func (p postponement) patience() socketcontrol.Patience {
	return socketcontrol.Patience{Began: p.began, Waits: p.id != "" && !p.usedUp(), CutsSilent: p.cutsSilent}
}

// ObserveBusy returns the delay that AskBusy has found, for as long as it lasts. Call it in each pass of the loop. id
// names the run or restart that the application may delay, and is "" if there is none. Each gets BusyTimeout once. With
// cutsSilent, silent requests are not awaited, and the drain aborts them.
func (d *Departure) ObserveBusy(id string, cutsSilent bool) Delay {
	if id != d.postponed.id {
		d.resetPostponement(id)
	}
	if cutsSilent != d.postponed.cutsSilent { // the delay may be obsolete
		d.postponed.cutsSilent = cutsSilent
		d.delay.Store(nil)
	}

	if delay := d.delay.Load(); delay != nil {
		return *delay
	}
	return Delay{}
}

// resetPostponement forgets all delays so far, and lets the application delay the run or restart id.
func (d *Departure) resetPostponement(id string) {
	d.postponed = postponement{id: id, began: time.Now()}
	d.delay.Store(nil)
}

// AskBusy returns what delays the departure: the application's Busy hook, or a slow request. It then polls the cause
// in the background until ctx is done, and calls changed whenever the result of ObserveBusy changes.
//
// An error is only a warning. It means that the hook has failed, or that BusyTimeout has overruled it.
func (d *Departure) AskBusy(ctx context.Context, changed func()) (Delay, error) {
	app := d.app
	if d.postponed.id == "" {
		return Delay{}, nil
	}
	if delay := d.delay.Load(); delay != nil {
		return *delay, nil
	}

	// Ask the hook first. Slow requests matter only once it lets the departure go on.
	reason, hookErr := app.callBusy(ctx)
	if reason != "" && d.postponed.usedUp() {
		return Delay{}, fmt.Errorf("%w (%v): %s", ErrStillBusy, app.BusyTimeout, reason)
	}
	delay := Delay{Reason: reason}
	cause := app.hookCause()
	if reason == "" {
		cause = app.requestCause(d.postponed.patience())
		delay = cause.ask(ctx)
	}
	if delay.Reason == "" {
		return Delay{}, hookErr
	}

	if d.postponed.end.IsZero() {
		d.postponed.end = time.Now().Add(app.BusyTimeout)
	}
	if delay.Until.IsZero() || delay.Until.After(d.postponed.end) {
		delay.Until = d.postponed.end
	}
	d.delay.Store(&delay)
	go d.poll(ctx, &delay, cause, changed)
	return delay, hookErr
}

// A cause is a source of delays.
type cause struct {
	ask      func(context.Context) Delay // Until is zero unless the cause has a limit of its own
	interval time.Duration
}

// hookCause returns the Busy hook as a cause. A hook that fails delays nothing.
func (a *App) hookCause() cause {
	ask := func(ctx context.Context) Delay {
		reason, _ := a.callBusy(ctx)
		return Delay{Reason: reason}
	}
	return cause{ask, busyInterval}
}

// requestCause returns the slow requests as a cause, for a departure with the patience p.
func (a *App) requestCause(p socketcontrol.Patience) cause {
	ask := func(context.Context) Delay {
		if !a.seesRequests() {
			return Delay{}
		}
		awaited, until := a.Restart.Control.SlowRequests(p)
		return Delay{Reason: printableLine(awaited), Until: until}
	}
	return cause{ask, requestInterval}
}

// poll keeps d.delay up to date, which the caller has set to current. It clears d.delay when the cause has ended, or the
// time is up.
func (d *Departure) poll(ctx context.Context, current *Delay, cause cause, changed func()) {
	defer changed()
	defer func() { d.delay.CompareAndSwap(current, nil) }()

	updatedAt := time.Now()
	for {
		pause := min(cause.interval, time.Until(current.Until))
		if wait.For(ctx, pause) != nil || d.delay.Load() != current { // the loop may have reset the delay
			return
		}

		reason := cause.ask(ctx).Reason
		if reason == "" || time.Until(current.Until) <= 0 {
			return
		}
		if reason == current.Reason || time.Since(updatedAt) < reasonInterval {
			continue
		}

		next := &Delay{Reason: reason, Until: current.Until}
		if !d.delay.CompareAndSwap(current, next) {
			return
		}
		current = next
		updatedAt = time.Now()
		changed()
	}
}
