package planning

import (
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// voters returns the view of m1 in a cluster of healthy voters with these IDs. leader may be "".
func voters(leader string, ids ...string) decide.View {
	v := decide.View{Self: "m1"}
	for _, id := range ids {
		member := cluster.Member{ID: cluster.MemberID(id), Voter: true, Leader: id == leader, Healthy: true}
		v.Members = append(v.Members, member)
	}
	return v
}
