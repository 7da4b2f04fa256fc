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

// outage returns the error of a call that is made now. If s blocks, it waits for the end of the outage instead.
func (s flakyStore) outage(ctx context.Context) error {
	until := s.until.Load()
	if until == nil || !time.Now().Before(*until) {
		return nil
	}
	if !s.blocks {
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

func (s flakyStore) Swap(ctx context.Context, key string, old tracking.Revision,
	value []byte) (tracking.Revision, error) {
	if err := s.outage(ctx); err != nil {
		return "", err
	}
	return s.Store.Swap(ctx, key, old, value)
}

// While the record is unreachable for all members, a trial pauses, with or without a turn. The binary is neither
// accepted nor rolled back, and gets its remaining time afterwards.
func TestOutageStopsTheTrial(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	wantAccepted := func(trial *unreadyTrial) {
		elapse(trialTime)
		trial.want(accepted)
	}
	wantRolledBackAfterRemainingTime := func(trial *unreadyTrial) {
		elapse(trialTime/2 - 10*time.Second)
		trial.want(onTrial)
		elapse(20 * time.Second)
		trial.want(rolledBack)
	}

	tests := []struct {
		name      string
		cancelled bool // the run is cancelled, so the trial has no turn
		blocks    bool // calls on the record block, rather than fail
		getsReady bool // the binary becomes ready during the outage
		want      func(*unreadyTrial)
	}{
		{name: "in its turn", want: wantRolledBackAfterRemainingTime},
		{name: "in its turn, gets healthy", getsReady: true, want: wantAccepted},
		{name: "in its turn, the store blocks", blocks: true, want: wantRolledBackAfterRemainingTime},
		{name: "without a turn", cancelled: true, want: wantRolledBackAfterRemainingTime},
		{name: "without a turn, gets healthy", cancelled: true, getsReady: true, want: wantAccepted},
		{name: "without a turn, blocks, healthy", cancelled: true, blocks: true, getsReady: true, want: wantAccepted},
	}
	for _, tt := range tests {
		InBubble(t, tt.name, func(t *testing.T) {
			var outageEnd atomic.Pointer[time.Time]
			useFlakyStore := func(c *Config) {
				c.Tracking = flakyStore{Store: c.Tracking, until: &outageEnd, blocks: tt.blocks}
			}
			trial := newUnreadyTrialWith(t, useFlakyStore, nil)
			if tt.cancelled {
				trial.cancel()
			}

			// Halfway through the trial, an outage begins that is twice as long.
			elapse(trialTime / 2)
			end := time.Now().Add(2 * trialTime)
			outageEnd.Store(&end)
			elapse(trialTime)
			trial.ready.Store(tt.getsReady)
			elapse(trialTime + 5*time.Second)

			trial.want(onTrial)
			tt.want(trial)
		})
	}
}

// A Ready hook that hangs is no outage.
func TestHangingHookIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hang := func(ctx context.Context) error {
			<-ctx.Done()
			return context.Cause(ctx)
		}
		trial := newUnreadyTrial(t, func(c *Config) {
			if c.Started.Identity.Version == "1.1.0" {
				c.Ready = hang
			}
		})

		elapse(trialTime)

		trial.want(rolledBack)
	})
}

// The journal adds up the time for which a binary was unhealthy, excluding outages.
func TestOutageIsNotAddedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine := Swapped(t)
		started, err := machine.Start()
		must(t, err)
		trial := GuardOf(started).Trial
		trial.Runs()
		trial.Reached(time.Now())

		// An outage lasts for 50 seconds.
		trial.ShutOut(time.Now(), "")
		time.Sleep(50 * time.Second)
		trial.Reached(time.Now())

		// The binary is then unhealthy for five.
		trial.Judged(time.Now(), journal.CauseUnready.Failure("is not ready"))
		time.Sleep(5 * time.Second)
		started.AskedToEnd() // long after its start, and yet early in its trial

		machine.Rewrite(func(j *journal.Journal) {
			if j.Unhealthy != 5*time.Second {
				t.Errorf("unhealthy time: got %v, want 5s", j.Unhealthy)
			}
			wantEqual(t, "reason for a rollback", j.Why, "")
		})
	})
}
