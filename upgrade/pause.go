package upgrade

import (
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Pause suspends the upgrade or rollback in progress. Members that have begun their turn complete it, but no others
// begin until [Orchestrator.Resume]. Pause returns once the pause is stored in the shared record. Pausing a paused run
// succeeds.
func (o *Orchestrator) Pause(ctx context.Context, opt PauseOptions) error {
	return o.setDesired(ctx, func(v decide.View, r *tracking.Run) bool {
		if r.Wish == tracking.Pause {
			if r.PausedBy != decide.ByAnalysis && r.PausedBy != decide.ByPolicy { // those pauses can end automatically
				return false
			}
			if r.PausedBy == decide.ByAnalysis {
				r.Analysis.Held = false // this pause outlasts the alarm, and resuming does not override it
			}
		}
		r.Wish = tracking.Pause
		r.PausedBy = opt.By
		r.PausedAt = v.Now
		if r.Waiting != nil && r.Waiting.Reason == reasons.MemberBusy {
			r.Waiting = nil // it would go stale during the pause
		}
		text := "paused" + decide.By(opt.By) + "; no further member is started"
		if n := len(r.Turns); n == 1 {
			text += fmt.Sprintf(", %s is in flight and will be completed", r.Turns[0].Member)
		} else if n > 1 {
			text += fmt.Sprintf(", %d are in flight and will be completed", n)
		}
		r.Add(v.Now, "", "run.paused", text)
		return true
	})
}

// Resume continues a paused upgrade or rollback. Resuming a run that is not paused succeeds. Resume also overrides
// these automatic holds:
//
//   - If canary analysis has paused the run, the findings that were shown are accepted. Another finding raises
//     a new alarm.
//   - If the run is not paused but waits for a busy member, [Config.Busy] and long requests are ignored for the rest
//     of the run. The same holds for a rolling restart.
//   - If a fleet is halted because its database has lost commits, the halt ends. A pause then stays in effect.
//   - If no run is in progress, the alarms of all releases end. A bake time that has raised one ends too. The
//     observation continues, so another crash or finding raises a new alarm. A damaged replica needs a repair instead.
func (o *Orchestrator) Resume(ctx context.Context, opt PauseOptions) error {
	if halted, err := o.resumeFleet(ctx, opt); halted || err != nil {
		return err
	}
	if waited, err := o.rolling.Resume(ctx); waited || err != nil {
		return err
	}
	overruled := false
	if err := o.update(ctx, func(v decide.View) (*tracking.Run, error) {
		if v.Run.Status == tracking.Working || v.Run.Wish == tracking.Cancel {
			return nil, nil
		}
		alarms := o.alarms(&v, o.askVersions(ctx, &v))
		ended, err := o.bake.EndAlarms(ctx, &v, alarms)
		if err != nil {
			return nil, record.Unavailable(err)
		}

		shown := v.WithDueAlarms()
		overruled = overruled || ended || shown.Run.Analyzed().Alarm != "" || len(shown.Run.Alarms) > 0
		if !overruled {
			return nil, nil
		}
		return shown.OverruleAlarms(opt.By), nil
	}); overruled || err != nil {
		return err
	}
	return o.setDesired(ctx, func(v decide.View, r *tracking.Run) bool {
		if w := r.WaitsFor(); r.Wish != tracking.Pause && w != nil && w.Reason == reasons.MemberBusy {
			r.Overrides = decide.Union(r.Overrides, []string{api.CheckBusy})
			r.Waiting = nil
			r.Add(v.Now, "", "run.resumed", "resumed"+decide.By(opt.By)+"; busy members are no longer waited for")
			return true
		} else if r.Wish != tracking.Pause {
			return false
		}
		r.Wish = tracking.Go
		r.PausedBy = ""
		r.PausedAt = time.Time{}
		if r.Waiting != nil && r.Waiting.Gate == decide.GateAdmission {
			r.Waiting = nil // the time of a pause does not count
		}
		r.Add(v.Now, "", "run.resumed", "resumed"+decide.By(opt.By))
		return true
	})
}

// resumeFleet clears the halt that a fleet enters when its database loses commits, and reports whether it was halted.
func (o *Orchestrator) resumeFleet(ctx context.Context, opt PauseOptions) (halted bool, err error) {
	if o.fleet == nil {
		return false, nil
	}
	err = o.update(ctx, func(v decide.View) (*tracking.Run, error) {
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
func (o *Orchestrator) setDesired(ctx context.Context, edit func(decide.View, *tracking.Run) bool) error {
	return o.update(ctx, func(v decide.View) (*tracking.Run, error) {
		r := v.Draft()
		r.Waiting = v.Run.Waiting
		switch {
		case r.Restart.InProgress() && (r.Status != tracking.Working || v.Holder() == ""):
			return nil, &Refusal{Kind: Conflict, Reason: reasons.RestartInProgress,
				Message: "a " + situation.RestartName(r.Restart) + " is in progress, and cannot be paused or resumed",
				Remedy:  "wait, or cancel it"}
		case r.Status == tracking.None:
			return nil, nothingStaged("stage an archive and start it")
		case r.Status != tracking.Working:
			return nil, &Refusal{Kind: Conflict, Reason: reasons.NotWorking,
				Message: fmt.Sprintf("run %s is %s; only a run in progress can be paused or resumed", r.ID, r.Status),
				Remedy:  "look at its status"}
		case r.Wish == tracking.Cancel:
			no := refuseCancelling(&r)
			no.Remedy = "wait until it has ended"
			return nil, no
		case !edit(v, &r):
			return nil, nil
		}
		return &r, nil
	})
}
