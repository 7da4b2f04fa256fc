package turn

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const (
	busyCallTimeout = 2 * time.Second // limit for one call of the Busy hook, which can block the loop
	BusyInterval    = 5 * time.Second // time between calls while the application is busy
)

// A postponement tracks how long the application may still delay its restart in one run. Only the loop uses it.
type postponement struct {
	run    string
	end    time.Time // zero until the application is first busy
	warned bool
}

// ObserveBusy copies the last result of the Busy hook, with which the application delays its restart, to v.Local.Busy,
// and resets it for a new run. Only the loop calls it.
func (t *Turn) ObserveBusy(v *decide.View) {
	if run := v.Postponable(); run != t.postponed.run {
		t.postponed = postponement{run: run}
		t.busy.Store(nil)
	}
	if b := t.busy.Load(); b != nil {
		v.Local.Busy = *b
	}
}

// AskBusy calls the application's Busy hook, and reports whether the restart must wait. If so, it sets v.Local.Busy and
// polls the hook in the background. After BusyTimeout, or if the hook fails, it records a warning and returns false.
// ObserveBusy must be called first.
func (t *Turn) AskBusy(ctx context.Context, v *decide.View) bool {
	p := &t.postponed
	if t.c.Busy == nil || p.run == "" || slices.Contains(t.c.Checker.skipped(nil), api.CheckBusy) {
		return false
	}
	reason, err := t.CallBusy(ctx)
	if reason != "" && p.end.IsZero() {
		p.end = time.Now().Add(t.c.BusyTimeout)
	} else if reason != "" && time.Until(p.end) <= 0 {
		err = fmt.Errorf("it is still busy after BusyTimeout (%v): %s", t.c.BusyTimeout, reason)
	}
	if err != nil && ctx.Err() == nil && !p.warned {
		p.warned = t.addLine(ctx, *v, decide.LineWarning, "its upgrade goes on, although "+err.Error())
	}
	if err != nil || reason == "" {
		return false
	}
	b := tracking.Busy{Run: p.run, Boot: v.Boot, Reason: reason, Limit: t.c.BusyTimeout, Until: p.end.UTC()}
	v.Local.Busy = b
	t.busy.Store(&b)
	go t.pollBusy(ctx, &b, p.end)
	return true
}

// pollBusy calls the Busy hook periodically, and clears the busy state b when the application is no longer busy, or at
// end. It updates the reason at most once a minute, since each change is a write to the record.
func (t *Turn) pollBusy(ctx context.Context, b *tracking.Busy, end time.Time) {
	for written := time.Now(); wait.For(ctx, min(BusyInterval, time.Until(end))) == nil && t.busy.Load() == b; {
		copied := *b
		next := &copied
		next.Reason, _ = t.CallBusy(ctx)
		if next.Reason == "" || time.Until(end) <= 0 {
			next = nil
		} else if next.Reason == b.Reason || time.Since(written) < time.Minute {
			continue
		}
		swapped := t.busy.CompareAndSwap(b, next)
		if t.Record.Wake(); !swapped || next == nil {
			return
		}
		b, written = next, time.Now()
	}
}

// CallBusy calls the application's Busy hook, and returns its reason as one short printable line, or "" if the
// application is not busy. It returns "" and an error if the hook hangs or panics.
func (t *Turn) CallBusy(ctx context.Context) (string, error) {
	if t.c.Busy == nil {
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
		answer <- t.c.Busy(ctx)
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
