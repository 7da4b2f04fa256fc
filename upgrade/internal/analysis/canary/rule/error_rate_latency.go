package rule

import (
	"fmt"
	"math"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// A score rises slowly with bad windows, and falls quickly with good ones.
type score struct {
	points int
	cause  Finding // describes the last bad window; has no verdict
}

// add raises the regression score by one for a measurement that is worse than the baseline allows, and otherwise lowers
// it by more, so that only a lasting regression raises the alarm.
func (s *score) add(bad bool) {
	if bad {
		s.points = min(s.points+1, limits.MaxScore)
	} else {
		s.points = max(s.points-limits.ScoreRelief, 0)
	}
}

// finding converts the score, which rises with each bad measurement, into a verdict: Degraded, with its cause, from
// limits.AlarmScore points, Doubt for fewer, and Fine for none.
func (s score) finding() Finding {
	switch {
	case s.points >= limits.AlarmScore:
		s.cause.Verdict = Degraded
		return s.cause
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

// add adds the request counts of other to w, along with the failures and latency that the previous binary would have
// had for them. It leaves w.seconds unchanged.
func (w *window) add(other window) {
	w.Add(other.Counts)
	w.oldFailed += other.oldFailed
	w.oldLogLatency += other.oldLogLatency
}

// addToWindow adds one second of a route to the current window (the batch of requests that is scored next), with the
// failures and latency that the previous binary would have had for those requests.
func (j *Judge) addToWindow(r *route, c traffic.Counts) {
	second := window{
		Counts:        c,
		oldFailed:     float64(c.Ended()) * float64(r.old.Failed/r.old.Ended),
		oldLogLatency: float64(c.Good) * float64(r.old.LogLatency/r.old.Good),
	}

	// Failures and latency that an operator has accepted on this route do not count against the binary.
	if r.mayFail {
		second.Failed = 0
	}
	if r.mayBeSlow {
		second.oldLogLatency = second.LogLatency
	}

	j.current.add(second)

	// The route's own latency check skips the time as leader, since a leader does work that the baseline lacks.
	if !j.Leads {
		r.latency.window.Add(c)
	}

	// A finding names the route that has contributed most to it.
	r.extraFailures += float64(second.Failed) - second.oldFailed
	r.extraLatency += second.LogLatency - second.oldLogLatency
}

// scoreWindow is called at the end of each second. When the current window (a batch of requests) has enough seconds and
// requests, it scores the error rate and latency against the baseline, and starts a new window.
func (j *Judge) scoreWindow() {
	j.current.seconds++
	if j.current.seconds < limits.WindowSeconds || j.current.Ended() < limits.WindowRequests {
		return
	}

	complete := j.current
	j.current = window{}
	j.windows++

	j.scoreErrors(complete)
	if !j.Leads { // a leader does work that the baseline lacks
		j.scoreLatency(complete)
	}

	for _, r := range j.routes {
		r.latency.scoreWindow(j.now, r.old)

		// Once a score is back at zero, no route is to blame for it any more.
		if j.errors.points == 0 {
			r.extraFailures = 0
		}
		if j.latency.points == 0 {
			r.extraLatency = 0
		}
	}
}

// scoreFailureCount reports whether w has too many failures, and adds that answer to the error score. A window that is
// worse than the baseline, and would exceed the limit with one more failure, is no evidence and is not scored.
func (j *Judge) scoreFailureCount(w window) (tooMany bool) {
	failed := float64(w.Failed)
	limit := limits.ErrorFactor*w.oldFailed + limits.ErrorMargin*float64(w.Ended())
	tooMany = failed > limit

	borderline := failed <= limit && failed > max(limit-1, w.oldFailed)
	if !borderline {
		j.errors.add(tooMany)
	}
	return tooMany
}

// scoreErrors compares the error rate of the complete window w with the previous binary's.
func (j *Judge) scoreErrors(w window) {
	// j.suspect sums the windows since the error score was last zero, for the rates that a finding reports.
	if j.errors.points == 0 {
		j.suspect = window{}
	}
	j.suspect.add(w)

	tooMany := j.scoreFailureCount(w)
	j.gradeErrors(w)

	if tooMany {
		j.errors.cause = j.describeErrorRate()
	}
}

// describeErrorRate returns a finding, without a verdict, that states the error rate of the suspect windows and that of
// the previous binary. It names the route with the most additional failures.
func (j *Judge) describeErrorRate() Finding {
	percent := 100 / float64(j.suspect.Ended())
	text := fmt.Sprintf("fails %.1f%% of its requests, up from %.1f%%",
		float64(j.suspect.Failed)*percent, j.suspect.oldFailed*percent)
	worst := j.worst(func(r *route) float64 { return r.extraFailures })
	return Finding{Text: text}.withRoute(worst)
}

// scoreLatency compares the latency of the complete window w with the previous binary's.
func (j *Judge) scoreLatency(w window) {
	// The latencies are sums of logarithms, so this compares their geometric means.
	successes := float64(w.Good)
	slow := w.LogLatency-w.oldLogLatency > successes*math.Log(limits.LatencyFactor)
	j.latency.add(slow)
	if !slow {
		return
	}

	mean := traffic.Exp(w.LogLatency / successes).Round(time.Millisecond)
	oldMean := traffic.Exp(w.oldLogLatency / successes).Round(time.Millisecond)
	text := fmt.Sprintf("takes %v for a request, up from %v", mean, oldMean)
	worst := j.worst(func(r *route) float64 { return r.extraLatency })
	j.latency.cause = Finding{Text: text}.withRoute(worst)
}

// Scored reports whether there were enough requests to compare the error rate with the previous binary's at least once.
func (j *Judge) Scored() bool { return j.windows > 0 }
