package requests

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Identical requests share a result. Different requests wait, and are refused if the queue is full.
func TestChecksAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, made := newCheckQueue(), 0
		ask := func(ctx context.Context, what int) error {
			_, err := l.share(ctx, api.CheckOptions{Skip: []string{fmt.Sprint(what)}},
				func(context.Context, api.CheckOptions) (api.CheckReport, error) {
					made++ // the race detector catches concurrent checks
					time.Sleep(time.Second)
					return api.CheckReport{}, nil
				})
			return err
		}
		refused := func(err error, kind api.Kind, reason string) {
			t.Helper()
			var no *api.Refusal
			if !errors.As(err, &no) || no.Kind != kind || no.Reason != reason || no.Remedy == "" {
				t.Errorf("%v, want %s with a remedy", err, reason)
			}
		}
		var all sync.WaitGroup
		for i := range 10 * (maxQueuedChecks + 1) {
			all.Go(func() {
				if err := ask(t.Context(), i%(maxQueuedChecks+1)); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		refused(ask(t.Context(), 99), api.Busy, "ChecksInProgress")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		refused(ask(ctx, 0), api.Unavailable, "CheckUnfinished")
		all.Wait()
		if made != maxQueuedChecks+1 {
			t.Errorf("%d checks for %d questions", made, maxQueuedChecks+1)
		}
	})
}
