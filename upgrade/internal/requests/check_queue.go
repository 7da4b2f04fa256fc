package requests

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const (
	maxQueuedChecks = 4           // distinct checks that may wait behind the running one
	checkRetryAfter = time.Second // when a caller should retry if the queue is full
	checkTimeout    = time.Minute // limit for one check, which outlives the request that began it
)

// A checkQueue runs requested checks one at a time, and concurrent requests with the same options share one result. A
// check holds files that a member's turn also needs, so a turn waits for at most one check, however many are requested.
type checkQueue struct {
	running chan struct{} // held during a check

	mu      sync.Mutex
	pending map[string]*sharedCheck // keyed by the options as JSON
}

// A sharedCheck is a queued or running check. Its report and err are valid once done is closed.
type sharedCheck struct {
	done   chan struct{}
	report api.CheckReport
	err    error
}

type checkFunc func(context.Context, api.CheckOptions) (api.CheckReport, error)

func newCheckQueue() *checkQueue {
	return &checkQueue{running: make(chan struct{}, 1), pending: map[string]*sharedCheck{}}
}

// share returns the result of check for opt. If a check with the same options is pending, share waits for that result
// instead of running another. It refuses the request if the queue is full.
func (q *checkQueue) share(ctx context.Context, opt api.CheckOptions, check checkFunc) (api.CheckReport, error) {
	encoded, err := json.Marshal(opt)
	if err != nil {
		return api.CheckReport{}, refuseUnfinished(err)
	}
	key := string(encoded)

	shared, isNew, err := q.join(key)
	if err != nil {
		return api.CheckReport{}, err
	}
	if isNew {
		// Other requests may wait for the result, so the check outlives this one.
		q.run(context.WithoutCancel(ctx), key, shared, opt, check)
	}

	select {
	case <-shared.done:
		// Each caller gets its own slices.
		report := shared.report
		report.Members = slices.Clone(report.Members)
		report.Checks = slices.Clone(report.Checks)
		return report, shared.err
	case <-ctx.Done():
		return api.CheckReport{}, refuseUnfinished(context.Cause(ctx))
	}
}

// join returns the pending check with this key. If there is none, it queues a new one, which the caller must run.
func (q *checkQueue) join(key string) (shared *sharedCheck, isNew bool, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if pending, found := q.pending[key]; found {
		return pending, false, nil
	}
	if len(q.pending) > maxQueuedChecks {
		return nil, false, &api.Refusal{Kind: api.Busy, Reason: reasons.ChecksInProgress,
			Until:   time.Now().Add(checkRetryAfter),
			Message: "other checks are waiting already", Remedy: "try again in a moment"}
	}

	// The initial error is the result if the check panics.
	shared = &sharedCheck{done: make(chan struct{}), err: refuseUnfinished(nil)}
	q.pending[key] = shared
	return shared, true, nil
}

// run waits until no other check is running, calls check, and stores the result in c. It uses the goroutine of the
// first request, so that the HTTP server recovers from a panic.
func (q *checkQueue) run(ctx context.Context, key string, c *sharedCheck, opt api.CheckOptions, check checkFunc) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	defer close(c.done)
	defer func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		delete(q.pending, key)
	}()

	select {
	case q.running <- struct{}{}:
		defer func() { <-q.running }()
		c.report, c.err = check(ctx, opt)
	case <-ctx.Done():
		c.err = refuseUnfinished(context.Cause(ctx))
	}
}

// refuseUnfinished returns the refusal for a check that ended without a result. err is the cause, and may be nil.
func refuseUnfinished(err error) error {
	return &api.Refusal{Kind: api.Unavailable, Reason: reasons.CheckUnfinished, Err: err,
		Message: "the check did not finish",
		Remedy:  "try again; if that does not help, look at the log of this member"}
}
