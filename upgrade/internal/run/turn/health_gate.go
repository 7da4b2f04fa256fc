package turn

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// This file has the health gate as a new process sees it, after a turn of any kind.

// HealthCriteria are what a new process must meet to count as healthy.
type HealthCriteria struct {
	InCluster   bool // this server is a member, so it must have caught up with the cluster
	MustBeReady bool // the Ready hook must pass
}

// CheckServing returns why this process has not caught up or is not ready, as far as criteria require that. Both
// results are zero if it meets them.
func (p *Parts) CheckServing(ctx context.Context, criteria HealthCriteria) (reason string, problem journal.Failure) {
	limited, cancel := wait.Within(ctx, limits.ReadyTimeout)
	defer cancel()

	if criteria.InCluster {
		if err := p.Cluster.Sync(limited); err != nil {
			return reasons.CatchingUp, journal.CauseOther.Failure("is catching up: %v", err)
		}
	}

	err := p.Health.Ready(limited)
	if err != nil && criteria.MustBeReady {
		return reasons.ReadyHookNotReady, journal.NotReady(err)
	}
	return "", journal.Failure{}
}

// A Soak measures for how long a new process has been healthy without a break.
type Soak struct{ since time.Time }

// Note takes the result of a health check into account, and reports whether the process has been healthy for
// minHealthy.
func (s *Soak) Note(healthy bool, minHealthy time.Duration) bool {
	if !healthy {
		s.since = time.Time{}
		return false
	}
	if s.since.IsZero() {
		s.since = time.Now()
	}
	return time.Since(s.since) >= minHealthy
}
