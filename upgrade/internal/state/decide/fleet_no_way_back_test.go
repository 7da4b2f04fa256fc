package decide

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/runstate"
)

// A member lifts its ban on rollbacks only if no NoWayBack of its own version or a later one is still in force.
func TestRollbackBanAfterRetraction(t *testing.T) {
	for _, c := range []struct {
		name     string
		running  string
		previous string // the version that the member's journal bars
		minimum  string // of the fleet, after the retraction of 1.4.0
		lifted   bool
	}{
		{name: "its own call was retracted", running: "1.4.0", previous: "1.3.0", minimum: "1.0.0", lifted: true},
		{name: "the previous version is too old", running: "1.4.0", previous: "1.1.0", minimum: "1.2.0", lifted: false},
		{name: "its own call holds", running: "1.5.0", previous: "1.9.0", minimum: "1.5.0", lifted: false},
		{name: "a later release has migrated too", running: "1.5.0", previous: "1.9.0", minimum: "1.6.0", lifted: false},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := View{Fleet: true}
			v.Local.Version = c.running
			v.Local.BarredVersion = c.previous
			v.Run.Fleet.Oldest = c.minimum
			v.Run.Fleet.Retracted = []runstate.Retraction{{Version: "1.4.0"}}

			if got := v.rollbackBanRetracted(); got != c.lifted {
				t.Errorf("lifted: %v, want %v", got, c.lifted)
			}
		})
	}
}
