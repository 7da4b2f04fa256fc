package departure

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/leaderlast/leaderlast/internal/cutoff"
)

const (
	busyInterval     = 5 * time.Second        // time between calls while the application is busy
	transferInterval = 250 * time.Millisecond // time between checks while a download or upload is in progress
)

// ErrStillBusy is wrapped by the error of Busy if the application's work will be cut.
var ErrStillBusy = errors.New("it is still busy after BusyTimeout")

// A Delay says why a departure has to wait: the application is busy, or a long request is in progress.
type Delay struct {
	Reason string    // one short printable line; "" if the departure goes on
	Until  time.Time // the end of BusyTimeout

	// Recheck returns the current reason of the same cause, or "". Call it once per Interval, from any goroutine.
	Recheck  func(context.Context) string
	Interval time.Duration
}

// Busy returns what delays the run or restart with the given ID: the application's Busy hook, or a long request. An
// error is only a warning. It means that the hook has failed, or that BusyTimeout has ended a delay.
func (d *Departure) Busy(ctx context.Context, id string) (Delay, error) {
	app := d.app
	delay, hookErr := app.hookDelay(ctx)
	byHook := delay.Reason != ""
	if !byHook {
		delay = app.transferDelay(id)
	}

	if delay.Reason != "" {
		d.startBusyTimeout(id)
	}

	// busyEnd is the end of BusyTimeout, and applies only to the run or restart that busyFor names.
	usedUp := d.busyFor == id && time.Until(d.busyEnd) <= 0
	app.canWait = !usedUp // tells the next drain whether a long request may still delay the departure

	switch {
	case delay.Reason == "":
		return Delay{}, hookErr
	case usedUp && byHook:
		// The hook has had its time, and is overruled.
		return Delay{}, fmt.Errorf("%w (%v): %s", ErrStillBusy, app.BusyTimeout, delay.Reason)
	case usedUp:
		// A long request has had its time, but is not cut off. The drain will fail unless the request ends.
		return Delay{}, fmt.Errorf("BusyTimeout (%v) has passed, and %s", app.BusyTimeout, delay.Reason)
	}
	delay.Until = d.busyEnd
	return delay, hookErr
}

// startBusyTimeout starts BusyTimeout for the run or restart id, unless it has already started. Each run or restart
// gets that time once, counted from its first delay.
func (d *Departure) startBusyTimeout(id string) {
	if d.busyFor != id {
		d.busyFor = id
		d.busyEnd = time.Now().Add(d.app.BusyTimeout)
	}
}

// hookDelay returns the delay that the Busy hook asks for. Its Reason is "" if there is none, or the hook has failed.
func (a *App) hookDelay(ctx context.Context) (Delay, error) {
	recheck := func(ctx context.Context) string {
		reason, _ := a.callBusy(ctx)
		return reason
	}
	reason, err := a.callBusy(ctx)
	return Delay{Reason: reason, Recheck: recheck, Interval: busyInterval}, err
}

// transferDelay returns the delay that long requests cause for the run or restart id. Its Reason is "" if there is none.
func (a *App) transferDelay(id string) Delay {
	recheck := func(context.Context) string { return a.transfers(id) }
	return Delay{Reason: a.transfers(id), Recheck: recheck, Interval: transferInterval}
}

// SkipBusy takes the place of Busy if nothing may delay the departure, for example because an operator has said so.
func (d *Departure) SkipBusy() { d.app.canWait = false }

// transfers describes the long requests that would keep a drain, and with it all new clients, waiting.
func (a *App) transfers(id string) string {
	drains := a.Drain != nil || a.Restart.Overlaps
	if !drains || a.Restart.Control == nil {
		return ""
	}
	return printableLine(a.Restart.Control.Transfers(id))
}

// callBusy calls the application's Busy hook, and returns its reason as one short printable line, or "" if the
// application is not busy. It returns "" and an error if the hook hangs or panics.
func (a *App) callBusy(ctx context.Context) (string, error) {
	if a.Busy == nil {
		return "", nil
	}

	var reason string
	err := a.busyCalls.Call(ctx, cutoff.Busy, func(ctx context.Context) error {
		reason = a.Busy(ctx)
		return nil
	})
	if errors.Is(err, cutoff.ErrAbandoned) {
		return "", fmt.Errorf("its Busy hook did not answer: %w", err)
	}
	if err != nil {
		return "", err
	}
	return printableLine(reason), nil
}

// printableLine replaces the unprintable characters of text, and shortens it for the status.
func printableLine(text string) string {
	words := strings.FieldsFunc(strings.ToValidUTF8(text, "\n"), func(c rune) bool { return !unicode.IsPrint(c) })
	return fmt.Sprintf("%.200s", strings.TrimSpace(strings.Join(words, " ")))
}
