package screen

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A Step is a completed part of a command: a word, a text, and fields for JSON output.
type Step struct {
	Word, Text string
	Fields     map[string]any
	LogOnly    bool // a terminal has shown the step's progress, and needs no permanent line for it
}

// Done reports a completed step of the command.
func (r *Reporter) Done(s Step) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if !situation.Working(&r.latest) {
		r.activity = nil
	}
	r.started = r.started || s.Word == "started"

	gap := " "
	if len(s.Word) > 8 { // as on a terminal
		gap = ": "
	}
	e := event{
		object: jsonStep{jsonNow("step"), s.Word, s.Text, s.Fields},
		lines:  r.stamped(s.Word + gap + s.Text),
	}
	if !s.LogOnly {
		v := r.view()
		e.live = term.Wrap(v.Step(s.Word, ""), "            ", s.Text, v.Width)
	}
	r.emit(e)
}

// uploadBeat is the interval between the lines about a slow upload.
const uploadBeat = 30 * time.Second

// Sending reports the progress of an upload to the server to, after every read.
func (r *Reporter) Sending(sent, total int64, to string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if sent == 0 {
		r.upload = upload{total: total, to: to, began: time.Now(), lastLine: time.Now()}
		r.activity = r.upload.describe
	}
	r.upload.sent = sent

	// JSON has the start and each quarter. Lines come by time, so that a quick upload gets none.
	var e event
	if quarter := sent*4/max(total, 1) + 1; quarter > r.upload.quarter {
		r.upload.quarter = quarter
		e.object = jsonUpload{jsonNow("upload"), sent, total}
	}
	if sent < total && time.Since(r.upload.lastLine) >= uploadBeat {
		r.upload.lastLine = time.Now()
		e.lines = r.stamped(fmt.Sprintf("upload %d%% of %s to %s", sent*100/total, term.SizeText(total), to))
	}
	r.emit(e)
}

// Line reports a line of the run's event log. The caller passes each once, and in order.
func (r *Reporter) Line(l tracking.Line) {
	r.mu.Lock()
	defer r.mu.Unlock()

	e := event{object: jsonLine{jsonHead{"line", l.At}, l.Seq, l.Member, l.Type, l.Text}}

	// The command reports its own start, and the result.
	reportedElsewhere := l.Type == "run.finished" || l.Type == "run.failed" || (l.Type == "run.started" && r.started)
	if !reportedElsewhere {
		e.lines = []string{linePlain(l)}
	}
	if !routine(l.Type) {
		e.live = transcriptLines(r.view(), l)
	}
	r.emit(e)
}

// Status reports what is new in s, which arrived at the local time heard.
func (r *Reporter) Status(s api.Status, heard time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()

	newAnalysis := s.Analysis != nil && !reflect.DeepEqual(r.latest.Analysis, s.Analysis)
	r.latest = s
	r.ahead = Skew(s.ObservedAt, heard)
	r.activity = func(v term.View) string { return describeRun(v, &s) }

	if r.ahead != 0 && r.isFirst("clock") {
		r.emit(r.note("clock", skewText(s.ObservedBy, r.ahead)))
	}
	if newAnalysis {
		r.emit(event{object: jsonAnalysis{jsonNow("analysis"), s.Analysis}})
	}
	r.reportWait()
	r.reportAdvice()
	r.redraw()
}

// reportWait reports if the run has begun or stopped waiting, or waits for something else.
func (r *Reporter) reportWait() {
	v := r.view()
	previous := r.waiting
	current := r.latest.Waiting

	// A large run always waits for some turn, so only long waits count.
	if v.Brief && current != nil && (situation.Soaking(&r.latest) || v.Now.Sub(current.Since) < situation.LongWait) {
		current = nil
	}
	if sameWait(previous, current) {
		return
	}
	r.waiting = current

	e := event{object: jsonWaiting{jsonNow("waiting"), current}}
	if current != nil {
		e.lines = r.stamped("waiting " + waitingPlain(v, current))
	} else if !isRoutine(previous) { // the next event shows the end of a routine wait
		e.lines = r.stamped("waited " + term.SpanText(v.Now.Sub(previous.Since)))
	}
	r.emit(e)
}

