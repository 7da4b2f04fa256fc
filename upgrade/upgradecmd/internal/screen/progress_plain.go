package screen

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

const (
	heartbeat  = time.Minute      // interval between lines while nothing happens
	uploadBeat = 30 * time.Second // interval between lines during a slow upload
)

// A plainReporter prints one timestamped line for each event, and never redraws.
type plainReporter struct {
	print        func(lines ...string)
	mu           sync.Mutex
	what         string // the current activity, for the heartbeat
	since        time.Time
	latest       api.Status
	ahead        time.Duration
	last         time.Time // time of the last output
	beat         time.Time // time of the upload's start, or of the last line about it
	waiting      *tracking.Waiting
	skewReported bool
	started      bool // this command has already reported the start of the run
	held         bool // canary analysis has paused the run, and the output says so

	view    func(server time.Duration) term.View
	silence time.Time // start of the outage for which the put-back command was shown
	cutOff  time.Time // the start of the outage whose lost quorum or database was reported

	stop    chan struct{}
	stopped sync.WaitGroup
}

// NewPlainReporter returns the Reporter for --progress=plain. The caller must close it.
func NewPlainReporter(s Output) Reporter {
	r := &plainReporter{
		print: s.Print,
		view:  s.OutView,
		stop:  make(chan struct{}),
		last:  time.Now(),
		since: time.Now(),
	}

	r.stopped.Go(func() {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-r.stop:
				return
			case <-tick.C:
				r.mu.Lock()
				r.pulse()
				r.mu.Unlock()
			}
		}
	})
	return r
}

func (r *plainReporter) Close() {
	close(r.stop)
	r.stopped.Wait()
}

// pulse is called every second. It prints a "still ..." line after a minute without output, to show that the command is
// alive. In a large cluster, where short waits are not logged, it also reports a wait once it has become long.
func (r *plainReporter) pulse() {
	now := time.Now()
	v := r.view(r.ahead)

	if r.hasUnreportedLongWait(v) {
		r.waiting = r.latest.Waiting
		r.say("waiting " + waitingPlain(v, r.waiting))
	}

	if now.Sub(r.last) >= heartbeat && r.what != "" {
		r.say(r.heartbeatText(v, now.Add(r.ahead)))
	}
}

// hasUnreportedLongWait reports whether a large run has been waiting for long, and the output does not say so yet.
func (r *plainReporter) hasUnreportedLongWait(v term.View) bool {
	wait := r.latest.Waiting
	if !v.Brief || wait == nil || situation.Soaking(&r.latest) {
		return false
	}
	return v.Now.Sub(wait.Since) >= situation.LongWait && !sameWait(r.waiting, wait)
}

// heartbeatText describes what the command is still doing or waiting for, at the server's time now.
func (r *plainReporter) heartbeatText(v term.View, now time.Time) string {
	if r.waiting != nil {
		sentences := []string{"still waiting, " + term.SpanText(now.Sub(r.waiting.Since))}
		sentences = append(sentences, rescueLines(v, &r.latest)...)
		return strings.Join(sentences, ". ")
	}

	text := "still " + r.what
	if v.Brief && r.latest.Status == string(tracking.Working) {
		return text + ", " + progressSummary(&r.latest)
	}

	for _, m := range r.latest.Members {
		if !situation.InFlight(m.State) {
			continue
		}
		text += ", " + term.Clean(m.ID) + " " + TurnWord(m.State)
		if m.Since != nil {
			text += " for " + term.SpanText(now.Sub(*m.Since))
		}
	}
	return text
}

// say prints text with a timestamp in the server's time.
func (r *plainReporter) say(text string) {
	r.last = time.Now()
	r.print(term.Stamp(r.last.Add(r.ahead)) + " " + text)
}

// Doing records the command's current activity. It is printed only in the heartbeat line after a minute without output.
func (r *plainReporter) Doing(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if text != r.what {
		r.what = text
		r.since = time.Now()
		r.last = time.Now()
	}
}

// Done prints a completed step of the command. It remembers a "started" step, so that the server's log line for the
// same event is not printed too.
func (r *plainReporter) Done(s Step) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.started = r.started || s.Word == "started"
	gap := " "
	if len(s.Word) > 8 { // as on a terminal
		gap = ": "
	}
	r.say(s.Word + gap + s.Text)
}

