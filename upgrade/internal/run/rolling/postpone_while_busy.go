package rolling

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/departure"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// observeBusy notes whether the application still delays the restart current. Call it in each pass of the loop.
func (r *Restarter) observeBusy(v *decide.View, current *tracking.Restart) {
	id := r.series.observe(current)
	if skipsBusy(current) {
		id = ""
	}
	cutsSilent := skipsBusy(current) || r.c.UnderAlarm(v)
	r.busy = r.departure.ObserveBusy(id, cutsSilent).Reason != ""
}

// A drainSeries is a sequence of drains that follow each other closely. A busy member that lets others go first begins
// several drains, which must share one BusyTimeout.
type drainSeries struct {
	id     string    // of the first drain
	seenAt time.Time // when a drain was last seen in progress
}

// seriesGap is the longest time between two drains of a series. A caller that still waits asks more often.
const seriesGap = 30 * time.Second

// observe returns the ID of the rolling restart in progress, or of the series to which the drain current belongs. It
// returns "" if there is neither.
func (s *drainSeries) observe(current *tracking.Restart) string {
	if !current.Drain || time.Since(s.seenAt) > seriesGap {
		s.id = ""
	}
	if current.InProgress() {
		s.id = cmp.Or(s.id, current.ID)
		s.seenAt = time.Now()
	}
	return s.id
}

func skipsBusy(current *tracking.Restart) bool {
	return slices.Contains(current.Overrides, api.CheckBusy)
}

// askBusy returns why the restart must wait for the application or for a slow request. It returns nil if nothing delays
// the restart, the operator has skipped that check, or BusyTimeout is used up.
func (r *Restarter) askBusy(ctx context.Context) *tracking.Waiting {
	delay, err := r.departure.AskBusy(ctx, r.c.Record.Wake)
	r.busy = delay.Reason != ""

	// Work that has outlasted BusyTimeout is reported later, when the restart cuts it off.
	r.overruled = ""
	if errors.Is(err, departure.ErrStillBusy) {
		r.overruled = err.Error()
	} else if err != nil {
		r.c.Log.Warn("the restart does not wait any longer", "because", err)
	}
	if !r.busy {
		return nil
	}
	return decide.BusyWait(r.c.Self, delay.Reason, delay.Until.UTC())
}

// waiting returns a status entry about this member for the record. text may come from a hook, and is made printable.
func (r *Restarter) waiting(reason, text, remedy string) *tracking.Waiting {
	// A scratch run's event log sanitizes the text.
	var clean runstate.Run
	clean.Add(time.Time{}, "", "", text)
	return &tracking.Waiting{Reason: reason, Member: r.c.Self, Message: r.c.Self + " " + clean.Log[0].Text, Do: remedy}
}
