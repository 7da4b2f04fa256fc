package service

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade"
)

// A replaying is a membership that has caught up once done is closed.
type replaying struct {
	cluster.Membership
	done chan struct{}
}

func (m replaying) Sync(ctx context.Context) error {
	select {
	case <-m.done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// replay applies one entry of a log of 30 each second, and stalls after the first few.
func replay(ctx context.Context, few uint64) replaying {
	const logged = 30
	m := replaying{done: make(chan struct{})}
	observer := replica.New(nil, true)
	observer.Replays(logged)
	go func() {
		for index := uint64(1); index <= few && wait.For(ctx, time.Second) == nil; index++ {
			observer.Applied(index, nil)
			if index == logged {
				close(m.done)
			}
		}
	}()
	return m
}

func TestClientsWaitWhileTheReplayAdvances(t *testing.T) {
	for name, test := range map[string]struct {
		syncTimeout      time.Duration
		applied          uint64
		wantMin, wantMax time.Duration
	}{
		"a long replay":       {applied: 30, wantMin: 30 * time.Second, wantMax: 30 * time.Second},
		"a stalled replay":    {applied: 15, wantMin: 15 * time.Second, wantMax: 20 * time.Second},
		"an early stall":      {applied: 1, wantMin: defaultTimeout, wantMax: defaultTimeout},
		"an explicit timeout": {syncTimeout: 5 * time.Second, applied: 30, wantMin: 5 * time.Second, wantMax: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &Config{SyncTimeout: test.syncTimeout, Upgrade: upgrade.Config{Logger: hclog.NewNullLogger()}}
				began := time.Now()
				r := &running{hold: c.sync(t.Context(), replay(t.Context(), test.applied))}

				accepted := make(chan time.Duration, 1)
				r.acceptAfterHold(t.Context(), func() { accepted <- time.Since(began) })
				if held := <-accepted; held < test.wantMin || held > test.wantMax {
					t.Errorf("clients have waited %v, want %v to %v", held, test.wantMin, test.wantMax)
				}
			})
		})
	}
}
