package precheck

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// StartLimits describe how long a new binary may take to become ready.
type StartLimits struct {
	Confirm time.Duration // the time until it is rolled back; 0 if there is no automatic rollback
	Took    time.Duration // the time that the running binary needed; 0 if unknown
}

// failedStart states what a release costs the clients if it crashes or hangs at its start or never becomes ready, and
// how to lower that. It is a note, which fails only if the supervisor's pauses cost more than all else.
func (p Machine) failedStart(ctx context.Context) finding {
	control := p.Method.Control

	// In a hand-over (Overlaps), clients are affected only if they are drained and have to wait for the new binary.
	if p.Method.Overlaps && (control == nil || !control.Drains()) {
		return passes("hand-over").titled("A failed start costs no outage: the old process keeps serving.")
	}

	f := p.outageOfFailedStart(ctx)
	if p.Startable == nil && !p.Method.Overlaps { // in a hand-over, the old process does not have to start again
		f.Title += " Without a Startable hook, a broken configuration keeps it down until that is fixed."
	}
	if f.Result == api.Fail {
		return f // the pauses are the thing to fix
	}
	return p.suggestHandOver(ctx, f)
}

// outageOfFailedStart says for how long a failed start takes the server out of service, and how to shorten that.
func (p Machine) outageOfFailedStart(ctx context.Context) finding {
	const outage = "A release that fails to start takes this server out of service "
	f := passes("%s", p.Method.Name)
	if p.Start.Confirm == 0 { // there is no automatic rollback
		f.Fix.Text = "To lower that time, leave StartLimit unset."
		return f.titled(outage + "until an operator rolls back.")
	}

	backoff, supervised := p.backoff(ctx)
	pauses := backoff.Before(p.StartLimit).Round(time.Second)
	f.Title = fmt.Sprintf("%sfor up to %v.", outage, p.Start.Confirm+pauses)
	if pauses > 0 {
		f.Title += fmt.Sprintf(" That includes %v in which systemd waits to restart it.", pauses)
	} else if supervised && backoff.Unit == "" {
		f.Title += fmt.Sprintf(" The supervisor's pauses before %d restarts add to that.", p.StartLimit)
	}
	if pauses > p.Start.Confirm {
		return longPauses(f.Title, backoff)
	}

	f.Fix.Text = "To lower that time, set ConfirmTimeout above the longest start plus MinHealthy"
	if took := p.Start.Took; took > 0 {
		f.Fix.Text += fmt.Sprintf(" (the last start took %v)", took.Round(min(took, 10*time.Millisecond)))
	}
	f.Fix.Text += "."
	return f
}

// backoff returns what is known of the supervisor's pauses, and whether a supervisor may have to restart a binary that
// crashes. In a hand-over, the old process takes over instead.
func (p Machine) backoff(ctx context.Context) (backoff *supervisor.Backoff, supervised bool) {
	backoff = new(supervisor.Backoff)
	if p.Method.Policy == nil || p.Method.Overlaps {
		return backoff, false
	}

	err := p.Method.Policy(supervisor.WithBackoff(ctx, backoff))
	return backoff, !errors.As(err, new(interface{ Unsupervised() }))
}

// longPauses returns the warning, with the given title, about a unit whose pauses make up most of an outage.
func longPauses(title string, backoff *supervisor.Backoff) finding {
	seen := fmt.Sprintf("%s has RestartSec=%v", backoff.Unit, backoff.First)
	todo := "Set RestartSec=1s in the unit"
	if backoff.Steps > 0 && backoff.Max > backoff.First {
		seen += fmt.Sprintf(", RestartSteps=%d and RestartMaxDelaySec=%v", backoff.Steps, backoff.Max)
		todo += ", and RestartSteps=0"
	}

	edit := []string{"sudo", "systemctl", "edit", backoff.Unit}
	if backoff.User {
		edit = []string{"systemctl", "--user", "edit", backoff.Unit}
	}
	return fails(title, seen, todo+"; StartLimitBurst must then exceed StartLimit + 1.", sysinfo.ShellLine(edit...))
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
