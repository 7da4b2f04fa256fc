package peer

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// rereadTime is how long a member gets to read the record after a nudge.
const rereadTime = 250 * time.Millisecond

// An Isolation explains why this member cannot read the record. The zero value means an outage of the cluster: too few
// members respond, or none is the leader.
type Isolation struct {
	Removed bool   // the cluster no longer lists this member
	ShutOut string // why this process is at fault, if the cluster works without it
}

// Diagnose queries the other members to find out why this one has failed to read the record with the error cause.
// admittedBefore reports whether this process has read the record before. If the others reject such a process, its
// member was removed. If they reject a new process, its credentials may be wrong instead.
func (o *Others) Diagnose(ctx context.Context, members []cluster.Member, cause error, admittedBefore func() bool) Isolation {
	self, listed := (&decide.View{Members: members}).MemberOf(o.self)
	if !listed || !o.HasClient() {
		return Isolation{Removed: !listed}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second+rereadTime)
	defer cancel()
	answers := make([]answer, len(members))
	o.each(members, func(i int, m cluster.Member) {
		// A member reports the leader only if it has just read the record, and between runs it
		// has no reason to.
		if o.client.Nudge(ctx, m) == nil {
			wait.For(ctx, rereadTime)
		}
		answers[i].report, answers[i].err = o.client.Report(ctx, m)
	})
	var answering, refusing []string
	voters := 0
	ownVote := 0
	answeringVoters := 0
	leader := ""
	removed := false
	if self.Voter {
		ownVote = 1
	}
	for i, m := range members {
		r := answers[i].report
		if m.Voter {
			voters++
			if isRejected(answers[i].err) {
				refusing = append(refusing, string(m.ID))
			}
		}
		if r.Member == "" {
			continue
		}
		answering = append(answering, r.Member)
		if m.Voter {
			answeringVoters++
		}
		if r.Leader != "" && r.Leader != o.self {
			leader = r.Leader
		}
		removed = removed || len(r.Members) > 0 && !slices.Contains(r.Members, o.self)
	}
	slices.Sort(answering)
	quorum := cluster.Quorum(voters)
	refused := len(answering) == 0 && len(refusing) > 0 && ownVote+len(refusing) >= quorum
	switch {
	case removed, refused && admittedBefore():
		return Isolation{Removed: true}
	case refused:
		return Isolation{ShutOut: fmt.Sprintf("is rejected by %s: %v", strings.Join(refusing, " "), cause)}
	case leader == "" || ownVote+answeringVoters < quorum:
		return Isolation{}
	}
	return Isolation{ShutOut: fmt.Sprintf("cannot rejoin the cluster, although %s answer and %s is the leader: %v",
		strings.Join(answering, " "), leader, cause)}
}
