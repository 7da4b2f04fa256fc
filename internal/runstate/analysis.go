package runstate

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// A RunAnalysis is the cluster-wide state of canary analysis in one run. The leader derives it from the
// [tracking.Analysis] of each member.
type RunAnalysis struct {
	// Of is the ID of the run that this value belongs to. Ignore the value in any other run: a binary that does not
	// know it may have carried it over.
	Of string `json:"of"`

	// Evidence is the Analysis of the member that failed or is degraded, or else of the first that was judged.
	Evidence *tracking.Analysis `json:"evidence,omitempty"`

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

	// Accepted has the [tracking.Analysis.Findings] of earlier alarms that an operator has overruled, and
	// AcceptedCrashes their highest [tracking.Analysis.Crashes].
	Accepted        []string `json:"accepted,omitempty"`
	AcceptedCrashes int      `json:"accepted_crashes,omitempty"`

	// Deferred lists the members that canary analysis has rolled back ([tracking.VerdictFailed]), and that get a second
	// attempt at the end of the run.
	Deferred []string `json:"deferred,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// Analyzed returns the state of canary analysis in r. If r.Analysis was left over from another run, it returns an empty
// state for r instead.
func (r Run) Analyzed() RunAnalysis {
	if r.Analysis.Of != r.ID {
		return RunAnalysis{Of: r.ID}
	}
	return r.Analysis
}
