package turn_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// If Stop outlasts the permission to restart, nothing is installed, because the run may have failed meanwhile. The old
// binary requests permission again.
func TestStopOutlastsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stops := 0
		machine := NewMachine(t)
		machine.Edit = func(c *Config) {
			c.RestartLease = 5 * time.Second
			c.StopTimeout = time.Minute
			c.Stop = func(context.Context) error {
				stops++
				if stops == 1 {
					time.Sleep(6 * time.Second)
				}
				return nil
			}
		}
		proc := machine.Boot()

		// The first Stop is too slow.
		startUpgrade(t, proc, "1.1.0")
		<-proc.Ended
		wantInstalled(t, machine, "1.0.0")

		// The next process completes the turn.
		wantFinished(t, machine.RunToEnd())
		wantInstalled(t, machine, "1.1.0")
		wantEqual(t, "calls of Stop", stops, 2)
	})
}

// If the permission expires between the drain and Stop, the server is not stopped in vain. It serves again, and requests
// another permission.
func TestLeaseExpiresBeforeStop(t *testing.T) {
	const lease = 5 * time.Second
	for name, slowDown := range map[string]func(c *Config, hang func()){
		"a read of the record hangs": func(c *Config, hang func()) {
			c.Tracking = trackingtest.Faulty(c.Tracking, func(op, _ string) (bool, error) {
				if op == trackingtest.OpLoad {
					hang()
				}
				return true, nil
			})
		},
		"the last check of the restart hangs": func(c *Config, hang func()) {
			c.Restart.Check = func(context.Context, string) error {
				hang()
				return nil
			}
		},
	} {
		InBubble(t, name, func(t *testing.T) {
			var drains, stops atomic.Int32
			var hangs atomic.Bool
			machine := NewMachine(t)
			machine.Edit = func(c *Config) {
				c.RestartLease = lease
				c.Drain = func(context.Context) (func(), error) {
					if drains.Add(1) == 1 {
						time.Sleep(3 * time.Second) // after which the restart is checked again
						hangs.Store(true)
					}
					return func() {}, nil
				}
				c.Stop = func(context.Context) error {
					stops.Add(1)
					return nil
				}
				slowDown(c, func() {
					if hangs.Swap(false) {
						time.Sleep(lease + time.Second)
					}
				})
			}
			proc := machine.Boot()

			startUpgrade(t, proc, "1.1.0")
			<-proc.Ended

			wantInstalled(t, machine, "1.1.0")
			wantEqual(t, "calls of Stop", stops.Load(), 1)
			wantFinished(t, machine.RunToEnd())
		})
	}
}
