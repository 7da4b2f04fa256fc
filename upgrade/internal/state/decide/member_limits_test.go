package decide

import (
	"errors"
	"fmt"
	"testing"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// withMembers returns a staged run among n healthy members with 64-byte IDs.
func withMembers(n int) View {
	v := View{Run: runstate.Run{ID: "R0", Status: tracking.Staged}, Reports: map[string]runstate.Report{}}
	for i := range n {
		id := fmt.Sprintf("%064d", i)
		v.Members = append(v.Members, cluster.Member{
			ID:      cluster.MemberID(id),
			Healthy: true,
			Voter:   i < 3,
			Leader:  i == 0,
		})
		v.Reports[id] = runstate.Report{Boot: "b", FeaturesOf: "b", Features: []string{features.Label}}
	}
	v.Self = string(v.Members[0].ID)
	return v
}

func isTooMany(err error) bool {
	var refusal *api.Refusal
	return errors.As(err, &refusal) && refusal.Reason == reasons.TooManyMembers
}

func TestPlanListsMembersUnlessTheyAreMany(t *testing.T) {
	for members, want := range map[int]int{100: 100, 7000: 0, 10_000: 0} {
		v := withMembers(members)

		if got := len(v.PlanMembers()); got != want {
			t.Errorf("the plan lists %d of %d members, want %d", got, members, want)
		}
	}
}

func TestLimitOnMembers(t *testing.T) {
	for members, wantRefused := range map[int]bool{MaxMembers: false, MaxMembers + 1: true} {
		v := withMembers(members)

		err := v.Startable(Launch{})

		if refused := isTooMany(err); refused != wantRefused {
			t.Errorf("%d members: refused as too many = %t (%v), want %t", members, refused, err, wantRefused)
		}
	}
}
