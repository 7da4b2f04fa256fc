package supervisor

import (
	"context"
	"math"
	"time"
)

// A Backoff describes how long a supervisor waits before it restarts a server. The fields follow systemd.service(5).
type Backoff struct {
	Unit string // the systemd unit; "" if nothing is known
	User bool   // whether the unit belongs to a user's service manager

	First time.Duration // RestartSec
	Max   time.Duration // RestartMaxDelaySec; 0 if the pauses do not grow
	Steps int           // RestartSteps: after this many restarts, a pause takes Max

	Restarts int  // how often the supervisor has restarted the server so far
	ByExit   bool // the server exits to start a new binary, so a pause precedes even the first start
}

// Before returns the sum of the pauses until a binary has failed so many starts, and is started once more.
func (b *Backoff) Before(failedStarts int) (total time.Duration) {
	pauses := failedStarts
	if b.ByExit {
		pauses++
	}
	for i := range pauses {
		total += b.pause(b.Restarts + i)
	}
	return total
}

// pause returns how long the supervisor waits after it has made so many restarts. The pauses grow exponentially.
func (b *Backoff) pause(restarts int) time.Duration {
	grows := b.Steps > 0 && b.First > 0 && b.Max > b.First
	if !grows {
		return b.First
	}

	progress := float64(min(restarts, b.Steps)) / float64(b.Steps)
	return time.Duration(float64(b.First) * math.Pow(float64(b.Max)/float64(b.First), progress))
}

type backoffKey struct{}

// WithBackoff returns a context with which the Policy of a restart.Method stores what it has found in backoff.
func WithBackoff(ctx context.Context, backoff *Backoff) context.Context {
	return context.WithValue(ctx, backoffKey{}, backoff)
}

// BackoffIn returns the Backoff that [WithBackoff] has put into ctx, or else a new one.
func BackoffIn(ctx context.Context) *Backoff {
	if backoff, ok := ctx.Value(backoffKey{}).(*Backoff); ok {
		return backoff
	}
	return new(Backoff)
}
