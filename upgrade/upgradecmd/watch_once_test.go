package upgradecmd

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// watchUpgrade upgrades the members ids, whose Config edit changes, and returns the output of a watch.
func watchUpgrade(t *testing.T, ids []string, wantCode int, edit func(*upgrade.Config)) (out string) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(begun))
		o := &operator{Cluster: enginetest.NewClusterWith(t, edit, ids...)}
		o.Start("m1", upgrade.StartOptions{})
		out = o.expect(wantCode, "status --watch", "1.1.0")
	})
	return out
}

func TestWatchShowsAFailedDrainOnce(t *testing.T) {
	const cause = "the export is still running"
	for name, ids := range map[string][]string{"standalone": {"m1"}, "cluster": {"m1", "m2", "m3"}} {
		t.Run(name, func(t *testing.T) {
			out := watchUpgrade(t, ids, CodeFailed, func(c *upgrade.Config) {
				c.DrainTimeout = 20 * time.Second
				c.Drain = func(context.Context) (func(), error) {
					time.Sleep(10 * time.Second)
					return nil, errors.New(cause)
				}
			})

			if strings.Count(out, cause) != 1 || strings.Count(out, "held up new clients for 10s") != 1 {
				t.Errorf("want the stall and its cause once:\n%s", out)
			}
		})
	}
}

func TestWatchOfAClusterShowsACutOnce(t *testing.T) {
	const cause = "the queue is not empty"
	var stops atomic.Int32
	out := watchUpgrade(t, []string{"m1", "m2", "m3"}, CodeAlarm, func(c *upgrade.Config) {
		c.Stop = func(context.Context) error {
			if stops.Add(1) == 1 {
				return errors.New(cause)
			}
			return nil
		}
	})

	if strings.Count(out, cause) != 1 || !strings.Contains(out, "Work was cut") {
		t.Errorf("want the cut once, in the result:\n%s", out)
	}
}
