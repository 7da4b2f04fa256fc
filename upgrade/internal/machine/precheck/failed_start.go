package precheck

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// StartLimits describe how long a new binary may take to become ready.
type StartLimits struct {
	Confirm time.Duration // the time until it is rolled back; 0 if there is no automatic rollback
	Took    time.Duration // the time that the running binary needed; 0 if unknown
}

// failedStart states what a release costs the clients if it hangs at its start or never becomes ready, and how to lower
// that. It always passes, because the cost follows from the application's settings.
func (p Machine) failedStart(ctx context.Context) finding {
	control := p.Method.Control

	// In a hand-over (Overlaps), clients are affected only if they are drained and have to wait for the new binary.
	if p.Method.Overlaps && (control == nil || !control.Drains()) {
		return passes("hand-over").titled("A failed start costs no outage: the old process keeps serving.")
	}

	cost := fmt.Sprintf("A release that fails to start takes this server out of service for up to %v.", p.Start.Confirm)
	advice := "To lower that time, set ConfirmTimeout above the longest start plus MinHealthy"
	if p.Start.Confirm == 0 { // there is no automatic rollback
		cost = "A release that fails to start takes this server out of service until an operator rolls back."
		advice = "To lower that time, leave StartLimit unset"
	} else if p.Start.Took > 0 {
		advice += fmt.Sprintf(" (the last start took %v)", p.Start.Took.Round(min(p.Start.Took, 10*time.Millisecond)))
	}

	if p.Startable == nil && !p.Method.Overlaps {
		cost += " Without a Startable hook, a broken configuration keeps it down until that is fixed."
	}

	f := passes("%s", p.Method.Name).titled(cost)
	f.Fix = api.Fix{Text: advice + "."}

	// Suggest a hand-over, unless the method already is one, or has no control that could check for obstacles.
	if p.Method.Overlaps || control == nil {
		return f
	}

	var obstacles []string
	for _, err := range control.HandOverObstacles(ctx) {
		obstacles = append(obstacles, err.Error())
	}
	if len(obstacles) > 0 {
		f.Seen += "; obstacles to a hand-over: " + strings.Join(obstacles, "; ")
		return f
	}
	f.Fix.Text += " Or set HandOver, if two processes of the server may run at once: no obstacle was detected."
	return f
}
