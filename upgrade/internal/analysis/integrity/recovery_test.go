package integrity_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// Only a checksum shows that the rollback has healed the canary. The run's result must not advise a repair meanwhile.
func TestResultAwaitsTheCheckOfARecovery(t *testing.T) {
	for takes, want := range map[time.Duration]string{time.Second: "", 20 * time.Second: "a checksum may still clear it"} {
		app := App{Apply: miscounts, Hook: func(r *Replica, correct ChecksumFunc) ChecksumFunc {
			return func(ctx context.Context, at tracking.Revision) (string, []byte, error) {
				if r.Member == "m2" && !r.New {
					time.Sleep(takes)
				}
				return correct(ctx, at)
			}
		}}
		play(t, takes.String(), app, three, func(t *testing.T, c *Replicated) {
			c.Await("the run fails", func(r tracking.Run) bool { return r.Status == tracking.Failed })
			if got := c.Status().Members[1].Damaged; !strings.HasSuffix(got, want) || want == "" && got != "" {
				t.Errorf("the damage of m2 is %q, want the suffix %q", got, want)
			}
			c.After(time.Minute)
			wantIntact(c)
		})
	}
}
