package integrity_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// Only a checksum shows that the rollback has healed the canary. The run's result must not advise a repair meanwhile.
func TestResultAwaitsTheCheckOfARecovery(t *testing.T) {
	// On the restored binary of m2, the checksum takes that long.
	withSlowChecksum := func(takes time.Duration) App {
		hook := func(r *Replica, correct ChecksumFunc) ChecksumFunc {
			return func(ctx context.Context, at tracking.Revision) (string, []byte, error) {
				if r.Member == "m2" && !r.New {
					time.Sleep(takes)
				}
				return correct(ctx, at)
			}
		}
		return App{Apply: miscounts, Hook: hook}
	}
	failed := func(r runstate.Run) bool { return r.Status == tracking.Failed }

	// The run waits for a quick checksum.
	play(t, "1s", withSlowChecksum(time.Second), three, func(t *testing.T, c *Replicated) {
		c.Await("the run fails", failed)
		if got := c.Status().Members[1].Damaged; got != "" {
			t.Errorf("the damage of m2 is %q, want none", got)
		}

		c.After(time.Minute)
		wantIntact(c)
	})

	// It does not wait for a slow one, but reports that the damage is not final.
	play(t, "20s", withSlowChecksum(20*time.Second), three, func(t *testing.T, c *Replicated) {
		c.Await("the run fails", failed)
		const want = "a checksum may still clear it"
		if got := c.Status().Members[1].Damaged; !strings.HasSuffix(got, want) {
			t.Errorf("the damage of m2 is %q, want the suffix %q", got, want)
		}

		c.After(time.Minute)
		wantIntact(c)
	})
}
