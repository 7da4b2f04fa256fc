package staging

import (
	"context"

	"github.com/leaderlast/leaderlast/tracking"
)

// Fetch gets the archive of r from the other members, and does nothing else.
func (s *Stager) Fetch(ctx context.Context, r tracking.Run) error { return s.fetch(ctx, r) }