// Sending prints the progress of an upload periodically, so that a quick one gets no line besides its result. to names
// the receiving server.
func (r *plainReporter) Sending(sent, total int64, to string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()

	if r.beat.IsZero() {
		r.beat = now
		r.what = "uploading"
	}

	switch {
	case total <= 0: // without a size, there is no percentage to report
	case sent == total:
		r.what = "staging"
	case now.Sub(r.beat) >= uploadBeat:
		r.beat = now
		r.say(fmt.Sprintf("upload %d%% of %s to %s", sent*100/total, term.SizeText(total), to))
	}
}

// Status logs what is new in s, which arrived at the local time heard: clock skew, the start or end of a wait, and
// a pause by canary analysis.
func (r *plainReporter) Status(s api.Status, heard time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.latest = s
	r.ahead = Skew(s.ObservedAt, heard)
	r.what = term.Clean(s.Status)
	if r.ahead != 0 && !r.skewReported {
		r.skewReported = true
		r.say("clock " + skewText(s.ObservedBy, r.ahead))
	}

	v := r.view(r.ahead)
	r.reportWait(v, s.Waiting)

	// Any other verdict is printed with the result.
	held := situation.Held(&s)
	if held && !r.held {
		r.say(canaryPlain(v, *s.Analysis))
		r.print(stepsPlain(v, &s, situation.Of(&s, v.Now).Next)...)
	}
	r.held = held
	if held {
		r.what = "paused by canary analysis" // for the heartbeat line
	}
}

// reportWait records what the run is waiting for, and logs if a wait has begun or ended.
func (r *plainReporter) reportWait(v term.View, current *tracking.Waiting) {
	previous := r.waiting
	if v.Brief && !sameWait(previous, current) {
		current = nil // a large run always waits for some turn; pulse reports long waits
	}
	r.waiting = current

	switch {
	case current != nil && !sameWait(previous, current):
		r.say("waiting " + waitingPlain(v, current))
	case current == nil && previous != nil && !isRoutine(previous): // the next event shows the end of a routine wait
		r.say("waited " + term.SpanText(time.Now().Add(r.ahead).Sub(previous.Since)))
	}
}

// Line prints a line of the upgrade's event log, unless the command reports that event itself.
func (r *plainReporter) Line(l tracking.Line) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch l.Type {
	case "run.finished", "run.failed":
		return // the final result reports this, with advice
	case "run.started":
		if r.started {
			return
		}
	}
	r.last = time.Now()
	r.print(linePlain(l))
}

// Lost prints that the connection to the server was lost, and is called again for each retry. If a restart is overdue,
// it prints once per outage how to roll back locally.
func (r *plainReporter) Lost(o Outage) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.adviseOncePerOutage(o)

	switch {
	case cutOffOutageText(o) != "" && r.cutOff != o.Since:
		// A lost quorum or database is also reported once per outage.
		r.cutOff = o.Since
		r.say("connection lost: " + cutOffOutageText(o))
	case o.Tries > 0:
		r.what = "trying " + o.Targets // a retry only changes the heartbeat line
	case o.Planned && o.Single:
		r.say("watching " + o.Product + " is restarting; waiting for it")
	case !o.Planned:
		r.say("connection lost: " + causeText(o.Err) + "; the " + o.Run + " continues, trying " + o.Targets + " again")
	}
}

// adviseOncePerOutage prints how to roll back locally if a restart is overdue, unless the outage o has already got that
// advice. The caller holds r.mu.
func (r *plainReporter) adviseOncePerOutage(o Outage) {
	advice := hangAdvice(r.view(r.ahead), &r.latest, o)
	if advice != nil && r.silence != o.Since {
		r.silence = o.Since // identifies the outage
		r.say(strings.Join(advice, ""))
	}
}

// Found prints that the connection to a server is restored after the outage o.
func (r *plainReporter) Found(o Outage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if text := foundText(o); text != "" {
		r.say("watching " + text)
	}
}

// Aside calls write, which prints a message on stderr. Plain output has no live display to clear first.
func (r *plainReporter) Aside(write func()) { write() }