// sameWait reports whether a and b give the same cause for an upgrade's waiting, or are both nil, so that each wait is
// logged only once. If the period for which a new binary must stay healthy (Soaking) is prolonged, which changes Owner,
// it counts as a new wait, because the announced length no longer holds.
func sameWait(a, b *tracking.Waiting) bool {
	if a == nil || b == nil {
		return a == b
	}

	sameCause := a.Reason == b.Reason && a.Member == b.Member && a.Gate == b.Gate
	reworded := a.Owner != b.Owner || a.Message != b.Message
	prolonged := a.Reason == reasons.Soaking && reworded
	return sameCause && !prolonged
}

// reportAdvice reports the server's findings and next steps when the run begins to need an operator. That is so if
// there is a problem, and the server suggests something better than watching.
func (r *Reporter) reportAdvice() {
	s := &r.latest
	sit := situation.In(s)
	hasProblem := sit.Severity == situation.Warning || sit.Severity == situation.Critical
	if !situation.Working(s) || !hasProblem || len(sit.Next) == 0 || isWatch(sit.Next[0]) {
		r.advice = ""
		return
	}
	if sit.Headline == r.advice {
		return
	}

	// In a large run, one member after another may have the same problem.
	v := r.view()
	if v.Brief && s.Paused == nil && !r.isFirst("advice "+sit.Findings[0].Topic) {
		return
	}

	r.advice = sit.Headline
	steps := slices.DeleteFunc(slices.Clone(sit.Next), isWatch)
	problem := findingLines(v, sit.Findings[0])
	e := event{
		object: jsonSituation{jsonNow("situation"), sit},
		lines:  r.stamped(problem[0]),
		live:   slices.Concat(problem, StepLines(v, s, steps)),
	}
	if situation.Held(s) { // any other verdict is printed with the result
		e.lines = r.stamped(canaryPlain(v, *s.Analysis))
	}
	e.lines = append(e.lines, stepsPlain(v, s, steps)...)
	r.emit(e)
}

// HasAdvised reports whether the next steps for the latest status have been shown.
func (r *Reporter) HasAdvised() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.advice != "" && r.out.Format != Silent
}

// isWatch reports whether step only suggests watching the run.
func isWatch(step situation.Step) bool { return slices.Contains(step.Command, "--watch") }

// Lost reports that no server responds. The caller repeats it for each retry.
func (r *Reporter) Lost(o Outage) {
	r.mu.Lock()
	defer r.mu.Unlock()

	last := r.latest
	r.activity = func(v term.View) string { return describeOutage(v, &last, o) }
	outage := o.Since.String() // identifies it

	var e event
	switch cutOff := cutOffOutageText(o); {
	case cutOff != "" && r.isFirst("cut off "+outage):
		e = r.note("connection lost:", cutOff)
	case o.Tries > 0: // a retry only changes the activity
	case !o.Planned:
		e = r.note("connection lost:", causeText(o.Err)+"; the "+o.Run+" continues, trying "+o.Targets+" again")
	case o.Single:
		e.lines = r.stamped("watching " + o.Product + " is restarting; waiting for it")
	}
	if o.Tries == 0 {
		e.object = jsonConnection{jsonHead: jsonNow("connection"), State: "lost", Planned: o.Planned,
			Error: o.Err.Error()}
	}
	r.emit(e)

	if advice := hangAdvice(r.view(), &last, o); advice != nil && r.isFirst("hangs "+outage) {
		r.emit(event{lines: r.stamped(strings.Join(advice, "")), live: advice})
	}
}

// Found reports that the connection to a server is restored after the outage o.
func (r *Reporter) Found(o Outage) {
	r.mu.Lock()
	defer r.mu.Unlock()

	var e event
	if text := foundText(o); text != "" {
		e = r.note("watching", text)
	}
	e.object = jsonConnection{
		jsonHead: jsonNow("connection"), State: "back", Planned: o.Planned, Through: o.Through, Missed: o.Missed,
	}
	r.emit(e)
}

// note returns an event for a message of the command itself. On a terminal it aligns with the lines of the event log,
// but has no time, because earlier lines may still arrive after it.
func (r *Reporter) note(word, text string) event {
	return event{
		lines: r.stamped(word + " " + text),
		live:  lineText(r.view(), "", tracking.Line{Type: word, Text: text}),
	}
}
