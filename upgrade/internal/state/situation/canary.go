package situation

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// analysis returns the canary analysis of s, or an empty one. It never returns nil.
func analysis(s *api.Status) *api.StatusAnalysis { return cmp.Or(s.Analysis, &api.StatusAnalysis{}) }

// Held reports whether canary analysis has paused the run.
func Held(s *api.Status) bool { return analysis(s).Held && Working(s) && s.Paused != nil }

// canaryFindings returns the status messages about canary analysis: an alarm, members on which the new version performs
// worse (degraded), and members that have rolled back and await a second turn (deferred).
func (m *moment) canaryFindings() (all []Finding) {
	a := analysis(&m.Status)
	add := func(severity Severity, members []string, headline, detail string) {
		all = append(all, Finding{Topic: TopicCanary, Severity: severity, Headline: headline, Detail: detail,
			Members: members[:min(len(members), 50)]})
	}
	version := a.Evidence.Version
	switch {
	case Held(&m.Status) && IsRollback(m.Run):
		add(Critical, a.Degraded, "An alarm has paused the rollback", a.Alarm+". "+explainHold(&m.Status))
	case Held(&m.Status):
		add(Critical, a.Degraded, "Canary analysis has paused the upgrade", a.Alarm)
	case a.Alarm != "" && len(a.Degraded) == 0:
		add(Critical, nil, "Canary analysis raised an alarm", a.Alarm+"; no member has shown a recovery")
	case a.Alarm != "":
		add(Critical, a.Degraded, "Canary analysis raised an alarm", a.Alarm)
	case AwaitsVerdict(&m.Status):
		add(Warning, []string{a.Evidence.Member}, "The rollback is waiting for a verdict",
			"On "+a.Evidence.Member+", "+version+" "+a.Evidence.Text)
	case len(a.Degraded) > 0:
		add(Warning, a.Degraded, version+" is degraded on "+names(a.Degraded),
			"Too few members are affected for an alarm, or it was overruled")
	}
	for _, alarm := range Alarms(&m.Status) {
		if alarm.Source == AlarmCanary && (a.Alarm == "" || alarm.Version != a.Evidence.Version) {
			add(Critical, nil, alarm.Version+", which still runs, has raised an alarm", alarm.Text)
		}
	}
	if len(a.Deferred) > 0 && Working(&m.Status) {
		add(Warning, a.Deferred, names(a.Deferred)+" failed canary analysis and rolled back",
			"A second turn follows at the end of the run")
	}
	return all
}

// whileHeld adds the commands to suggest to the operator while canary analysis has paused the run: roll back or cancel,
// or resume. Resuming is not suggested if the maintainer has withdrawn the release.
func (p *plan) whileHeld(withdrawn bool) {
	if IsRollback(p.Run) {
		p.whileRollbackHeld()
		return
	}

	s, reversible := p.Status, RollbackCancels(&p.Status) && p.rollbackAdvisable()
	p.add(reversible, "cancel and roll back to "+Target(&s), RollbackCommand(&s)...)
	p.add(!reversible, cancelFirst, "cancel")
	text := "overrule the alarm for this run"
	if mayBeIntended(analysis(&s).Evidence) {
		text = "continue, if the change is intended"
	}
	p.add(!withdrawn, text, "resume")
}

// mayBeIntended reports whether the evidence for an alarm is a change in service, rather than a crash or a failed trial.
func mayBeIntended(a tracking.Analysis) bool { return a.Crashes == 0 && !a.Final }

// endAlarm adds the step that ends an alarm after its run, unless the release still crashes or is withdrawn.
func (p *plan) endAlarm() {
	a := analysis(&p.Status)
	switch {
	case a.Alarm == "":
	case len(a.Degraded) == 0:
		p.add(true, "end the alarm, if the release works", "resume")
	case mayBeIntended(a.Evidence) && cmp.Or(p.Feed, &api.StatusFeed{}).Withdrawn == "":
		p.add(true, "end the alarm, if the change is intended", "resume")
	}
}

// Figures are the numbers of a tracking.Traffic as text. A figure that does not exist is "-".
type Figures struct{ Rate, Errors, Rejected, Latency string }

// FiguresOf formats t. Rate is in requests per second.
func FiguresOf(t tracking.Traffic) Figures {
	f := Figures{"-", "-", "-", "-"}
	if t.Seconds > 0 {
		f.Rate = rounded(float64(t.Requests) / float64(t.Seconds))
	}
	if t.Requests > 0 {
		percent := func(n int64) string { return rounded(100*float64(n)/float64(t.Requests)) + "%" }
		f.Errors, f.Rejected = percent(t.Failed), percent(t.Rejected)
	}
	if t.Latency >= time.Second {
		f.Latency = rounded(t.Latency.Seconds()) + "s"
	} else if t.Latency > 0 {
		f.Latency = rounded(t.Latency.Seconds()*1000) + "ms"
	}
	return f
}

// rounded formats x with one decimal below 10, and never shows a positive number as 0.
func rounded(x float64) string {
	switch {
	case x == 0 || x >= 9.95:
		return strconv.FormatFloat(x, 'f', 0, 64)
	case x < 0.05:
		return "<0.1"
	}
	return strconv.FormatFloat(x, 'f', 1, 64)
}

// HasTraffic reports whether a has any requests to show.
func HasTraffic(a tracking.Analysis) bool { return a.Before.Requests > 0 || a.After.Requests > 0 }

// Comparison returns the figures before and after the restart on one line. A final verdict has no figures, so its
// reason is returned instead.
func Comparison(a tracking.Analysis) string {
	if a.Final {
		return a.Version + " " + a.Text
	}
	if !HasTraffic(a) {
		return "no requests"
	}
	was := FiguresOf(a.Before)
	is := FiguresOf(a.After)
	text := fmt.Sprintf("requests/s %s -> %s, errors %s -> %s", was.Rate, is.Rate, was.Errors, is.Errors)
	if was.Rejected != is.Rejected && a.After.Rejected > 0 {
		text += ", rejected " + was.Rejected + " -> " + is.Rejected
	}
	if a.Before.Latency > 0 && a.After.Latency > 0 {
		text += ", latency " + was.Latency + " -> " + is.Latency
	}
	return text
}
