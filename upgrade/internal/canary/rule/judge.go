package rule

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// MaxTrial is how long the analysis can prolong a trial.
const MaxTrial = 10 * time.Minute

const (
	windowSeconds, windowRequests = 5, 60 // a window has at least both
	canarySeconds, canaryWindows  = 60, 2 // the evidence that a canary needs

	alarmScore, maxScore = 8, 12
	latencyFactor        = 3
	warmUpFactor         = 3
)

// A Verdict is the state of the evidence. A greater one is worse.
type Verdict int

const (
	Fine     Verdict = iota // also without traffic
	Doubt                   // something has begun that may lead to one of the others
	Degraded                // alarm, and hold the run
	Failed                  // roll back
)

// A Finding is a Verdict with its cause. Only Degraded and Failed have one.
type Finding struct {
	Verdict Verdict
	Text    string // continues a sentence that begins with the version, and has no path
	Route   string // the one that is affected, if there is one; it may contain secrets
	Hangs   bool   // requests get no response
}

// Worse returns other if that has a worse verdict, and otherwise f.
func (f Finding) Worse(other Finding) Finding {
	if other.Verdict > f.Verdict {
		return other
	}
	return f
}

// A score rises slowly with bad windows, and falls quickly with good ones.
type score struct {
	points int
	text   string // about the last bad window
}

// add returns bad.
func (s *score) add(bad bool) bool {
	if bad {
		s.points = min(s.points+1, maxScore)
	} else {
		s.points = max(s.points-2, 0)
	}
	return bad
}

func (s score) finding() Finding {
	switch {
	case s.points >= alarmScore:
		return Finding{Verdict: Degraded, Text: s.text}
	case s.points > 0:
		return Finding{Verdict: Doubt}
	}
	return Finding{}
}

// A window has the counts of some seconds, and what the previous binary would have had for the same mix of routes.
type window struct {
	traffic.Counts
	seconds                  int
	oldFailed, oldLogLatency float64
}

func (w *window) add(other window) {
	w.Add(other.Counts)
	w.oldFailed, w.oldLogLatency = w.oldFailed+other.oldFailed, w.oldLogLatency+other.oldLogLatency
}

type route struct {
	name string
	old  Profile
	drought
}

// A Judge compares a new binary with the Baseline of the previous one.
type Judge struct {
	// Leads is set while the member leads others. It then does work that the baseline lacks, so its scores for latency
	// and resources stay as they are.
	Leads bool

	base    Baseline
	routes  []route // the usable ones
	now     int     // seconds since the binary became ready
	reached bool    // by any request

	total, tls, port drought

	current, suspect window // suspect is the sum since the error score was last zero
	windows          int
	errors, latency  score
	resources        [4]score
	peakRate         float32

	entries entryJudge
}

// New returns a Judge that has seen nothing yet.
func New(b Baseline) *Judge {
	j := &Judge{base: b}
	for _, name := range slices.Sorted(maps.Keys(b.Routes)) {
		if old := b.Routes[name]; old.usable() {
			j.routes = append(j.routes, route{name: name, old: old})
		}
	}
	j.base.Port.Dry = 0 // the drain was a silence
	return j
}

// Skip passes over a second in which failures prove nothing, and discards the droughts.
func (j *Judge) Skip() {
	j.now++
	for i := range j.routes {
		j.routes[i].clear()
	}
	j.total.clear()
	j.tls.clear()
	j.port.clear()
}

// Add takes the next second. It returns the finding, and the sum of the routes that count. While the application is
// still starting, the verdict is at most Doubt.
func (j *Judge) Add(s traffic.Sample, starting bool) (Finding, traffic.Counts) {
	j.now++
	starting = starting || j.now <= warmUpFactor*j.base.WarmUp
	second := j.count(s)
	if !starting {
		j.addToWindow(second)
	}
	f := j.judgeRoutes().Worse(j.judgePort(s)).Worse(j.errors.finding()).Worse(j.latency.finding())
	for _, r := range j.resources {
		f = f.Worse(r.finding())
	}
	if starting && f.Verdict > Doubt {
		f = Finding{Verdict: Doubt}
	}
	return f, second.Counts
}

