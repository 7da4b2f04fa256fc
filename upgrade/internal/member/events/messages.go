package events

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// stuckAfter is how long a run may wait for manual intervention before a notification is sent. A member's brief restart
// therefore causes none.
const stuckAfter = 2 * time.Minute

// messagesOf returns the notifications that apply to run at the time now. due is the time until another one applies if
// run does not change, or 0 for never.
func messagesOf(run *runstate.Run, now time.Time) (all []message, due time.Duration) {
	if !run.Fleet.HaltedAt.IsZero() {
		all = append(all, haltMessage(run))
	}

	// Announce the result, unless the run was discarded (None), or the application has received it already (Told).
	ending, ended := run.Ending()
	if ended && run.Status != tracking.None && run.Told != ending.ID {
		all = append(all, message{ID: ending.ID, End: &ending})
	}

	all = append(all, alarmMessages(run)...)
	if run.Status != tracking.Working {
		return all, 0
	}

	title := fmt.Sprintf("%s from %s to %s", cmp.Or(run.Kind, tracking.KindUpgrade), run.From, run.Archive.Version)
	all = append(all, startedMessage(run, title))
	if run.Wish == tracking.Pause {
		return append(all, pausedMessage(run, title)), 0
	}

	stuck, due := stuckMessages(run, title, now)
	return append(all, stuck...), due
}

// stuckMessages returns a notification if run has waited for manual intervention for stuckAfter. If the wait is still
// shorter than that, due is the remaining time. title describes the run.
func stuckMessages(run *runstate.Run, title string, now time.Time) (stuck []message, due time.Duration) {
	waiting := run.WaitsFor()
	if waiting == nil || situation.ReasonOf(waiting.Reason).Wait != situation.Manual {
		return nil, 0
	}
	if waited := now.Sub(waiting.Since); waited < stuckAfter {
		return nil, stuckAfter - waited
	}
	return []message{stuckMessage(run, title, waiting)}, 0
}

// haltMessage returns the notification that the fleet of run is halted.
func haltMessage(run *runstate.Run) message {
	// No run ID, because a halt outlasts runs.
	subject := runstate.Run{Archive: runstate.Archive{Product: run.Archive.Product}}
	at := run.Fleet.HaltedAt
	text := "the fleet needs manual intervention: " + run.Fleet.Halted + ". Next: check the status, then resume."
	return noticeMessage(&subject, "upgrade.waiting", reasons.CommitsLost, stamp(at), at, text)
}

// startedMessage returns the notification that run has started. title is the subject of the text.
func startedMessage(run *runstate.Run, title string) message {
	text := title + " started" + decide.By(run.By)
	if why := run.Note().Reason; why != "" {
		text += " (" + why + ")"
	}
	return noticeMessage(run, "upgrade.started", "", "", run.Started, text)
}

// pausedMessage returns the notification that run is paused. title is the subject of the text.
func pausedMessage(run *runstate.Run, title string) message {
	var text string
	if run.PausedBy == decide.ByAnalysis {
		text = title + " is held until the alarm of the canary analysis clears. " +
			"Next: rollback --now, or resume to overrule it."
	} else {
		text = title + " is paused" + decide.By(run.PausedBy) + ". Next: resume, or cancel."
	}
	return noticeMessage(run, "upgrade.waiting", reasons.Paused, stamp(run.PausedAt), run.PausedAt, text)
}

// alarmMessages returns the notifications about alarms of the canary analysis.
func alarmMessages(run *runstate.Run) []message {
	var all []message

	// Report the most recent end of an alarm in the transcript.
	for _, line := range slices.Backward(run.Log) {
		if line.Type == decide.LineAlarmEnded {
			all = append(all, noticeMessage(run, line.Type, "", stamp(line.At), line.At, line.Text))
			break
		}
	}

	// Report the alarm that this run's own analysis has raised.
	if analysis := run.Analyzed(); analysis.Alarm != "" {
		all = append(all, alarmMessage(run, analysis))
	}

	// Report the alarms taken over from earlier runs. Each keeps the notification ID that it had in its own run.
	for _, earlier := range run.Alarms {
		itsRun := runstate.Run{
			ID:      earlier.Of,
			Archive: runstate.Archive{Product: run.Archive.Product, Version: decide.VersionOf(earlier)},
		}
		all = append(all, alarmMessage(&itsRun, earlier))
	}
	return all
}

// alarmMessage returns the notification that the canary analysis a, which compares the new binary with the old one, has
// raised an alarm in the run r.
func alarmMessage(r *runstate.Run, a runstate.RunAnalysis) message {
	m := noticeMessage(r, "canary.alarm", "", stamp(a.AlarmAt), a.AlarmAt,
		a.Alarm+". Next: run status for the evidence and the next steps.")
	m.Notice.Analysis = a.Evidence
	return m
}

// stuckMessage returns the notification that the run r is blocked by w and needs manual intervention. title is the
// subject of the text.
func stuckMessage(r *runstate.Run, title string, w *tracking.Waiting) message {
	text := fmt.Sprintf("%s needs manual intervention: %s. Next: %s.", title, strings.TrimSuffix(w.Message, "."),
		situation.ReasonOf(w.Reason).FixOn(w.Member))
	return noticeMessage(r, "upgrade.waiting", w.Reason, stamp(w.Since), w.Since.Add(stuckAfter), text)
}

// refusedMessage returns the notification that the run r did not start because its binary failed the probe. found is
// false if checks contains no such failure. The binary's output is omitted, because it may contain secrets.
func refusedMessage(r *runstate.Run, checks []api.Check, now time.Time) (_ message, found bool) {
	i := slices.IndexFunc(checks, func(c api.Check) bool { return c.ID == "new-program-starts" && c.Result == api.Fail })
	if i < 0 {
		return message{}, false
	}
	text := fmt.Sprintf("%s was not installed: it failed to start in a probe on %s. Nothing was changed. Next: stage a release that starts.",
		r.Archive.Version, checks[i].Member)
	return noticeMessage(r, "upgrade.refused", reasons.PrerequisiteFailed, "", now, text), true
}

// noticeMessage returns a notification about r, with an ID that is the same on every member. since distinguishes
// repeated events of the same kind and reason.
func noticeMessage(r *runstate.Run, kind, reason, since string, at time.Time, text string) message {
	const maxText = 1000 // bytes
	if len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "") + "…"
	}

	id := NoticeID(r.ID, kind, reason, since)
	return message{ID: id, Notice: &api.Notice{
		ID:      id,
		Type:    kind,
		Product: r.Archive.Product,
		Run:     r.ID,
		Version: r.Archive.Version,
		Reason:  reason,
		Text:    text,
		At:      at,
	}}
}

// stamp formats at for use in a notification ID, independently of the member's time zone.
func stamp(at time.Time) string { return at.UTC().Format(time.RFC3339Nano) }
