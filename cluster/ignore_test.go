package cluster_test

import (
	"context"
	"testing"

	"github.com/leaderlast/leaderlast/cluster"
)

// Members does not wait for an ignored member, and reports it as unhealthy.
func TestIgnore(t *testing.T) {
	s := &cluster.Static{Local: cluster.Member{ID: "m1", Voter: true}, Peers: []cluster.Member{{ID: "m2", Voter: true}, {ID: "m3", Voter: true}}}
	s.Probe = func(ctx context.Context, m cluster.Member) (cluster.Member, error) {
		if m.ID == "m2" {
			t.Error("m2 is asked")
		}
		m.Healthy = true
		return m, nil
	}
	members, err := s.Members(cluster.Ignore(t.Context(), "m2"))
	if err != nil || len(members) != 3 || !members[0].Healthy || members[1].Healthy || !members[2].Healthy {
		t.Errorf("%+v, %v", members, err)
	}
}
