package rolling

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
)

// askBusy returns why the restart must wait for the application or for a long request. It returns nil if nothing delays
// the restart, the operator has skipped that check, or BusyTimeout is used up.
func (r *Restarter) askBusy(ctx context.Context, current *tracking.Restart) *tracking.Waiting {
	skipsBusy := slices.Contains(current.Overrides, api.CheckBusy)

	// r.busy is the last answer, if that was to wait. It is reused until the polling interval of its cause has passed.
	answerIsRecent := r.busy != nil && time.Since(r.busyAt) < r.delay.Interval
	if answerIsRecent && !skipsBusy {
		return r.busy
	}

	// Forget the last answer, and any work that had outlasted BusyTimeout (overruled).
	r.busy = nil
	r.busyAt = time.Now()
	r.overruled = ""
	if skipsBusy {
		r.departure.SkipBusy()
		return nil
	}

	var err error
	r.delay, err = r.departure.Busy(ctx, current.ID)
	switch {
	case r.delay.Reason != "":
		r.busy = r.waiting(reasons.MemberBusy, "is busy: "+r.delay.Reason, "nothing; resume overrules it")
		r.busy.Until = r.delay.Until.UTC()
		r.busy.Owner = "BusyTimeout"
	case errors.Is(err, departure.ErrStillBusy):
		// BusyTimeout is used up. The unfinished work is reported later, when the restart cuts it off.
		r.overruled = err.Error()
	case err != nil:
		r.c.Log.Warn("the restart does not wait any longer", "because", err)
	}
	return r.busy
}

// waiting returns a status entry about this member for the record. text may come from a hook, and is made printable.
func (r *Restarter) waiting(reason, text, remedy string) *tracking.Waiting {
	// A scratch run's event log sanitizes the text.
	var clean runstate.Run
	clean.Add(time.Time{}, "", "", text)
	return &tracking.Waiting{Reason: reason, Member: r.c.Self, Message: r.c.Self + " " + clean.Log[0].Text, Do: remedy}
}
