package tracking

import "time"

// An Analysis is the result of canary analysis on one member: how the new binary serves its clients, compared with the
// previous binary. Its text may name a pattern of the router, but no request path. See docs/reference/canary.md.
type Analysis struct {
	// Run identifies the analyzed upgrade by its [Run.Chain].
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
	// these.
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

// A RunAnalysis is the cluster-wide state of canary analysis in one run. The leader derives it from the [Analysis] of
// each member.
type RunAnalysis struct {
	// Of is the ID of the run that this value belongs to. Ignore the value in any other run: a binary that does not
	// know it may have carried it over.
	Of string `json:"of"`

	// Evidence is the Analysis of the member that failed or is degraded, or else of the first that was judged.
	Evidence *Analysis `json:"evidence,omitempty"`

	// Alarm is the message of the alarm that is active while at least a quarter of the analyzed members serve worse
	// than before their upgrade. It is "" otherwise.
	Alarm string `json:"alarm,omitempty"`

	// AlarmAt is when the current alarm began.
	AlarmAt time.Time `json:"alarm_at,omitzero"`

	// Degraded lists the first 200 members whose new binary served worse than the previous one during the alarm. Each
	// counts as degraded until it reports a better verdict, even if it has left the cluster.
	Degraded []string `json:"degraded,omitempty"`

	// Held means that the coordinator has paused the run for the alarm. If an operator resumes the run, Held stays set,
	// and only another finding pauses the run again. A resume after the end of the run sets it too.
	Held bool `json:"held,omitempty"`

	// Accepted has the [Analysis.Findings] of earlier alarms that an operator has overruled, and AcceptedCrashes their
	// highest [Analysis.Crashes].
	Accepted        []string `json:"accepted,omitempty"`
	AcceptedCrashes int      `json:"accepted_crashes,omitempty"`

	// Deferred lists the members that canary analysis has rolled back ([VerdictFailed]), and that get a second attempt
	// at the end of the run.
	Deferred []string `json:"deferred,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

// Analyzed returns the state of canary analysis in r. If r.Analysis was left over from another run, it returns an empty
// state for r instead.
func (r Run) Analyzed() RunAnalysis {
	if r.Analysis.Of != r.ID {
		return RunAnalysis{Of: r.ID}
	}
	return r.Analysis
}
