package turn

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// transferTimeout limits one attempt to transfer leadership. A backend may refuse all writes while it waits for a
// frozen successor.
const transferTimeout = 15 * time.Second

// transferState tracks this process's attempts to transfer leadership.
type transferState struct {
	tries       int
	unsupported bool      // the backend cannot transfer leadership
	failure     string    // the error of the last attempt
	retryAt     time.Time // the earliest time of the next attempt
}

// observe copies the outcome of past leadership transfers into l, from which the control loop decides whether and when
// to try again.
func (h *transferState) observe(l *decide.Local) {
	l.TransferUnsupported, l.TransferAttempts, l.TransferError, l.TransferRetryIn = h.unsupported, h.tries, h.failure, max(0, time.Until(h.retryAt))
}

// TransferLeadership asks the backend to transfer leadership to the member named to, and records the attempt for
// backoff. It does not rely on the result, because the next observation shows which member leads.
func (t *Turn) TransferLeadership(ctx context.Context, v *decide.View, to string) error {
	for _, m := range v.Members {
		// Rule out members that may not be applying the replicated log, or whose data may be corrupt.
		if id := string(m.ID); id != t.Self && v.UnfitToLead(id) { // a backend may fall back to any healthy voter
			ctx = cluster.Ignore(ctx, m.ID)
		}
	}
	limit, cancel := context.WithTimeoutCause(ctx, transferTimeout, fmt.Errorf("not done within %v", transferTimeout))
	defer cancel()
	begin := time.Now()
	err := t.Cluster.TransferLeadership(limit, cluster.MemberID(to))
	if ctx.Err() != nil {
		return err
	}
	t.mu.Lock()
	h := &t.transfer
	h.tries++
	h.retryAt = time.Now().Add(backoff.Delay(h.tries, 100*time.Millisecond, 25600*time.Millisecond))
	h.unsupported = errors.Is(err, errors.ErrUnsupported)
	h.failure = ""
	if err != nil && !h.unsupported {
		h.failure = err.Error()
	}
	t.mu.Unlock()
	if took := time.Since(begin).Round(time.Millisecond); err != nil {
		t.Log.Info("leadership transfer failed", "to", to, "took", took, "error", err)
	} else {
		t.Log.Info("transferred leadership", "to", to, "took", took)
	}
	return nil
}
