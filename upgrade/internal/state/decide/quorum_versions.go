package decide

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// This file answers which versions a quorum runs and rolls back to. Only runs change them, so the history and the
// members' reports tell, and the record names no target.

func (*quorumRules) isTarget(string) bool { return false }

func (*quorumRules) setTarget(*runstate.Run) {}

func (*quorumRules) versionToExpect(recorded string) string { return recorded }

func (*quorumRules) versionsShowHistory(*runstate.Run) bool { return true }

func (q *quorumRules) RanAtStart() []string { return q.Run.Ran }

func (*quorumRules) ranBefore(string) string { return "" }

func (*quorumRules) predecessorOf(string) (replaced string, known bool) { return "", false }

func (*quorumRules) isAlternativeTarget(string, string) bool { return false }

// rollbackAbandoned reports whether the run is a rollback that was cancelled or dismissed after it had reached only
// some of the members. The history would take its target for a release that has stopped halfway.
func (q *quorumRules) rollbackAbandoned() bool {
	v := q.view()

	run := &v.Run
	if run.Status != tracking.None || Succeeded(run) {
		return false
	}
	return v.rollbackHasTakenEffect() && v.AnyRuns(run.From)
}

// historyAfterFailedRollback is the same as after a rollback that has stopped halfway.
func (q *quorumRules) historyAfterFailedRollback() []string {
	return []string{q.Run.Archive.Version, q.Run.From}
}

func (*quorumRules) commitBarsOlder() bool { return false }

func (*quorumRules) barOlder(*runstate.Run, string) {}

func (*quorumRules) runsCommittedVersion() bool { return true }

func (*quorumRules) checkRetractable(string) error {
	return &api.Refusal{
		Kind:    api.Conflict,
		Reason:  reasons.NotRetractable,
		Message: "this server is not in a fleet, so NoWayBack applies only to its own data",
		Remedy:  "install a fixed release",
	}
}
