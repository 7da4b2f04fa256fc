package events

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// stuckAfter is how long a run may wait for manual intervention before a notification is sent. A member's brief restart
// therefore causes none.
const stuckAfter = 2 * time.Minute

// messagesOf returns the notifications that apply to r at the time now. due is the time until another one applies if r
// does not change, or 0 for never.
func messagesOf(r *tracking.Run, now time.Time) (all []message, due time.Duration) {
	if at := r.Fleet.HaltedAt; !at.IsZero() {
		// No run ID, because a halt outlasts runs.
		halt := tracking.Run{Archive: tracking.Archive{Product: r.Archive.Product}}
		all = append(all, noticeMessage(&halt, "upgrade.waiting", reasons.CommitsLost, stamp(at), at,
			"the fleet needs manual intervention: "+r.Fleet.Halted+". Next: check the status, then resume."))
	}
	if e, ended := r.Ending(); ended && r.Status != tracking.None && r.Told != e.ID {
		all = append(all, message{ID: e.ID, End: &e})
	}
	for _, l := range slices.Backward(r.Log) {
		if l.Type == decide.LineAlarmEnded {
			all = append(all, noticeMessage(r, l.Type, "", stamp(l.At), l.At, l.Text))
			break
		}
	}
	if a := r.Analyzed(); a.Alarm != "" {
		all = append(all, alarmMessage(r, a))
	}
	for _, a := range r.Alarms { // with the ID that it had in its own run
		of := tracking.Run{ID: a.Of, Archive: tracking.Archive{Product: r.Archive.Product, Version: decide.VersionOf(a)}}
		all = append(all, alarmMessage(&of, a))
	}
	if r.Status != tracking.Working {
		return all, 0
	}
	title := fmt.Sprintf("%s from %s to %s", cmp.Or(r.Kind, tracking.KindUpgrade), r.From, r.Archive.Version)
	started := title + " started" + decide.By(r.By)
	if why := r.Note().Reason; why != "" {
		started += " (" + why + ")"
	}
	all = append(all, noticeMessage(r, "upgrade.started", "", "", r.Started, started))
	switch w := r.WaitsFor(); {
	case r.Wish == tracking.Pause && r.PausedBy == decide.ByAnalysis:
		all = append(all, noticeMessage(r, "upgrade.waiting", reasons.Paused, stamp(r.PausedAt), r.PausedAt,
			title+" is held until the alarm of the canary analysis clears. Next: rollback --now, or resume to overrule it."))
	case r.Wish == tracking.Pause:
		all = append(all, noticeMessage(r, "upgrade.waiting", reasons.Paused, stamp(r.PausedAt), r.PausedAt,
			title+" is paused"+decide.By(r.PausedBy)+". Next: resume, or cancel."))
	case w == nil || situation.ReasonOf(w.Reason).Wait != situation.Manual:
	case now.Sub(w.Since) < stuckAfter:
		due = stuckAfter - now.Sub(w.Since)
	default:
		all = append(all, stuckMessage(r, title, w))
	}
	return all, due
}

// alarmMessage returns the notification that the canary analysis a, which compares the new binary with the old one, has
// raised an alarm in the run r.
func alarmMessage(r *tracking.Run, a tracking.RunAnalysis) message {
	m := noticeMessage(r, "canary.alarm", "", stamp(a.AlarmAt), a.AlarmAt,
		a.Alarm+". Next: run status for the evidence and the next steps.")
	m.Notice.Analysis = a.Evidence
	return m
}

// stuckMessage returns the notification that the run r is blocked by w and needs manual intervention. title is the
// subject of the text.
func stuckMessage(r *tracking.Run, title string, w *tracking.Waiting) message {
	text := fmt.Sprintf("%s needs manual intervention: %s. Next: %s.", title, strings.TrimSuffix(w.Message, "."),
		situation.ReasonOf(w.Reason).FixOn(w.Member))
	return noticeMessage(r, "upgrade.waiting", w.Reason, stamp(w.Since), w.Since.Add(stuckAfter), text)
}

// refusedMessage returns the notification that the run r did not start because its binary failed the probe. found is
// false if checks contains no such failure. The binary's output is omitted, because it may contain secrets.
func refusedMessage(r *tracking.Run, checks []api.Check, now time.Time) (_ message, found bool) {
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
func noticeMessage(r *tracking.Run, kind, reason, since string, at time.Time, text string) message {
	const maxText = 1000 // bytes
	if len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "") + "…"
	}
	id := NoticeID(r.ID, kind, reason, since)
	return message{ID: id, Notice: &api.Notice{ID: id, Type: kind, Product: r.Archive.Product, Run: r.ID, Version: r.Archive.Version,
		Reason: reason, Text: text, At: at}}
}

// stamp formats at for use in a notification ID, independently of the member's time zone.
func stamp(at time.Time) string { return at.UTC().Format(time.RFC3339Nano) }
