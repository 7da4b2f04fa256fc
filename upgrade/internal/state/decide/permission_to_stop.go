package decide

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file has the permission to stop, for a turn of any kind. A member drains its clients, and writes a nonce to
// Turn.Asked. The leader copies it to Turn.Answer. Clients wait meanwhile, so the member serves them again whenever the
// answer is late or unusable.

// stopRefusal returns why the leader must not permit member to stop now, or nil. This is the pre-restart gate.
func (v *View) stopRefusal(member string) *tracking.Waiting {
	if member != v.Self || !v.MustTransferLeadership() {
		return v.checkLimits(GatePreRestart, member)
	}
	return &tracking.Waiting{
		Gate:    GatePreRestart,
		Reason:  reasons.LeaderGoesLast,
		Member:  member,
		Message: member + " is the leader; it restarts after another member takes over",
		Do:      "nothing; it transfers leadership automatically",
	}
}

// permit answers the request in turn.
func permit(turn *tracking.Turn) {
	turn.Answer = turn.Asked
	turn.To = ""
}

// WithdrawRequest removes the request to stop from turn, and any permission.
func WithdrawRequest(turn *tracking.Turn) {
	turn.Asked = ""
	turn.Answer = ""
}

// baseAnswerTimeout is how long a drained member initially waits for the answer to its request. A working leader
// answers at once, so a longer silence means that there is none.
const baseAnswerTimeout = 5 * time.Second

// answerDueIn returns how much longer a drained member waits for the answer to request: 5 seconds in all, then 10 and
// 20 after unanswered requests. With a fixed timeout, a slow record would make every answer arrive too late.
func (request *LocalRequest) answerDueIn() time.Duration {
	return backoff.Delay(request.UnansweredRequests, baseAnswerTimeout, 4*baseAnswerTimeout) - request.RequestAge
}

// isRecordedIn reports whether turn holds request.
func (request *LocalRequest) isRecordedIn(turn *tracking.Turn) bool {
	return request.Nonce != "" && turn.Asked == request.Nonce
}

// isOverdue reports whether turn holds request, and no leader has answered in time.
func (request *LocalRequest) isOverdue(turn *tracking.Turn) bool {
	return request.isRecordedIn(turn) && turn.Answer == "" && request.answerDueIn() <= 0
}

// whyNotStop returns why the local member must not stop with the permission in its turn, or "" if it may.
func (v *View) whyNotStop(turn *tracking.Turn, request *LocalRequest) string {
	rival := v.competingVoter(v.Self)
	switch {
	case v.MustTransferLeadership():
		return "this member became the leader"
	case request.LeaseExpired:
		return "it was requested too long ago"
	case rival != "":
		return rival + " is restarting, and is also a voter"
	case request.Nonce == "" || turn.Answer != request.Nonce:
		return "it was granted for an earlier request" // by another process, or before the drain was undone
	}
	return ""
}
