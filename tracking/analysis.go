package tracking

import "time"

// An Analysis is the result of canary analysis on one member: how the new binary serves its clients, compared with the
// previous binary. Its text may name a pattern of the router, but no request path. See docs/canary.md.
type Analysis struct {
	Run     string    `json:"run"` // Run.Chain of the upgrade
	Member  string    `json:"member"`
	Version string    `json:"version"` // of the new binary
	Verdict string    `json:"verdict"` // one of the Verdict constants
	At      time.Time `json:"at"`      // of the measurement

	// Leader is set if the member was judged as the leader. Before is then the traffic of the old leader.
	Leader bool `json:"leader,omitempty"`

	// Text explains the verdict. It continues a sentence that begins with Version, such as "fails 5.2% of its requests".
	Text string `json:"text"`

	Before Traffic `json:"before"` // up to the last ten minutes of the previous binary
	After  Traffic `json:"after"`  // up to the last ten minutes of the new one

	Extra Extra `json:"-"`
}

// The verdicts of an Analysis.
const (
	VerdictPending   = "pending"    // the trial continues until there is enough evidence
	VerdictPassed    = "passed"     // requests were served as well as before
	VerdictNotJudged = "not-judged" // there was no successful request to compare
	VerdictDegraded  = "degraded"   // the new binary does worse, and stays installed
	VerdictFailed    = "failed"     // successful responses stopped with the restart, and the member rolls back
)

// Traffic counts the requests of one member over a period. Health checks and unknown paths are not included.
type Traffic struct {
	Seconds  int           `json:"seconds"` // length of the period
	Requests int64         `json:"requests"`
	Failed   int64         `json:"failed"`     // with 5xx, a panic, an error or no response
	Rejected int64         `json:"rejected"`   // with 4xx, or a redirect of a GET
	Latency  time.Duration `json:"latency_ns"` // geometric mean of the successful requests; 0 if there were none

	// Series divides the period into equal parts, the oldest first. It is omitted from runs and their history.
	Series []TrafficPoint `json:"series,omitempty"`

	Extra Extra `json:"-"`
}

// A TrafficPoint is one part of the period of a Traffic, and has the same fields.
type TrafficPoint struct {
	Requests int64         `json:"requests"`
	Failed   int64         `json:"failed,omitempty"`
	Rejected int64         `json:"rejected,omitempty"`
	Latency  time.Duration `json:"latency_ns,omitempty"`

	Extra Extra `json:"-"`
}

// A RunAnalysis is what the coordinator has concluded from the Analysis of each member. It applies only to the run Of,
// because a binary that does not know this field may carry it into another run.
type RunAnalysis struct {
	Of string `json:"of"`

	// Evidence is the Analysis of the member that failed or is degraded, or else of the first that was judged.
	Evidence *Analysis `json:"evidence,omitempty"`

	// Alarm is set while at least a quarter of the judged members are degraded. AlarmAt is when that began.
	Alarm   string    `json:"alarm,omitempty"`
	AlarmAt time.Time `json:"alarm_at,omitzero"`

	// Degraded are the first 200 members that have been degraded during the alarm. Each counts as degraded until it
	// reports a better verdict, also if it is gone.
	Degraded []string `json:"degraded,omitempty"`

	// Held means that the coordinator has paused the run for the alarm. If an operator resumes the run, Held stays set,
	// and the run is not paused again. A resume after the end of the run sets it too.
	Held bool `json:"held,omitempty"`

	// Deferred are the members that rolled back with VerdictFailed, and get a second turn at the end of the run.
	Deferred []string `json:"deferred,omitempty"`

	Extra Extra `json:"-"`
}

// Analyzed returns r.Analysis if that belongs to r, and otherwise an empty one that does.
func (r Run) Analyzed() RunAnalysis {
	if r.Analysis.Of != r.ID {
		return RunAnalysis{Of: r.ID}
	}
	return r.Analysis
}
