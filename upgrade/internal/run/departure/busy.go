package departure

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
)

const (
	busyCallTimeout = 2 * time.Second // limit for one call of the Busy hook, which can block the loop
	BusyInterval    = 5 * time.Second // time between calls while the application is busy
)

// ErrStillBusy is wrapped by the error of Busy if the application's work will be cut.
var ErrStillBusy = errors.New("it is still busy after BusyTimeout")

// Busy returns why the application delays the run or restart with the given ID, and until when it may. The reason is ""
// if the departure goes on. An error says why it goes on without the application's consent.
func (d *Departure) Busy(ctx context.Context, id string) (reason string, until time.Time, err error) {
	reason, err = d.app.CallBusy(ctx)
	switch {
	case reason == "":
	case d.busyFor != id:
		d.busyFor, d.busyEnd = id, time.Now().Add(d.app.BusyTimeout)
	case time.Until(d.busyEnd) <= 0:
		reason, err = "", fmt.Errorf("%w (%v): %s", ErrStillBusy, d.app.BusyTimeout, reason)
	}
	return reason, d.busyEnd, err
}

// CallBusy calls the application's Busy hook, and returns its reason as one short printable line, or "" if the
// application is not busy. It returns "" and an error if the hook hangs or panics.
func (a *App) CallBusy(ctx context.Context) (string, error) {
	if a.Busy == nil {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, busyCallTimeout)
	defer cancel()
	answer, failure := make(chan string, 1), make(chan error, 1)
	go func() {
		defer func() {
			if v := recover(); v != nil {
				failure <- fmt.Errorf("its Busy hook panicked: %v", v)
			}
		}()
		answer <- a.Busy(ctx)
	}()
	select {
	case reason := <-answer:
		words := strings.FieldsFunc(strings.ToValidUTF8(reason, "\n"), func(c rune) bool { return !unicode.IsPrint(c) })
		return fmt.Sprintf("%.200s", strings.TrimSpace(strings.Join(words, " "))), nil
	case err := <-failure:
		return "", err
	case <-ctx.Done():
		return "", fmt.Errorf("its Busy hook did not answer within %v", busyCallTimeout)
	}
}