// count adds s to the droughts, and returns its sum over the usable routes.
func (j *Judge) count(s traffic.Sample) (second window) {
	var other, total traffic.Counts
	for name, c := range s.Routes {
		if _, known := j.base.Routes[name]; !known || name == traffic.Other { // as the previous binary counted it
			other.Add(c)
		}
		total.Good += c.Good // on any route
	}
	for i := range j.routes {
		r, c := &j.routes[i], other
		if r.name != traffic.Other {
			c = s.Routes[r.name]
		}
		if r.add(j.now, c); r.old.Dry < dryAtEnd {
			total.Add(c)
		}
		second.add(window{
			Counts:        c,
			oldFailed:     float64(c.Ended()) * float64(r.old.Failed/r.old.Ended),
			oldLogLatency: float64(c.Good) * float64(r.old.LogLatency/r.old.Good),
		})
	}
	j.total.add(j.now, total)
	return second
}

// judgeRoutes looks for routes on which successful responses have stopped.
func (j *Judge) judgeRoutes() (f Finding) {
	var established, refusing, refusingForLong int
	for _, r := range j.routes {
		if r.barren > 0 && r.refused() {
			refusing++
		}
		if !r.old.established() || r.name == traffic.Other { // any client can add failures there
			continue
		}
		established++
		switch here := r.judge(j.now, r.old, "has not served a request successfully on one route"); {
		case !r.refused():
			here.Route = r.name
			f = f.Worse(here)
		case here.Verdict > Doubt:
			refusingForLong++
		}
	}
	if 2*refusingForLong > established {
		f = f.Worse(Finding{Verdict: Degraded, Text: "rejects all requests on most of its routes"})
	}
	if !j.base.HasTraffic() {
		return f
	}
	if !j.total.refused() || refusing >= min(2, len(j.routes)) { // one of several routes may have been removed
		f = j.total.judge(j.now, j.base.Total, "has not served any request successfully").Worse(f)
	}
	if f.Verdict == Failed && j.total.barren > 0 && j.total.lastGood > onset && j.total.lastGood < j.now-onset {
		f.Verdict = Degraded // a later outage has hit a route that had no requests before
	}
	return f
}

// judgePort looks for clients that cannot reach the application. The first request that does settles the question.
func (j *Judge) judgePort(s traffic.Sample) (f Finding) {
	if j.reached = j.reached || s.Reached; j.reached || !j.base.HasTraffic() {
		return f
	}
	j.tls.add(j.now, attempt(s.FailedHandshakes, false))
	j.port.add(j.now, attempt(s.PortLost, false))
	if j.base.TLS.established() {
		f = j.tls.judge(j.now, j.base.TLS, "has failed every TLS handshake")
	}
	if j.base.Port.established() {
		f = f.Worse(j.port.judge(j.now, j.base.Port, "has closed a port of the previous binary, and has had no request"))
	}
	return f
}

// addToWindow scores the error rate and the latency whenever a window is full.
func (j *Judge) addToWindow(second window) {
	j.current.add(second)
	if j.current.seconds++; j.current.seconds < windowSeconds || j.current.Ended() < windowRequests {
		return
	}
	w := j.current
	j.current, j.windows = window{}, j.windows+1
	if j.errors.points == 0 {
		j.suspect = window{}
	}
	j.suspect.add(w)
	// A small window that misses the limit by a single failure is no evidence either way.
	failed, limit := float64(w.Failed), 2*w.oldFailed+0.01*float64(w.Ended())
	borderline := failed <= limit && failed > max(limit-1, w.oldFailed)
	if !borderline && j.errors.add(failed > limit) {
		percent := 100 / float64(j.suspect.Ended())
		j.errors.text = fmt.Sprintf("fails %.1f%% of its requests, up from %.1f%%",
			float64(j.suspect.Failed)*percent, j.suspect.oldFailed*percent)
	}
	good := float64(w.Good)
	if !j.Leads && j.latency.add(w.LogLatency-w.oldLogLatency > good*math.Log(latencyFactor)) {
		j.latency.text = fmt.Sprintf("takes %v for a request, up from %v",
			traffic.Exp(w.LogLatency/good).Round(time.Millisecond),
			traffic.Exp(w.oldLogLatency/good).Round(time.Millisecond))
	}
}

// Scored reports whether the error rate has been compared at least once.
func (j *Judge) Scored() bool { return j.windows > 0 }

// Enough reports whether a canary has been observed for long enough.
func (j *Judge) Enough() bool { return j.now >= canarySeconds && j.windows >= canaryWindows }
