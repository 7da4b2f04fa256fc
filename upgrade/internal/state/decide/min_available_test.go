package decide

import (
	"errors"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Servers that share a database need only their configured minimum to be up. A coordinator without that setting
// requires a quorum.
func TestMinAvailable(t *testing.T) {
	for _, c := range []struct {
		enough, others int // MinAvailable of m1, and of the others
		fixed          bool
		spared         bool
		check, cost    string // expected substrings
	}{
		{enough: 1, others: 1, fixed: true, spared: true, check: "1 of 2 servers must be up; any one can restart safely",
			cost: "while a voter restarts, no other failure is tolerated: too few would be up until one is back"},
		{enough: 2, others: 2, fixed: true, check: "Too few servers are up while m1 or m2 restarts", cost: "too few servers from m2's exit"},
		{enough: 0, others: 0, check: "Writes are unavailable while m1 or m2 restarts", cost: "no writes from m2's exit"},
		{enough: 1, others: 0, check: "Writes are unavailable while m1 or m2 restarts", cost: "no writes from m2's exit"},
	} {
		v := three()
		v.Members, v.Plan.Members, v.Run.Joined = v.Members[:2], []string{"m1", "m2"}, nil
		v.Members[0].MinAvailable, v.Members[1].MinAvailable = c.enough, c.others

		checks := v.QuorumChecks(false)
		if passed := checks[0].Result == api.Pass; passed != c.spared || !strings.Contains(checks[0].Title, c.check) {
			t.Errorf("%+v: check %+v", c, checks[0])
		}
		var no *api.Refusal
		if err := v.Startable(Launch{}); (err == nil) != c.spared || err != nil && !errors.As(err, &no) {
			t.Errorf("%+v: start %v", c, err)
		}
		for _, gate := range []string{"A", "B"} {
			if w := v.quorumWithout(gate, "m2"); (w == nil) != c.spared {
				t.Errorf("%+v: gate %s %+v", c, gate, w)
			}
		}
		costs := strings.Join(v.ClientImpact([]api.PlanStep{{Member: "m1"}, {Member: "m2"}}, 1, "exec", c.fixed), "\n")
		if !strings.Contains(costs, c.cost) || strings.Contains(costs, "writes") == (c.enough > 0 && c.others > 0) {
			t.Errorf("%+v: cost\n%s", c, costs)
		}
		// No member restarts while the other is down, whatever the minimum is.
		v.Members[0].Healthy = false
		v.Self = "m2"
		if v.admissionGate("m2") == nil {
			t.Errorf("%+v: m2 gets a turn while m1 is down", c)
		}
	}
}
