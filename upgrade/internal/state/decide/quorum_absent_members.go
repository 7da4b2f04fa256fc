package decide

import (
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// This file answers what a quorum does about a member that cannot take part: it waits, until the member recovers or an
// operator excludes it.

func (*quorumRules) SkipsMembers() bool { return false }

func (*quorumRules) cannotTakeTurn(string) bool { return false }

func (*quorumRules) ExcuseMembers(checks []api.Check, _ tracking.Rollout) []api.Check { return checks }

func (*quorumRules) mayStayOutOfRollback() []string { return nil }

func (*quorumRules) LostMemberTimeLeft(tracking.Turn) (left time.Duration, ok bool) { return 0, false }

func (q *quorumRules) describeAbsent() string {
	return describeUnreachable(q.view().UnhealthyExcept(""))
}

// endStuckTurn revokes or fails turn if its member was removed from the cluster. Otherwise it returns the zero Step.
func (q *quorumRules) endStuckTurn(turn tracking.Turn) Step {
	v := q.view()

	if _, isMember := v.MemberOf(turn.Member); isMember {
		return Step{}
	}
	if turn.State == tracking.Granted {
		return v.dropTurn(turn.Member, "member.revoked", "turn revoked: it was removed from the cluster")
	}
	if turn.State == tracking.TurnFailed && v.InWaves() {
		return Step{} // keep the original failure reason
	}

	text := fmt.Sprintf("%s was %s when it was removed from the cluster", turn.Member, describeState(turn.State))
	return v.handleFailedTurn(turn, reasons.RemovedByTheCluster, text)
}
