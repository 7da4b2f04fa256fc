package tracking

import "time"

// An Analysis is the result of canary analysis on one member: how the new binary serves its clients, compared with the
// previous binary. Its text may name a pattern of the router, but no request path. See docs/reference/canary.md.
type Analysis struct {
	// Run identifies the analyzed upgrade by the ID of its first attempt.
	Run string `json:"run"`

	// Member is the ID of the analyzed member.
	Member string `json:"member"`

	// Version is the version of the new binary.
	Version string `json:"version"`

	// Verdict is the conclusion of the analysis: one of the Verdict constants, such as [VerdictPassed].
	Verdict string `json:"verdict"`

	// At is the time of the measurement.
	At time.Time `json:"at"`

	// Leader is set if the member was judged as the leader. Before is then the traffic of the old leader.
	Leader bool `json:"leader,omitempty"`

	// Crashes is the number of crashes of the new binary, if they are the reason for the verdict.
	Crashes int `json:"crashes,omitempty"`

	// Final is set if no later result supersedes the verdict, so that only an operator ends its alarm.
	Final bool `json:"final,omitempty"`

	// Findings has an opaque key for each finding that Text describes, the main one first. An operator who resumes accepts
	// these. With [VerdictNotJudged], the keys are of routes that only fail on this member.
	Findings []string `json:"findings,omitempty"`

	// LastGood is set if the binary is degraded only in comparison with this earlier version. Such a verdict holds no run.
	LastGood string `json:"last_good,omitempty"`

	// Text explains the verdict. It continues a sentence that begins with Version, such as "fails 5.2% of its
	// requests".
	Text string `json:"text"`

	// Before is the traffic that the previous binary served, in up to its last ten minutes.
	Before Traffic `json:"before"`

	// After is the traffic that the new binary served, in up to the last ten minutes.
	After Traffic `json:"after"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

// Values of [Analysis.Verdict], the result of comparing a new binary's traffic with that of the previous one.
const (
	VerdictPending   = "pending"    // the trial continues until there is enough evidence
	VerdictPassed    = "passed"     // requests were served as well as before
	VerdictNotJudged = "not-judged" // there was no successful request to compare
	VerdictDegraded  = "degraded"   // the new binary does worse, and stays installed
	VerdictFailed    = "failed"     // successful responses stopped with the restart, and the member rolls back
)

// Traffic counts the requests of one member over a period. Health checks and unknown paths are not included.
type Traffic struct {
	// Seconds is the length of the period.
	Seconds int `json:"seconds"`

	// Requests is the number of requests in the period.
	Requests int64 `json:"requests"`

	// Failed counts the requests that ended with a 5xx status, a panic, an error or no response.
	Failed int64 `json:"failed"`

	// Rejected counts the requests that got a 4xx status, and redirected GET requests.
	Rejected int64 `json:"rejected"`

	// Latency is the geometric mean duration of the successful requests, or 0 if there were none.
	Latency time.Duration `json:"latency_ns"`

	// Series divides the period into equal parts, the oldest first. It is omitted from runs and their history.
	Series []TrafficPoint `json:"series,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

// A TrafficPoint counts the requests in one interval of [Traffic.Series].
type TrafficPoint struct {
	// Requests is the number of requests in the interval.
	Requests int64 `json:"requests"`

	// Failed counts the requests that ended with a 5xx status, a panic, an error or no response.
	Failed int64 `json:"failed,omitempty"`

	// Rejected counts the requests that got a 4xx status, and redirected GET requests.
	Rejected int64 `json:"rejected,omitempty"`

	// Latency is the geometric mean duration of the successful requests, or 0 if there were none.
	Latency time.Duration `json:"latency_ns,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}
