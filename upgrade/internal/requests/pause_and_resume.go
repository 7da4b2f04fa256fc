package requests

import (
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Pause suspends the run in progress.
func (h *Handler) Pause(ctx context.Context, opt api.PauseOptions) error {
	return h.setDesired(ctx, func(v decide.View, run *runstate.Run) bool {
		if run.Wish == tracking.Pause {
			if !pauseEndsAutomatically(run) {
				return false // an operator has already paused the run
			}
			detachPauseFromAlarm(run)
		}

		run.Wish = tracking.Pause
		run.PausedBy = opt.By
		run.PausedAt = v.Now
		if run.Waiting != nil && run.Waiting.Reason == reasons.MemberBusy {
			run.Waiting = nil // it would go stale during the pause
		}

		run.Add(v.Now, "", "run.paused", pausedLine(run, opt.By))
		return true
	})
}

// pauseEndsAutomatically reports whether canary analysis or the update policy has paused run, rather than an operator.
func pauseEndsAutomatically(run *runstate.Run) bool {
	return run.PausedBy == decide.ByAnalysis || run.PausedBy == decide.ByPolicy
}

// detachPauseFromAlarm makes a pause by canary analysis independent of its alarm: the pause then outlasts the alarm,
// and resuming does not overrule the alarm.
func detachPauseFromAlarm(run *runstate.Run) {
	if run.PausedBy == decide.ByAnalysis {
		run.Analysis.Held = false
	}
}

// pausedLine returns the text for the event log when an operator pauses run.
func pausedLine(run *runstate.Run, operator string) string {
	text := "paused" + decide.By(operator) + "; no further member is started"
	switch {
	case len(run.Turns) == 1:
		text += fmt.Sprintf(", %s is in flight and will be completed", run.Turns[0].Member)
	case len(run.Turns) > 1:
		text += fmt.Sprintf(", %d are in flight and will be completed", len(run.Turns))
	}
	return text
}

// Resume ends a pause, or the first automatic hold that applies.
func (h *Handler) Resume(ctx context.Context, opt api.PauseOptions) error {
	// One call ends only the first hold that applies.
	if halted, err := h.resumeFleet(ctx, opt); halted || err != nil {
		return err
	}
	if waited, err := h.Rolling.Resume(ctx); waited || err != nil {
		return err
	}
	if overruled, err := h.overruleAlarms(ctx, opt.By); overruled || err != nil {
		return err
	}

	return h.setDesired(ctx, func(v decide.View, run *runstate.Run) bool {
		if run.Wish == tracking.Pause {
			endPause(run, v.Now, opt.By)
			return true
		}

		// The run is not paused. The only hold left to end is the wait for a busy member.
		waiting := run.WaitsFor()
		if waiting == nil || waiting.Reason != reasons.MemberBusy {
			return false
		}

		// Skip the busy check for the rest of the run.
		run.Overrides = decide.Union(run.Overrides, []string{api.CheckBusy})
		run.Waiting = nil
		run.Add(v.Now, "", "run.resumed", "resumed"+decide.By(opt.By)+"; busy members are no longer waited for")
		return true
	})
}

// endPause lets the paused run continue.
func endPause(run *runstate.Run, now time.Time, by string) {
	run.Wish = tracking.Go
	run.PausedBy = ""
	run.PausedAt = time.Time{}
	if run.Waiting != nil && run.Waiting.Gate == decide.GateAdmission {
		run.Waiting = nil // the time of a pause does not count
	}
	run.Add(now, "", "run.resumed", "resumed"+decide.By(by))
}

// overruleAlarms ends the alarms of all releases if no run is in progress, and reports whether there were any.
func (h *Handler) overruleAlarms(ctx context.Context, by string) (overruled bool, err error) {
	err = h.update(ctx, func(v decide.View) (*runstate.Run, error) {
		if v.Run.Status == tracking.Working || v.Run.Wish == tracking.Cancel {
			return nil, nil
		}

		// The members keep the alarms of their bake times, so ask them to end those.
		allAlarms := h.alarms(&v, h.askVersions(ctx, &v))
		endedBake, err := h.Bake.EndAlarms(ctx, &v, allAlarms)
		if err != nil {
			return nil, record.Unavailable(err)
		}

		// The record keeps all other alarms. Include those that the leader has yet to write.
		withDue := v.WithDueAlarms()
		recordHasAlarm := withDue.Run.Analyzed().Alarm != "" || len(withDue.Run.Alarms) > 0

		// This function is repeated after a write conflict. overruled is never reset, because an earlier attempt may
		// have ended a bake time.
		if endedBake || recordHasAlarm {
			overruled = true
		}
		if !overruled {
			return nil, nil
		}
		return withDue.OverruleAlarms(by), nil
	})
	return overruled, err
}

// resumeFleet clears the halt that a fleet enters when its database loses commits, and reports whether it was halted.
func (h *Handler) resumeFleet(ctx context.Context, opt api.PauseOptions) (halted bool, err error) {
	if h.Fleet == nil {
		return false, nil
	}

	err = h.update(ctx, func(v decide.View) (*runstate.Run, error) {
		halted = v.Run.Fleet.Halted != ""
		if !halted {
			return nil, nil
		}

		r := v.Draft()
		r.Fleet.Halted = ""
		r.Fleet.HaltedAt = time.Time{}
		r.Add(v.Now, "", "fleet.resumed", "resumed after lost commits"+decide.By(opt.By))
		return &r, nil
	})
	return halted, err
}

// setDesired applies edit to the run in progress, to pause or resume it. edit returns false if there is nothing to
// write. The request is refused if no run is in progress, or if the run is being cancelled.
func (h *Handler) setDesired(ctx context.Context, edit func(decide.View, *runstate.Run) bool) error {
	return h.update(ctx, func(v decide.View) (*runstate.Run, error) {
		run := v.Draft()
		run.Waiting = v.Run.Waiting

		if err := requirePausable(&v, &run); err != nil {
			return nil, err
		}

		changed := edit(v, &run)
		if !changed {
			return nil, nil
		}
		return &run, nil
	})
}

// requirePausable returns a refusal unless run, a draft of the run in v, can be paused or resumed.
func requirePausable(v *decide.View, run *runstate.Run) error {
	// A drain is recorded as a restart, which cannot be paused. But a rollback may run while a drain holds a member,
	// and that rollback can be paused.
	rollbackDuringDrain := run.Status == tracking.Working && v.Holder() != ""
	switch {
	case run.Restart.InProgress() && !rollbackDuringDrain:
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.RestartInProgress,
			Message: "a " + situation.RestartName(run.Restart) + " is in progress, and cannot be paused or resumed",
			Remedy:  "wait, or cancel it"}
	case run.Status == tracking.None:
		return nothingStaged("stage an archive and start it")
	case run.Status != tracking.Working:
		return &api.Refusal{Kind: api.Conflict, Reason: reasons.NotWorking,
			Message: fmt.Sprintf("run %s is %s; only a run in progress can be paused or resumed",
				run.ID, run.Status),
			Remedy: "look at its status"}
	case run.Wish == tracking.Cancel:
		refusal := refuseCancelling(run)
		refusal.Remedy = "wait until it has ended"
		return refusal
	}
	return nil
}
