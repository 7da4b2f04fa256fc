package raftnode_test

import (
	"testing"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
)

// A cluster may call its members what it likes: certificates, calls and the record
// take the names as they are.
func TestNamesOfMembers(t *testing.T) {
	s := newSite(t, nil, "127.0.0.1:4112", "[fe80::1%eth0]:4112", "Köln, rack 3/7?")
	for _, m := range s.members {
		if id := m.Membership().Self(); id != cluster.MemberID(m.id) || id.Check() != nil {
			t.Errorf("%s calls itself %q", m.id, id)
		}
		if _, err := m.Tracking().Swap(testContext(t), runstate.MemberKey(string(m.id)), "", []byte(m.id)); err != nil {
			t.Error(err)
		}
	}
	for _, m := range s.members {
		value, _, err := s.members[0].Tracking().Load(testContext(t), runstate.MemberKey(string(m.id)))
		if err != nil || string(value) != string(m.id) {
			t.Errorf("%s has written %q: %v", m.id, value, err)
		}
	}
	await(t, "members that are all well", func() bool {
		all, err := s.members[0].Membership().Members(testContext(t))
		healthy := 0
		for _, m := range all {
			if m.Healthy {
				healthy++
			}
		}
		return err == nil && healthy == len(s.members)
	})
}
