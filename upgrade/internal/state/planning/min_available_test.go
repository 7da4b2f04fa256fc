package planning

import (
	"errors"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Servers that share a database need only their configured minimum to be up. A coordinator without that setting
// requires a quorum.
func TestMinAvailable(t *testing.T) {
	for _, c := range []struct {
		name        string
		minimum     [2]int // MinAvailable of the coordinator m1, and of m2
		fixedLeader bool

		wantSpared bool   // m2 may restart
		wantCheck  string // in the title of the quorum check
		wantImpact string // in the impact on clients
		wantWrites bool   // that impact mentions writes
	}{
		{
			name:        "one of two must be up",
			minimum:     [2]int{1, 1},
			fixedLeader: true,
			wantSpared:  true,
			wantCheck:   "1 of 2 servers must be up; any one can restart safely",
			wantImpact:  "while a voter restarts, no other failure is tolerated: too few would be up until one is back",
		},
		{
			name:        "both must be up",
			minimum:     [2]int{2, 2},
			fixedLeader: true,
			wantSpared:  false,
			wantCheck:   "Too few servers are up while m1 or m2 restarts",
			wantImpact:  "too few servers from m2's exit",
		},
		{
			name:       "no minimum",
			wantSpared: false,
			wantCheck:  "Writes are unavailable while m1 or m2 restarts",
			wantImpact: "no writes from m2's exit",
			wantWrites: true,
		},
		{
			name:       "only one member has a minimum",
			minimum:    [2]int{1, 0},
			wantSpared: false,
			wantCheck:  "Writes are unavailable while m1 or m2 restarts",
			wantImpact: "no writes from m2's exit",
			wantWrites: true,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := voters("m1", "m1", "m2")
			v.Members[0].MinAvailable = c.minimum[0]
			v.Members[1].MinAvailable = c.minimum[1]

			// The check and the start agree on whether a member can be spared.
			const allowOutage = false
			check := QuorumChecks(&v, allowOutage)[0]
			if passed := check.Result == api.Pass; passed != c.wantSpared {
				t.Errorf("check passed = %t, want %t", passed, c.wantSpared)
			}
			if !strings.Contains(check.Title, c.wantCheck) {
				t.Errorf("check %q, want %q in it", check.Title, c.wantCheck)
			}

			err := v.Startable(decide.Launch{})
			if starts := err == nil; starts != c.wantSpared {
				t.Errorf("starts = %t (%v), want %t", starts, err, c.wantSpared)
			}
			var refusal *api.Refusal
			if err != nil && !errors.As(err, &refusal) {
				t.Errorf("Startable returned a %T, want a refusal", err)
			}

			// The plan describes the impact in terms of servers if there is a minimum, and otherwise of writes.
			turns := []api.PlanStep{{Member: "m1"}, {Member: "m2"}}
			impact := strings.Join(ClientImpact(&v, turns, 1, "exec", c.fixedLeader), "\n")
			if !strings.Contains(impact, c.wantImpact) {
				t.Errorf("impact %q, want %q in it", impact, c.wantImpact)
			}
			if writes := strings.Contains(impact, "writes"); writes != c.wantWrites {
				t.Errorf("impact %q mentions writes = %t, want %t", impact, writes, c.wantWrites)
			}
		})
	}
}
