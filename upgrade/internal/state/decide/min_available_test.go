package decide

import "testing"

// Servers that share a database need only their configured minimum to be up. A coordinator without that setting
// requires a quorum.
func TestGatesWithMinAvailable(t *testing.T) {
	for _, c := range []struct {
		name       string
		minimum    [2]int // MinAvailable of the coordinator m1, and of m2
		wantSpared bool   // m2 may restart
	}{
		{name: "one of two must be up", minimum: [2]int{1, 1}, wantSpared: true},
		{name: "both must be up", minimum: [2]int{2, 2}, wantSpared: false},
		{name: "no minimum", wantSpared: false},
		{name: "only one member has a minimum", minimum: [2]int{1, 0}, wantSpared: false},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := three()
			v.Members = v.Members[:2]
			v.Plan.Members = []string{"m1", "m2"}
			v.Members[0].MinAvailable = c.minimum[0]
			v.Members[1].MinAvailable = c.minimum[1]

			for _, gate := range []string{GateAdmission, GatePreRestart} {
				wait := v.checkLimits(gate, "m2")
				if open := wait == nil; open != c.wantSpared {
					t.Errorf("gate %s open = %t (%+v), want %t", gate, open, wait, c.wantSpared)
				}
			}

			// No member restarts while the other is down, whatever the minimum is.
			v.Members[0].Healthy = false
			v.Self = "m2"
			if v.admissionGate("m2") == nil {
				t.Error("m2 gets a turn while m1 is down, want a wait")
			}
		})
	}
}
