package rule

import (
	"maps"
	"math"
	"slices"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// A Judge compares a new binary with the Baseline of the previous one.
type Judge struct {
	// Leads is set while the member leads others. It then does work that the baseline lacks, so its scores for latency
	// and resources stay as they are.
	Leads bool

	// OnlyOutages limits the findings to routes that only fail. It suits a baseline that is old, or is of a newer version,
	// whose other routes, content and speed the binary need not have.
	OnlyOutages bool

	// Standby is set while the old process of a hand-over would take the clients if the binary stepped aside.
	Standby bool

	base     Baseline
	routes   []*route // the usable ones
	accepted []string // see Accept

	suspectsOutage bool // see Suspect

	now                        int  // seconds since the binary became ready, without the time aside
	firstRequest, firstSuccess int  // the second of each, on any of routes; 0 before
	servedAt                   int  // when Served became true
	reached                    bool // a request has reached the application
	degradedAt                 int  // the last second with that verdict or a worse one; 0 if there was none

	asideLeft, secondsAside int // the time for which the standby has the clients: from now on, and so far

	total, dropped, port failureStreak
	health               []*healthCheck

	current, suspect window // suspect is the sum since the error score was last zero
	windows          int
	errors, latency  score
	level            errorLevel
	resources        [resourceKinds]score
	peakRate         float32

	entries entryJudge
}

// New returns a Judge that compares a new binary with b, the previous binary's traffic. It judges only the routes that
// mostly succeeded in b, and weights each by its share of the successes or open streams.
func New(b Baseline) *Judge {
	j := &Judge{base: b, health: newHealthChecks(b)}
	j.base.Port.Streak = 0 // ignore the gap that the drain caused

	var allSuccesses, allStreams float32
	for _, name := range slices.Sorted(maps.Keys(b.Routes)) {
		old := b.Routes[name]
		if !old.usable() {
			continue
		}
		j.routes = append(j.routes, &route{
			name:   name,
			old:    old,
			pace:   b.pace(old),
			habits: newHabitCheck(old),
		})
		allSuccesses += old.Recent
		allStreams += old.Open
	}

	for _, r := range j.routes {
		r.inheritOutage(b.Total)

		ofSuccesses := r.old.Recent / max(allSuccesses, math.SmallestNonzeroFloat32)
		ofStreams := r.old.Open / max(allStreams, b.Total.Seconds, 1) // small for a route that is seldom open
		r.share = float64(max(ofSuccesses, ofStreams))
	}
	return j
}

// inheritOutage copies to r an outage of the whole previous binary, whose profile is total. It does so only for a rare
// route or one with open streams, which may not have shown that outage itself.
func (r *route) inheritOutage(total Profile) {
	mayHideOutage := !r.old.established() || r.old.Open >= 1
	if mayHideOutage && total.alreadyFailing() {
		r.old.Streak = total.Streak
	}
}

// Skip advances the clock by a second in which failures prove nothing, for example because the binary is not ready. It
// forgets the consecutive failures so far, unless the binary was recently degraded.
func (j *Judge) Skip() {
	j.asideLeft = 0
	if j.recentlyDegraded() {
		j.now++
		j.degradedAt++ // the skipped second does not count toward a recovery
		return
	}

	j.now++
	for _, r := range j.routes {
		r.successes.clear()
		r.habits.responses = 0
	}
	j.total.clear()
	j.dropped.clear()
	j.port.clear()
	for _, check := range j.health {
		check.answers.clear()
	}
}

// Add compares one more second of traffic with the baseline. s must be counted by the routes of Baseline.Watched. Add
// returns the current finding, and the sum over the judged routes. While the application is still starting, the verdict
// is at most Doubt.
func (j *Judge) Add(s traffic.Sample, starting bool) (Finding, traffic.Counts) {
	wasAside := j.Aside()
	if wasAside {
		j.secondsAside++
	} else {
		j.now++
	}
	warmingUp := starting || j.age() <= limits.WarmUpFactor*j.base.WarmUp

	sum := j.count(s, warmingUp)
	if !warmingUp && !wasAside {
		j.scoreWindow()
	}

	found := j.judgeTries(warmingUp).Worse(j.judgeAll(s))
	if warmingUp {
		found = found.atMost(Doubt)
	}
	if j.Aside() && found.Verdict != Failed {
		found = Finding{Verdict: Doubt} // an alarm would end the trial, and dismiss the standby
	}

	if found.Verdict >= Degraded {
		j.degradedAt = j.now
	} else if j.recentlyDegraded() {
		found.Verdict = Doubt // the failures could still return
	}
	return found, sum
}

// age returns the seconds since the binary became ready.
func (j *Judge) age() int { return j.now + j.secondsAside }

// judgeAll returns the worst finding after the sample s was counted.
func (j *Judge) judgeAll(s traffic.Sample) Finding {
	worst := j.judgeRoutes()
	if j.OnlyOutages {
		if worst.inherited {
			return j.Label(worst, finding.Inherited)
		}
		return worst
	}

	worst = worst.Worse(j.judgeSuspectedOutage())
	worst = worst.Worse(j.Label(j.judgePort(s), finding.Port))
	worst = worst.Worse(j.judgeHealthPaths(s))
	worst = worst.Worse(j.judgeErrors())
	worst = worst.Worse(j.Label(j.latency.finding(), finding.Latency))
	worst = worst.Worse(j.judgeChanges())
	for kind, key := range resourceKeys {
		worst = worst.Worse(j.Label(j.resources[kind].finding(), key))
	}
	return worst
}

// recentlyDegraded reports whether the binary was degraded so recently that the failures could still return. A single
// success does not prove recovery.
func (j *Judge) recentlyDegraded() bool {
	return j.degradedAt > 0 && j.now-j.degradedAt <= limits.RecoverySeconds
}

// count adds one second of the new binary's traffic to the evidence about each route and about the whole binary. It
// returns the sum over the judged routes. binaryStarting means that the whole binary is still starting or warming up.
func (j *Judge) count(s traffic.Sample, binaryStarting bool) (judgedSum traffic.Counts) {
	// streakInput feeds the failure streak of the whole binary. A success on any route, judged or not, ends that
	// streak.
	var streakInput traffic.Counts
	for _, counts := range s.Routes {
		streakInput.Good += counts.Good
	}

	for _, r := range j.routes { // the judged routes
		counts := s.Routes[r.name]
		judgedSum.Add(counts)
		r.habits.add(j.now, counts, binaryStarting)
		r.add(j.now, counts)

		if j.warmingUp(r) {
			continue // this route may need more time after a start, so its failures are still excused
		}
		if !r.old.alreadyFailing() {
			// This adds the route's failures. Its successes count twice, which is harmless, since one ends the streak.
			streakInput.Add(contributionToTotal(counts))
		}
		if !binaryStarting {
			j.addToWindow(r, counts) // the batch of requests whose error rate and latency are scored next
		}
	}
	j.total.add(j.now, streakInput, limits.StreakExpiry)

	j.noteFirstTraffic(judgedSum)
	return judgedSum
}

// noteFirstTraffic records the current second as that of the first request or the first success, or as that in which
// Served became true. sum has this second's counts on the judged routes.
func (j *Judge) noteFirstTraffic(sum traffic.Counts) {
	hasRequests := sum.Works() || sum.Begun > 0
	if j.firstRequest == 0 && hasRequests {
		j.firstRequest = j.now
	}
	if j.firstSuccess == 0 && sum.Works() {
		j.firstSuccess = j.now
	}
	if j.servedAt == 0 && j.hasServedEnoughRoutes() {
		j.servedAt = j.now
	}
}

// onsetEnd returns the latest second at which a failure streak may begin and still be blamed on the restart. It counts
// from the first request, because a load balancer may send that long after the restart.
func (j *Judge) onsetEnd() int { return max(0, j.firstRequest-1) + limits.OnsetSeconds }
