package turn_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// If Stop outlasts the permission to restart, nothing is installed, because the run may have failed meanwhile. The old
// binary requests permission again.
func TestStopOutlastsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		stops := 0
		m.Edit = func(c *Config) {
			c.RestartLease = 5 * time.Second
			c.StopTimeout = time.Minute
			c.Stop = func(context.Context) error {
				if stops++; stops == 1 {
					time.Sleep(6 * time.Second)
				}
				return nil
			}
		}
		p := m.Boot()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		if got := m.Installed(); got != "1.0.0" {
			t.Errorf("installed %s after the permission had lapsed", got)
		}
		if r := m.RunToEnd(); r.Status != tracking.Finished || m.Installed() != "1.1.0" || stops != 2 {
			t.Errorf("%s with %s after %d stops: %s", r.Status, m.Installed(), stops, r.FinalState)
		}
	})
}
