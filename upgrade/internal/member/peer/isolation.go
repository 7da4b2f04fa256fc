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
// admittedBefore reports whether this process has read the record before.
func (o *Others) Diagnose(ctx context.Context, members []cluster.Member, cause error, admittedBefore func() bool) Isolation {
	self, listed := (&decide.View{Members: members}).MemberOf(o.self)
	if !listed {
		return Isolation{Removed: true}
	}
	if !o.HasClient() {
		return Isolation{}
	}

	ctx, cancel := context.WithTimeout(ctx, time.Second+rereadTime)
	defer cancel()
	answers := make([]answer, len(members))
	o.each(members, func(i int, m cluster.Member) {
		// A member reports the leader only if it has just read the record, which it has no reason to do between runs.
		// So make it reread the record first.
		if o.client.Nudge(ctx, m) == nil {
			wait.For(ctx, rereadTime)
		}
		answers[i].report, answers[i].err = o.client.Report(ctx, m)
	})

	return o.tallyAnswers(members, answers).diagnose(self, cause, admittedBefore)
}

// diagnose concludes from the other members' answers why self has failed to read the record with the error cause.
// admittedBefore reports whether this process has read the record before.
func (found tally) diagnose(self cluster.Member, cause error, admittedBefore func() bool) Isolation {
	if found.unlisted { // another member no longer lists self
		return Isolation{Removed: true}
	}

	quorum := cluster.Quorum(found.voters)
	ownVote := 0
	if self.Voter {
		ownVote = 1
	}

	// Rejections show that the cluster is up, provided that the rejecting voters and self make a quorum.
	onlyRejections := len(found.answering) == 0 && len(found.rejecting) > 0
	if onlyRejections && ownVote+len(found.rejecting) >= quorum {
		if admittedBefore() {
			// The credentials of this process have worked before, so its member must have been removed.
			return Isolation{Removed: true}
		}
		// This process has never been admitted, so its credentials may simply be wrong.
		return Isolation{ShutOut: fmt.Sprintf("is rejected by %s: %v", strings.Join(found.rejecting, " "), cause)}
	}

	// Without a leader or a quorum, the whole cluster is down, and this member is not at fault.
	if found.leader == "" || ownVote+found.answeringVoters < quorum {
		return Isolation{}
	}

	// The cluster works, and only this member cannot use it.
	return Isolation{ShutOut: fmt.Sprintf("cannot rejoin the cluster, although %s answer and %s is the leader: %v",
		strings.Join(found.answering, " "), found.leader, cause)}
}

// A tally sums up the answers of the other members to Diagnose.
type tally struct {
	voters          int // including this member
	answeringVoters int
	answering       []string // the members that sent a report, sorted
	rejecting       []string // the voters that reject this member's certificate or credentials
	leader          string   // a reported leader other than this member; "" if there is none
	unlisted        bool     // some member no longer lists this one
}

// tallyAnswers sums up answers, which has one entry for each of members.
func (o *Others) tallyAnswers(members []cluster.Member, answers []answer) tally {
	var found tally
	for i, m := range members {
		if m.Voter {
			found.voters++
			if isRejected(answers[i].err) {
				found.rejecting = append(found.rejecting, string(m.ID))
			}
		}

		report := answers[i].report
		if report.Member == "" {
			continue // no answer
		}
		found.answering = append(found.answering, report.Member)
		if m.Voter {
			found.answeringVoters++
		}
		if report.Leader != "" && report.Leader != o.self {
			found.leader = report.Leader
		}
		if len(report.Members) > 0 && !slices.Contains(report.Members, o.self) {
			found.unlisted = true
		}
	}

	slices.Sort(found.answering)
	return found
}
