package rule

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// This file has the helpers with which tests describe traffic, and check findings.

type routes = map[string]traffic.Counts

// A workload returns the traffic of each second, counted from 0.
type workload = func(second int) traffic.Sample

// good returns n successful requests.
func good(n int64, latency time.Duration) traffic.Counts {
	return traffic.Counts{Begun: n, Good: n, LogLatency: float64(n) * traffic.Log(latency), Slowest: latency}
}

// inspected returns c with the outline of its inspected response.
func inspected(c traffic.Counts, outline *traffic.Outline) traffic.Counts {
	c.Outline = outline
	return c
}

// sampleOf returns one second with those counts.
func sampleOf(r routes) traffic.Sample { return traffic.Sample{Routes: r, Reached: len(r) > 0} }

// repeat returns traffic that is s in every second.
func repeat(s traffic.Sample) workload {
	return func(int) traffic.Sample { return s }
}

// steady returns traffic that has the same counts in every second.
func steady(r routes) workload { return repeat(sampleOf(r)) }

// from returns traffic that follows before until the second at, and then after.
func from(at int, before, after workload) workload {
	return func(second int) traffic.Sample {
		if second < at {
			return before(second)
		}
		return after(second)
	}
}

// baselineOf returns the baseline of a binary that has had the traffic old for that many seconds.
func baselineOf(old workload, seconds int) Baseline {
	var history History
	for second := range seconds {
		history.Add(old(second), true)
	}
	return history.Baseline()
}

// lastFinding feeds a Judge for that many seconds, and returns the last finding.
func lastFinding(j *Judge, load workload, seconds int) (found Finding) {
	for second := range seconds {
		found, _ = j.Add(load(second), false)
	}
	return found
}

// worstFinding feeds a Judge for that many seconds. It returns the first finding with the worst verdict, and its
// second.
func worstFinding(j *Judge, load workload, seconds int) (worst Finding, at int) {
	for second := range seconds {
		found, _ := j.Add(load(second), false)
		if found.Verdict > worst.Verdict {
			worst = found
			at = second + 1
		}
	}
	return worst, at
}

var verdictNames = map[Verdict]string{Fine: "Fine", Doubt: "Doubt", Degraded: "Degraded", Failed: "Failed"}

// wantVerdict fails the test unless got has the verdict want.
func wantVerdict(t *testing.T, got Finding, want Verdict) {
	t.Helper()
	if got.Verdict != want {
		t.Errorf("verdict = %s, want %s; finding: %+v", verdictNames[got.Verdict], verdictNames[want], got)
	}
}

// wantText fails the test unless the text of got contains want.
func wantText(t *testing.T, got Finding, want string) {
	t.Helper()
	if !strings.Contains(got.Text, want) {
		t.Errorf("text = %q, want it to contain %q", got.Text, want)
	}
}
