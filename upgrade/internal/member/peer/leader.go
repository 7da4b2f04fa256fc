package peer

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// leaderMaxAge is for how long a member reports the leader that it has seen. It does not ask the
// membership for a report: that may ask the other members who leads, which would never end.
const leaderMaxAge = 2 * time.Second

type leader struct {
	id      string
	members []string // of the cluster, if this member is the leader
	at      time.Time
}

// ObserveLeader notes who leads in v, for Leader.
func (o *Others) ObserveLeader(v decide.View) {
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

// Leader returns who was seen to lead a moment ago, "" if nobody was. If that is this member, it
// also returns the IDs of all members.
func (o *Others) Leader() (id string, members []string) {
	if l := o.leader.Load(); l != nil && time.Since(l.at) < leaderMaxAge {
		return l.id, l.members
	}
	return "", nil
}
