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
	for _, test := range []struct {
		name      string
		ids       []string
		failures  int32
		wantCode  int
		wantStall string
	}{
		{name: "standalone, second drain succeeds", ids: []string{"m1"}, failures: 1, wantStall: "for 10s"},
		{name: "cluster, second drain succeeds", ids: []string{"m1", "m2", "m3"}, failures: 1, wantStall: "for 10s"},
		{name: "standalone", ids: []string{"m1"}, failures: 99, wantCode: CodeFailed, wantStall: "for 30s"},
		{name: "cluster", ids: []string{"m1", "m2", "m3"}, failures: 99, wantCode: CodeFailed, wantStall: "for 30s"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var drains atomic.Int32
			out := watchUpgrade(t, test.ids, test.wantCode, func(c *upgrade.Config) {
				c.DrainTimeout = 20 * time.Second
				c.Drain = func(context.Context) (func(), error) {
					if drains.Add(1) > test.failures {
						return func() {}, nil
					}
					time.Sleep(10 * time.Second)
					return nil, errors.New(cause)
				}
			})
			t.Log(out)

			if strings.Count(out, cause) != 1 || strings.Count(out, "held up new clients "+test.wantStall) != 1 {
				t.Error("want the stall and its cause once")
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
