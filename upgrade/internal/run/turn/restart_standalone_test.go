package turn_test

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// On a standalone server, the drain may outlast the permission to restart, since no other member competes for it.
// Clients are drained only once.
func TestDrainOutlastsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		drained := 0
		m, p := Begun(t, func(c *Config) {
			c.RestartLease = 5 * time.Second
			c.DrainTimeout = time.Minute
			c.Drain = func(context.Context) (func(), error) {
				drained++
				time.Sleep(20 * time.Second)
				return nil, nil
			}
		})
		<-p.Ended
		if got := m.Installed(); got != "1.1.0" || drained != 1 || strings.Contains(m.Transcript(), "did not use its permission") {
			t.Errorf("installed %s after %d drains:\n%s", got, drained, m.Transcript())
		}
		m.RunToEnd()
	})
}

// If the run is cancelled during the drain, a standalone server accepts clients again before it writes anything.
// Nothing of the upgrade remains, and the rollback target is unchanged.
func TestCancelledDuringDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		var leaving atomic.Bool
		drained := 0
		undone := 0
		var p *Proc
		m.Edit = func(c *Config) {
			if c.Started.Identity.Version != "1.1.0" {
				return
			}
			c.Tracking = trackingtest.Faulty(c.Tracking, func(op, _ string) (bool, error) {
				if op == trackingtest.OpSwap && leaving.Load() {
					t.Error("the record is written while clients are away")
				}
				return true, nil
			})
			c.Drain = func(context.Context) (func(), error) {
				if drained++; drained > 1 {
					return nil, nil
				}
				go func() { _ = p.Unstage(t.Context(), UnstageOptions{By: "jane"}) }()
				synctest.Wait()
				leaving.Store(true)
				return func() { undone++; leaving.Store(false) }, nil
			}
		}
		p = m.Boot()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		p = m.Boot()
		defer func() { p.End() }()
		if r, err := p.EndOfRun(); err != nil || r.Status != tracking.Finished {
			t.Fatalf("%v: %s", err, r.FinalState)
		}
		Stage(t, p, "1.2.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if r := m.Run(); r.Status != tracking.None || drained != 1 || undone != 1 || m.Installed() != "1.1.0" {
			t.Errorf("%q with %s, drained %d times, let in again %d times\n%s", r.Status, m.Installed(), drained, undone, m.Transcript())
		}
		if left := m.Leftovers(); len(left) > 0 {
			t.Errorf("left over: %v", left)
		}
		if _, err := p.Rollback(t.Context(), RollbackOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		if got := m.Installed(); got != "1.0.0" {
			t.Errorf("the rollback goes to %s", got)
		}
	})
}

// While the record is unreachable, a standalone server does not restart, and accepts clients again.
func TestRecordIsGoneWhileDrained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var broken atomic.Bool
		drained := 0
		undone := 0
		m, p := Begun(t, func(c *Config) {
			c.Tracking = trackingtest.Faulty(c.Tracking, func(_, _ string) (bool, error) {
				if broken.Load() {
					return false, syscall.EIO
				}
				return true, nil
			})
			c.Drain = func(context.Context) (func(), error) {
				drained++
				broken.Store(drained == 1)
				return func() { undone++ }, nil
			}
		})
		time.Sleep(time.Minute)
		synctest.Wait()
		if drained != 1 || undone != 1 || m.Installed() != "1.0.0" {
			t.Errorf("installed %s, drained %d times, let in again %d times", m.Installed(), drained, undone)
		}
		broken.Store(false)
		<-p.Ended
		if r := m.RunToEnd(); r.Status != tracking.Finished || drained != 2 {
			t.Errorf("%s after %d drains: %s", r.Status, drained, r.FinalState)
		}
	})
}
