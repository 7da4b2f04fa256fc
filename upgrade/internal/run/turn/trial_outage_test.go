package turn_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// flakyStore is a store whose calls fail, or block, until a time. Wait notices nothing.
type flakyStore struct {
	tracking.Store
	until  *atomic.Pointer[time.Time]
	blocks bool
}

func (s flakyStore) outage(ctx context.Context) error {
	until := s.until.Load()
	switch {
	case until == nil || !time.Now().Before(*until):
		return nil
	case !s.blocks:
		return errors.New("connection refused")
	}
	select {
	case <-time.After(time.Until(*until)):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (s flakyStore) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	if err := s.outage(ctx); err != nil {
		return nil, "", err
	}
	return s.Store.Load(ctx, key)
}

func (s flakyStore) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	if err := s.outage(ctx); err != nil {
		return "", err
	}
	return s.Store.Swap(ctx, key, old, value)
}

// While the record is unreachable for all members, a trial pauses, with or without a turn. The binary is neither
// accepted nor rolled back, and gets its remaining time afterwards.
func TestOutageStopsTheTrial(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct{ cancelled, blocks, cured bool }{
		"in its turn":                     {},
		"in its turn, gets healthy":       {cured: true},
		"in its turn, the store blocks":   {blocks: true},
		"without a turn":                  {cancelled: true},
		"without a turn, gets healthy":    {cancelled: true, cured: true},
		"without a turn, blocks, healthy": {cancelled: true, blocks: true, cured: true},
	} {
		InBubble(t, name, func(t *testing.T) {
			var until atomic.Pointer[time.Time]
			b := newUnreadyTrialWith(t, func(cfg *Config) { cfg.Tracking = flakyStore{cfg.Tracking, &until, c.blocks} }, nil)
			if c.cancelled {
				b.cancel()
			}
			b.after(trialTime / 2)
			end := time.Now().Add(2 * trialTime)
			until.Store(&end)
			b.after(trialTime)
			b.ready.Store(c.cured)
			b.after(trialTime + 5*time.Second)
			b.want("1.1.0", false, false)
			if c.cured {
				b.after(trialTime)
				b.want("1.1.0", true, true)
				return
			}
			b.after(trialTime/2 - 10*time.Second)
			b.want("1.1.0", false, false)
			b.after(20 * time.Second)
			b.want("1.0.0", false, false)
		})
	}
}

// A Ready hook that hangs is no outage.
func TestHangingHookIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newUnreadyTrial(t, func(c *Config) {
			if c.Started.Identity.Version == "1.1.0" {
				c.Ready = func(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) }
			}
		})
		b.after(trialTime)
		b.want("1.0.0", false, false)
	})
}

// The journal adds up the time for which a binary was unhealthy, excluding outages.
func TestOutageIsNotAddedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		s, err := m.Start()
		if err != nil {
			t.Fatal(err)
		}
		trial := GuardOf(s).Trial
		trial.Runs()
		trial.Reached(time.Now())
		trial.ShutOut(time.Now(), "")
		time.Sleep(50 * time.Second)
		trial.Reached(time.Now())
		trial.Judged(time.Now(), journal.CauseUnready.Failure("is not ready"))
		time.Sleep(5 * time.Second)
		s.AskedToEnd() // long after its start, and yet early in its trial
		m.Rewrite(func(j *journal.Journal) {
			if j.Unhealthy != 5*time.Second || j.Why != "" {
				t.Errorf("was not healthy for %v, want 5s; is put back because it %q", j.Unhealthy, j.Why)
			}
		})
	})
}
