package rule

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// A load balancer drops a server whose health path fails, and then sends none of the requests that could show a fault.
// So the answers on those paths are judged, although they do not count as traffic.

const maxHealthPaths = 16

// A HealthPath summarizes the answers on one health path. Times are in seconds.
type HealthPath struct {
	Good     int     `json:"good,omitempty"`     // seconds with 2xx since the last other answer
	Unsteady bool    `json:"unsteady,omitempty"` // there was another answer, apart from a warm-up
	Gap      float32 `json:"gap,omitempty"`      // the longest recent time between two checks
	Idle     int     `json:"idle,omitempty"`     // the time since the last check
	WarmUp   int     `json:"warm_up,omitempty"`  // the time from readiness to the last answer before the first 2xx
}

// add adds one second. age is the time since the binary became ready.
func (p *HealthPath) add(c traffic.Counts, age int) {
	p.Idle++
	if c.Ended() == 0 {
		return
	}
	p.Gap = max(p.Gap*gapDecay, float32(min(p.Idle, 2*limits.MaxHealthGap)))
	p.Idle = 0

	warmsUp := p.Good == 0 && !p.Unsteady && age <= limits.MaxWarmUpSeconds
	switch {
	case c.Good == c.Ended():
		p.Good++
		p.Unsteady = p.Unsteady && p.Good < limits.BaselineSeconds
	case warmsUp:
		p.WarmUp = age
	default:
		p.Good = 0
		p.Unsteady = true
	}
}

// gapDecay is the weight that HealthPath.Gap keeps at each check.
const gapDecay = 0.95

// steady reports whether the path is checked regularly, and always answers with 2xx.
func (p HealthPath) steady() bool {
	regular := p.Gap <= limits.MaxHealthGap && p.Idle <= limits.MaxHealthGap
	return regular && p.Good >= limits.MinHealthChecks && !p.Unsteady
}

// addHealthChecks adds one second of answers, by path, to the baseline.
func (h *History) addHealthChecks(answers map[string]traffic.Counts) {
	for path := range answers {
		if _, known := h.b.Health[path]; !known {
			h.addHealthPath(path)
		}
	}
	for path, profile := range h.b.Health {
		profile.add(answers[path], h.age)
		h.b.Health[path] = profile
	}
}

// addHealthPath adds an empty entry for path. If there are too many, as after a scan, it first removes the one that has
// been idle longest. A steady one stays.
func (h *History) addHealthPath(path string) {
	if h.b.Health == nil {
		h.b.Health = map[string]HealthPath{}
	}

	if len(h.b.Health) >= maxHealthPaths {
		evicted := ""
		for other, profile := range h.b.Health {
			if !profile.steady() && profile.Idle >= h.b.Health[evicted].Idle {
				evicted = other
			}
		}
		if evicted == "" {
			return
		}
		delete(h.b.Health, evicted)
	}
	h.b.Health[path] = HealthPath{}
}

// FailingHealthPaths returns the keys of the health paths that are being checked, and whose last answer was no 2xx. On
// a member that is ready, such a path reports a role.
func (b Baseline) FailingHealthPaths() (keys []string) {
	for _, path := range slices.Sorted(maps.Keys(b.Health)) {
		profile := b.Health[path]
		if profile.Good == 0 && profile.Idle <= limits.MaxHealthGap {
			keys = append(keys, finding.RouteKey(path))
		}
	}
	return keys
}

// A healthCheck tracks how the new binary answers one steady health path of the baseline.
type healthCheck struct {
	path    string
	old     HealthPath
	answers failureStreak
}

// newHealthChecks returns the checks for the steady health paths of b.
func newHealthChecks(b Baseline) (checks []*healthCheck) {
	for _, path := range slices.Sorted(maps.Keys(b.Health)) {
		if old := b.Health[path]; old.steady() {
			checks = append(checks, &healthCheck{path: path, old: old})
		}
	}
	return checks
}

// IgnoreHealthPaths stops judging the health paths with those keys.
func (j *Judge) IgnoreHealthPaths(keys []string) {
	if len(keys) == 0 {
		return
	}
	j.health = slices.DeleteFunc(j.health, func(check *healthCheck) bool {
		return slices.Contains(keys, finding.RouteKey(check.path))
	})
}

// judgeHealthPaths adds the health checks of s, and returns the worst finding about them.
func (j *Judge) judgeHealthPaths(s traffic.Sample) Finding {
	var worst Finding
	for _, check := range j.health {
		check.answers.add(j.now, s.Health[check.path], limits.MaxHealthGap)

		found := check.judge(j.now)
		if j.age() <= limits.WarmUpFactor*check.old.WarmUp {
			found = found.atMost(Doubt)
		}
		if found.Verdict != Fine {
			worst = worst.Worse(j.Label(found, finding.OnRoute(finding.Health, check.path)))
		}
	}
	return worst
}

// judge returns the finding about the answers since the last 2xx.
func (h *healthCheck) judge(now int) Finding {
	streak := &h.answers
	if streak.failedSeconds == 0 {
		return Finding{}
	}

	// The streak must span a check of the load balancer, because any other client can get 401 or 403.
	needed := max(limits.MinStreakSeconds, int(h.old.Gap))
	length := streak.last - streak.first
	streak.conclusive = length >= needed

	neverAnswered := streak.lastGood == 0
	if !streak.conclusive {
		stillChecked := now-streak.last <= needed+limits.WindowSeconds
		if stillChecked && (neverAnswered || streak.failedSeconds >= limits.AlreadyFailing) {
			return Finding{Verdict: Doubt}
		}
		return Finding{}
	}

	lasted := time.Duration(length) * time.Second
	if neverAnswered && streak.refused() {
		text := fmt.Sprintf("has answered a health path with 3xx, 401, 403 or 404 for %v", lasted)
		return Finding{Verdict: Failed, Text: text, Route: h.path}
	}
	return Finding{Verdict: Degraded, Text: fmt.Sprintf("has failed a health path for %v", lasted), Route: h.path}
}
