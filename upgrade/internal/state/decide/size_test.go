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
		v.Members = append(v.Members, cluster.Member{ID: cluster.MemberID(id), Healthy: true, Voter: i < 3, Leader: i == 0})
		v.Reports[id] = tracking.Report{Boot: "b", FeaturesOf: "b", Features: listed}
	}
	v.Self = string(v.Members[0].ID)
	return v
}

func isTooMany(err error) bool {
	var no *api.Refusal
	return errors.As(err, &no) && no.Reason == reasons.TooManyMembers
}

func TestLimitOnMembers(t *testing.T) {
	for n, refused := range map[int]bool{MaxMembers: false, MaxMembers + 1: true} {
		if err := pointerTo(withMembers(n, features.Waves)).Startable(Launch{}); isTooMany(err) != refused {
			t.Errorf("%d members: %v", n, err)
		}
	}
}

// A leader without wave support needs all members in the plan. The run is refused if they do not fit.
func TestPlanListsMembersForOlderBinaries(t *testing.T) {
	for name, c := range map[string]struct {
		members, listed          int
		running, target, refused bool // whether the running and target binaries support waves; the result
	}{
		"few":                     {members: 100, listed: 100, running: true, target: true},
		"many":                    {members: 7000, running: true, target: true},
		"many that run earlier":   {members: 7000, listed: 7000, target: true},
		"many that go to earlier": {members: 7000, listed: 7000, running: true},
		"more than a value holds": {members: 10_000, running: true, target: true},
		"as many, run earlier":    {members: 10_000, target: true, refused: true},
		"as many, go to earlier":  {members: 10_000, running: true, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			var listed []string
			if c.running {
				listed = features.OfMembers()
			}
			v := withMembers(c.members, listed...)
			own := tracking.Checked{Run: "R0", Waves: c.target}
			r := v.Reports[v.Self]
			r.Checked = &own
			v.Reports[v.Self] = r
			if err := v.Plannable(own); isTooMany(err) != c.refused {
				t.Fatalf("refusal: %v", err)
			}
			if n := len(v.PlanMembers()); n != c.listed {
				t.Errorf("the plan lists %d members, want %d", n, c.listed)
			}
		})
	}
}
