package decide

import (
	"errors"
	"fmt"
	"testing"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// withMembers returns a staged run among n healthy members with 64-byte IDs and the given features.
func withMembers(n int, listed ...string) View {
	v := View{Run: tracking.Run{ID: "R0", Status: tracking.Staged}, Reports: map[string]tracking.Report{}}
	for i := range n {
		id := fmt.Sprintf("%064d", i)
		v.Members = append(v.Members, cluster.Member{
			ID:      cluster.MemberID(id),
			Healthy: true,
			Voter:   i < 3,
			Leader:  i == 0,
		})
		v.Reports[id] = tracking.Report{Boot: "b", FeaturesOf: "b", Features: listed}
	}
	v.Self = string(v.Members[0].ID)
	return v
}

func isTooMany(err error) bool {
	var refusal *api.Refusal
	return errors.As(err, &refusal) && refusal.Reason == reasons.TooManyMembers
}

func TestLimitOnMembers(t *testing.T) {
	for members, wantRefused := range map[int]bool{MaxMembers: false, MaxMembers + 1: true} {
		v := withMembers(members, features.Waves)

		err := v.Startable(Launch{})

		if refused := isTooMany(err); refused != wantRefused {
			t.Errorf("%d members: refused as too many = %t (%v), want %t", members, refused, err, wantRefused)
		}
	}
}

// A leader without wave support needs all members in the plan. The run is refused if they do not fit.
func TestPlanListsMembersForOlderBinaries(t *testing.T) {
	for name, c := range map[string]struct {
		members     int
		listed      []string // of the running binaries
		targetWaves bool     // the target binary supports waves
		wantListed  int
		wantRefused bool
	}{
		"few":                     {members: 100, listed: features.OfMembers(), targetWaves: true, wantListed: 100},
		"many":                    {members: 7000, listed: features.OfMembers(), targetWaves: true, wantListed: 0},
		"many that run earlier":   {members: 7000, listed: nil, targetWaves: true, wantListed: 7000},
		"many that go to earlier": {members: 7000, listed: features.OfMembers(), targetWaves: false, wantListed: 7000},
		"more than a value holds": {members: 10_000, listed: features.OfMembers(), targetWaves: true, wantListed: 0},
		"as many, run earlier":    {members: 10_000, listed: nil, targetWaves: true, wantRefused: true},
		"as many, go to earlier":  {members: 10_000, listed: features.OfMembers(), targetWaves: false, wantRefused: true},
	} {
		t.Run(name, func(t *testing.T) {
			v := withMembers(c.members, c.listed...)
			checked := tracking.Checked{Run: "R0", Waves: c.targetWaves}
			v.report(v.Self, func(r *tracking.Report) { r.Checked = &checked })

			err := v.Plannable(checked)

			if refused := isTooMany(err); refused != c.wantRefused {
				t.Fatalf("refused as too many = %t (%v), want %t", refused, err, c.wantRefused)
			}
			if got := len(v.PlanMembers()); got != c.wantListed {
				t.Errorf("the plan lists %d members, want %d", got, c.wantListed)
			}
		})
	}
}
