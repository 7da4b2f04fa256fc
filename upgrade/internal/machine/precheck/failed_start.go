package precheck

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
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

	cost, advice := p.outageOfFailedStart()
	if p.Startable == nil && !p.Method.Overlaps { // in a hand-over, the old process does not have to start again
		cost += " Without a Startable hook, a broken configuration keeps it down until that is fixed."
	}
	f := passes("%s", p.Method.Name).titled(cost)
	f.Fix = api.Fix{Text: advice + "."}
	return p.suggestHandOver(ctx, f)
}

// outageOfFailedStart says for how long a failed start takes the server out of service, and how to shorten that.
func (p Machine) outageOfFailedStart() (cost, advice string) {
	if p.Start.Confirm == 0 { // there is no automatic rollback
		return "A release that fails to start takes this server out of service until an operator rolls back.",
			"To lower that time, leave StartLimit unset"
	}

	cost = fmt.Sprintf("A release that fails to start takes this server out of service for up to %v.", p.Start.Confirm)
	advice = "To lower that time, set ConfirmTimeout above the longest start plus MinHealthy"
	if took := p.Start.Took; took > 0 {
		advice += fmt.Sprintf(" (the last start took %v)", took.Round(min(took, 10*time.Millisecond)))
	}
	return cost, advice
}

// suggestHandOver returns f with the advice to use a hand-over, or with the obstacles to one.
func (p Machine) suggestHandOver(ctx context.Context, f finding) finding {
	if p.Method.Overlaps {
		return f // the method already is one
	}
	if p.Method.Control == nil {
		return f // nothing can check for obstacles
	}

	var obstacles []string
	for _, err := range p.Method.Control.HandOverObstacles(ctx) {
		obstacles = append(obstacles, err.Error())
	}
	if len(obstacles) > 0 {
		f.Seen += "; obstacles to a hand-over: " + strings.Join(obstacles, "; ")
		return f
	}
	f.Fix.Text += fmt.Sprintf(" Or set HandOver, if two processes of the server may run at once: no obstacle was "+
		"detected. A failed start then costs no outage, and a release that fails its requests about 2s instead of %ds.",
		limits.MinStreakSeconds)
	return f
}
