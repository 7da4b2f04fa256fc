package daemon

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
)

func TestAbandonedStopNamesItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		err := beforeRestart(func(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) }, nil)(ctx)
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "no answer within 5s") {
			t.Error(err)
		}
	})
}

func TestTimeOfAServerToStop(t *testing.T) {
	const left = 5 * time.Second
	for name, c := range map[string]struct {
		hangs       bool
		stopTimeout time.Duration
		want        time.Duration
	}{
		"ordinary restart":   {want: left},
		"requests hang":      {hangs: true, want: stopServerAfterHang},
		"StopTimeout is set": {hangs: true, stopTimeout: left, want: left},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := new(Server)
				s.Upgrade.StopTimeout = c.stopTimeout
				stopped := make(chan struct{})
				serve := func() error {
					<-stopped
					return nil
				}
				s.Add(serve, func(ctx context.Context) error {
					defer close(stopped)
					<-ctx.Done() // as a graceful stop does that waits for hung requests
					return nil
				})
				go s.servers[0](t.Context())
				synctest.Wait()

				ctx, cancel := context.WithTimeout(t.Context(), left)
				defer cancel()
				if c.hangs {
					ctx = cutoff.Hang(ctx)
				}
				began := time.Now()
				s.stops[0](ctx)
				if took := time.Since(began); took != c.want {
					t.Errorf("the stop function had %v, want %v", took, c.want)
				}
			})
		})
	}
}
