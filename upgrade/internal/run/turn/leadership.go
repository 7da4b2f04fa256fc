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

// transferTimeout is the time for one try to hand leadership over. A backend may refuse all writes
// for as long as it waits for a successor that is frozen.
const transferTimeout = 15 * time.Second

// transferState is the state of this process's tries to hand leadership over.
type transferState struct {
	tries       int
	unsupported bool      // by the backend
	failure     string    // of the last try
	retryAt     time.Time // of the next one
}

func (h *transferState) observe(l *decide.Local) {
	l.Fixed, l.Handovers, l.Refused, l.Retry = h.unsupported, h.tries, h.failure, max(0, time.Until(h.retryAt))
}

// HandOver asks the backend to make the member to the leader. It does not trust the answer: the
// next observation shows who leads.
func (t *Turn) HandOver(ctx context.Context, v decide.View, to string) error {
	for _, m := range v.Members {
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
	h.unsupported, h.failure = errors.Is(err, errors.ErrUnsupported), ""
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
