package tracking

import "time"

// A State is the progress of one member's [Turn], its part of an upgrade or rollback.
type State string

// The states of a turn, in order.
const (
	// Pending means that the member is waiting for its turn. It is never stored.
	Pending State = "pending"

	// Granted means that the leader has permitted the member to begin.
	Granted State = "granted"

	// Claimed means that the member has begun its turn, and may change its files.
	Claimed State = "claimed"

	// Prepared means that the new binary is written next to the installed one.
	Prepared State = "prepared"

	// Restarting means that the leader has permitted the member to restart.
	Restarting State = "restarting"

	// Rejoining means that the new binary is running, and has yet to prove healthy.
	Rejoining State = "rejoining"

	// Accepted means that the leader found the new binary healthy. The member then reports its result.
	Accepted State = "accepted"

	// Done means that the member has completed its turn. It is never stored in a [Turn].
	Done State = "done"

	// Skipped means that the run left the member out. It is never stored in a [Turn].
	Skipped State = "skipped"

	// TurnFailed means that the member's turn has failed. It can follow any state.
	TurnFailed State = "failed"
)

// A Turn is one member's part of an upgrade or rollback, in which it replaces its binary and restarts. It is stored
// only while that member is upgrading.
type Turn struct {
	// Member is the ID of the member that is upgrading.
	Member string `json:"member"`

	// Addr is the base URL of the member's upgrade API, if known.
	Addr string `json:"addr,omitempty"`

	// Attempt counts the member's attempts at this turn, from 1.
	Attempt int `json:"attempt"`

	// State is the step that the member has reached.
	State State `json:"state"`

	// Since is when State was reached. It is for display only.
	Since time.Time `json:"since"`

	// Began is when the turn began. It is for display only.
	Began time.Time `json:"began"`

	// Budget is the time that was left for this turn when the field was last updated. It is 0 once the run has stopped
	// waiting for the member.
	Budget time.Duration `json:"budget"`

	// OldBoot identifies the member's process before the restart, which claimed the turn.
	OldBoot string `json:"old_boot"`

	// NewBoot identifies the member's process after the restart.
	NewBoot string `json:"new_boot"`

	// Asked is a nonce that the member writes to request permission to restart.
	Asked string `json:"asked,omitempty"`

	// Answer is the nonce from Asked for which the leader has permitted the restart.
	Answer string `json:"answer,omitempty"`

	// Digest is the digest of the binary that the member must run after the turn.
	Digest string `json:"digest"`

	// From is the version that the member ran before the turn.
	From string `json:"from"`

	// Left is when the old binary stopped serving. It is for display only.
	Left time.Time `json:"left_at,omitzero"`

	// Back is when the new binary rejoined the cluster. It is for display only.
	Back time.Time `json:"back_at,omitzero"`

	// Confirm is how long the new binary has, from its start, to become healthy before the member rolls back. It is 0
	// if unknown.
	Confirm time.Duration `json:"confirm,omitempty"`

	// Waiting explains why this turn is not progressing. It replaces the run's wait while several members are
	// upgrading.
	Waiting *Waiting `json:"waiting,omitempty"`

	// Zone is the member's availability zone at the time when the turn was granted.
	Zone string `json:"zone,omitempty"`

	// Canary is set for the first member or first wave of a run, if others follow. A canary's new binary stays on
	// probation until canary analysis has enough evidence.
	Canary bool `json:"canary,omitempty"`

	// Yields is always set, for library version 0.7.0.
	Yields bool `json:"yields,omitempty"`

	// Verdict is VerdictFailed if canary analysis has caused the rollback that failed this turn.
	Verdict string `json:"verdict,omitempty"`

	// LeaderTrial makes the last voter keep its old binary until another member has proven that the new binary works as
	// the leader. Any value but 0 means that.
	LeaderTrial uint64 `json:"leader_trial,omitempty"`

	// Returns counts how often leadership has come back to this member during that wait.
	Returns int `json:"returns,omitempty"`
	// Snapshot is the ID of the member that must try the snapshot code of the new binary before that wait ends.
	Snapshot string `json:"snapshot,omitempty"`
	// To is the ID of the member to which this member is transferring leadership before it restarts.
	To string `json:"to,omitempty"`

	// Handovers counts the attempts to transfer leadership away from this member.
	Handovers int `json:"handovers,omitempty"`

	// Reason is a CamelCase code for the cause of a failure.
	Reason string `json:"reason,omitempty"`

	// Text describes the state of the turn in one line, for the operator.
	Text string `json:"text,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}

// Waiting explains why an upgrade or rollback is not progressing.
type Waiting struct {
	// Gate names the check that blocks a member, if any: "A" (admission, before its turn), "B" (before its restart) or
	// "C" (health of its new binary).
	Gate string `json:"gate,omitempty"`

	// Reason is a CamelCase code for the cause of the wait, such as QuorumAtRisk.
	Reason string `json:"reason"`

	// Member is the ID of the member that the wait concerns, if any.
	Member string `json:"member,omitempty"`

	// Because lists the IDs of the members that cause the wait, such as unhealthy ones.
	Because []string `json:"because_of,omitempty"`

	// Message explains the wait to the operator.
	Message string `json:"message"`

	// Since is when the wait began.
	Since time.Time `json:"since"`

	// Until is when the wait ends or times out, or zero if that is unknown.
	Until time.Time `json:"until,omitzero"`

	// Owner describes the limit that determines Until, such as "StopTimeout".
	Owner string `json:"until_owner,omitempty"`

	// Do advises the operator what to do about the wait.
	Do string `json:"do,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}
