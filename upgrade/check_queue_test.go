package upgrade

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Who may only look cannot hold up an upgrade, however many ask, and however often.
func TestLookersHoldNothingUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var checks atomic.Int32
		m := newMachine(t)
		m.edit = func(c *Config) {
			c.Restart.Check = func(context.Context, string) error {
				checks.Add(1)
				time.Sleep(30 * time.Millisecond)
				return nil
			}
		}
		p := m.boot()
		synctest.Wait()
		began, over := time.Now(), make(chan struct{})
		var all sync.WaitGroup
		for i := range 300 {
			all.Go(func() {
				for {
					select {
					case <-over:
						return
					default:
					}
					if _, err := p.Check(t.Context(), CheckOptions{AllowOutage: i%30 == 0}); err != nil {
						t.Errorf("a check is refused: %v", err)
						return
					}
				}
			})
		}
		time.Sleep(time.Second)
		if n := checks.Load(); n > 40 {
			t.Errorf("%d checks within a second", n)
		}
		stage(t, p, "1.1.0")
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("staged after %v", took)
		}
		close(over)
		all.Wait()
	})
}

// Who asks for the same shares the answer; who asks for something else waits, and
// is told to come back where too many do.
func TestLooksAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, made := newCheckQueue(), 0
		ask := func(ctx context.Context, what int) error {
			_, err := l.share(ctx, CheckOptions{Skip: []string{fmt.Sprint(what)}}, func(context.Context, CheckOptions) (CheckReport, error) {
				made++ // one at a time, or the race detector says so
				time.Sleep(time.Second)
				return CheckReport{}, nil
			})
			return err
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
		wantRefusal(t, ask(t.Context(), 99), Busy, "ChecksInProgress")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		wantRefusal(t, ask(ctx, 0), Unavailable, "CheckUnfinished")
		all.Wait()
		if made != maxQueuedChecks+1 {
			t.Errorf("%d checks for %d questions", made, maxQueuedChecks+1)
		}
	})
}
