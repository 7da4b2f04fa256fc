package peer

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// leaderMaxAge is how long a member keeps reporting the leader that it last saw. The value is cached because the
// membership may query other members' reports to find the leader, which would recurse forever.
const leaderMaxAge = 2 * time.Second

type leader struct {
	id      string
	members []string // the IDs of all members, if this member is the leader
	at      time.Time
}

// ObserveLeader caches the leader of v, and the list of members if this member leads, for the reports that it sends to
// other members.
func (o *Others) ObserveLeader(v *decide.View) {
	i := slices.IndexFunc(v.Members, func(m cluster.Member) bool { return m.Leader })
	if i < 0 {
		o.InvalidateLeader()
		return
	}
	l := &leader{id: string(v.Members[i].ID), at: time.Now()}
	if l.id == o.self {
		for _, m := range v.Members {
			l.members = append(l.members, string(m.ID))
		}
	}
	o.leader.Store(l)
}

// InvalidateLeader makes Leader return nothing until the next ObserveLeader.
func (o *Others) InvalidateLeader() { o.leader.Store(nil) }

// Leader returns the ID of the leader if one was observed within leaderMaxAge, and otherwise "". If the leader is this
// member, it also returns the IDs of all members. A member that cannot read the record uses these to tell an outage
// from its own removal.
func (o *Others) Leader() (id string, members []string) {
	if l := o.leader.Load(); l != nil && time.Since(l.at) < leaderMaxAge {
		return l.id, l.members
	}
	return "", nil
}
