package situation

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// analysis returns the canary analysis of s, or an empty one. It never returns nil.
func analysis(s *api.Status) *api.StatusAnalysis { return cmp.Or(s.Analysis, &api.StatusAnalysis{}) }

// Held reports whether canary analysis has paused the run.
func Held(s *api.Status) bool { return analysis(s).Held && Working(s) && s.Paused != nil }

// stillDegraded returns the members that canary analysis found degraded, without those that have left that version.
func stillDegraded(s *api.Status) []string {
	canary := analysis(s)
	version := canary.Evidence.Version
	left := ids(s, func(m api.StatusMember) bool { return version != "" && m.Healthy && m.Version != version })
	return slices.DeleteFunc(slices.Clone(canary.Degraded), func(id string) bool { return slices.Contains(left, id) })
}

// canaryFindings returns the status messages about canary analysis: an alarm, members on which the new version performs
// worse (degraded), and members that have rolled back and await a second turn (deferred).
func (m *moment) canaryFindings() []Finding {
	status := &m.Status
	canary := analysis(status)
	evidence := canary.Evidence
	degraded := stillDegraded(status)

	var findings []Finding
	add := func(severity Severity, members []string, headline, detail string) {
		findings = append(findings, Finding{
			Topic:    TopicCanary,
			Severity: severity,
			Headline: headline,
			Detail:   detail,
			Members:  truncateMembers(members),
		})
	}

	// The analysis in the status gets at most one finding. Held means that its alarm has paused the run.
	switch {
	case Held(status) && IsRollback(m.Run):
		add(Critical, canary.Degraded, "An alarm has paused the rollback", canary.Alarm+". "+explainHold(status))
	case Held(status):
		add(Critical, canary.Degraded, "Canary analysis has paused the upgrade", canary.Alarm)
	case canary.Alarm != "" && len(canary.Degraded) == 0:
		// No member is degraded at present, so the detail says why the alarm still stands.
		add(Critical, nil, "Canary analysis raised an alarm", canary.Alarm+"; no recovery has been seen")
	case canary.Alarm != "":
		add(Critical, canary.Degraded, "Canary analysis raised an alarm", canary.Alarm)
	case AwaitsVerdict(status):
		// A rollback has finished without an alarm, but one member has only failed its requests so far.
		add(Warning, []string{evidence.Member}, "The rollback is waiting for a verdict",
			"On "+evidence.Member+", "+evidence.Version+" "+evidence.Text)
	case len(degraded) > 0:
		detail := "Too few members are affected for an alarm, or it was overruled"
		if Single(status) {
			detail = "No alarm is in effect"
		}
		add(Warning, degraded, evidence.Version+" is degraded on "+names(degraded), detail)
	}

	// The canary alarm of an earlier release still matters while that release runs.
	for _, alarm := range status.Alarms {
		reportedAbove := canary.Alarm != "" && alarm.Version == evidence.Version
		if alarm.Source == AlarmCanary && !reportedAbove {
			add(Critical, nil, alarm.Version+", which still runs, has raised an alarm", alarm.Text)
		}
	}

	if len(canary.Deferred) > 0 && Working(status) {
		add(Warning, canary.Deferred, names(canary.Deferred)+" failed canary analysis and rolled back",
			"A second turn follows at the end of the run")
	}
	return findings
}

// whileHeld adds the commands to suggest to the operator while canary analysis has paused the run: roll back or cancel,
// or resume.
func (p *plan) whileHeld() {
	status := &p.Status
	if IsRollback(p.Run) {
		p.whileRollbackHeld()
		return
	}

	if !p.cancelAndRollBack() {
		p.add(cancelFirst, "cancel")
	}

	// Resuming would spread a release that its maintainer has withdrawn.
	if upgradeWithdrawn(status) {
		return
	}
	if mayBeIntended(analysis(status).Evidence) {
		p.add("continue, if the change is intended", "resume")
	} else {
		p.add("overrule the alarm for this run", "resume")
	}
}

// mayBeIntended reports whether the evidence for an alarm is a change in service, rather than a crash or a failed trial.
func mayBeIntended(a tracking.Analysis) bool { return a.Crashes == 0 && !a.Final }

// endAlarm adds the step that ends an alarm after its run, unless the release still crashes or is withdrawn.
func (p *plan) endAlarm() {
	canary := analysis(&p.Status)
	if canary.Alarm == "" {
		return
	}
	if len(canary.Degraded) == 0 {
		p.add("end the alarm, if the release works", "resume")
		return
	}

	withdrawn := feedOf(&p.Status).Withdrawn != ""
	if mayBeIntended(canary.Evidence) && !withdrawn {
		p.add("end the alarm, if the change is intended", "resume")
	}
}

// Figures are the numbers of a tracking.Traffic as text. A figure that does not exist is "-".
type Figures struct{ Rate, Errors, Rejected, Latency string }

// FiguresOf formats t. Rate is in requests per second.
func FiguresOf(t tracking.Traffic) Figures {
	figures := Figures{Rate: "-", Errors: "-", Rejected: "-", Latency: "-"}

	if t.Seconds > 0 {
		figures.Rate = rounded(float64(t.Requests) / float64(t.Seconds))
	}
	if t.Requests > 0 {
		percent := func(n int64) string { return rounded(100*float64(n)/float64(t.Requests)) + "%" }
		figures.Errors = percent(t.Failed)
		figures.Rejected = percent(t.Rejected)
	}

	switch {
	case t.Latency >= time.Second:
		figures.Latency = rounded(t.Latency.Seconds()) + "s"
	case t.Latency > 0:
		figures.Latency = rounded(t.Latency.Seconds()*1000) + "ms"
	}
	return figures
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

	before := FiguresOf(a.Before)
	after := FiguresOf(a.After)
	text := fmt.Sprintf("requests/s %s -> %s, errors %s -> %s", before.Rate, after.Rate, before.Errors, after.Errors)
	if before.Rejected != after.Rejected && a.After.Rejected > 0 {
		text += ", rejected " + before.Rejected + " -> " + after.Rejected
	}
	if a.Before.Latency > 0 && a.After.Latency > 0 {
		text += ", latency " + before.Latency + " -> " + after.Latency
	}
	return text
}
