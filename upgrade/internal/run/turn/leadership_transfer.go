package turn

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/successor"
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

// observe copies the outcome of past leadership transfers into local, from which the control loop decides whether and
// when to try again.
func (s *transferState) observe(local *decide.Local) {
	local.TransferUnsupported = s.unsupported
	local.TransferAttempts = s.tries
	local.TransferError = s.failure
	local.TransferRetryIn = max(0, time.Until(s.retryAt))
}

// recordAttempt counts an attempt that has ended with err, and sets the earliest time of the next one.
func (s *transferState) recordAttempt(err error) {
	const firstDelay, maxDelay = 100 * time.Millisecond, 25600 * time.Millisecond
	s.tries++
	s.retryAt = time.Now().Add(backoff.Delay(s.tries, firstDelay, maxDelay))

	s.unsupported = errors.Is(err, errors.ErrUnsupported)
	s.failure = ""
	if err != nil && !s.unsupported {
		s.failure = err.Error()
	}
}

// TransferLeadership asks the backend to transfer leadership to the member named to, and records the attempt for
// backoff. It does not rely on the result, because the next observation shows which member leads.
func (t *Turn) TransferLeadership(ctx context.Context, v *decide.View, to string) error {
	limited, cancel := context.WithTimeoutCause(ctx, transferTimeout, fmt.Errorf("not done within %v", transferTimeout))
	defer cancel()
	began := time.Now()
	err := successor.Transfer(limited, t.Cluster, v.Members, to, v.NextLeaders())
	if ctx.Err() != nil {
		return err
	}

	t.mu.Lock()
	t.transfer.recordAttempt(err)
	t.mu.Unlock()

	took := time.Since(began).Round(time.Millisecond)
	if err != nil {
		t.Log.Info("leadership transfer failed", "to", to, "took", took, "error", err)
	} else {
		t.Log.Info("transferred leadership", "to", to, "took", took)
	}
	return nil
}
