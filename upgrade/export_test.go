package upgrade

import (
	"context"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
)

// StartedAt is what Boot returns in a process whose program is at path, for
// tests that have several servers in one process.
func StartedAt(id Identity, boot, path string) (*Started, error) {
	p, err := ProgramAt(path)
	if err != nil {
		return nil, err
	}
	s := guard.NewStarted(guard.Identity(id))
	s.BootID = boot
	return hosted(s, s.BootAs(p.inner()))
}

// Pull fetches the archive of r from other members, and does nothing else.
func (o *Orchestrator) Pull(ctx context.Context, r tracking.Run) error {
	return o.staging.Fetch(ctx, r)
}

// Begun is closed once Run has begun.
func (o *Orchestrator) Begun() <-chan struct{} { return o.life.Begun() }
