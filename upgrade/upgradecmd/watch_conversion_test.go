package upgradecmd

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func TestWatchFollowsAServerIntoAFleet(t *testing.T) {
	for _, test := range []struct {
		name        string
		release     func(*upgrade.Config)
		wantCode    int
		wantText    string
		wantVersion string
	}{
		{
			name:        "good release",
			release:     func(*upgrade.Config) {},
			wantCode:    CodeOK,
			wantText:    "upgraded to 1.1.0; the server has joined its fleet",
			wantVersion: "m1 1.1.0",
		},
		{
			name: "not ready",
			release: func(c *upgrade.Config) {
				c.Ready = func(context.Context) error { return errors.New("answers 500") }
			},
			wantCode:    CodeFailed,
			wantText:    "1.0.0",
			wantVersion: "m1 1.0.0",
		},
		{
			name:        "wrong database",
			release:     func(c *upgrade.Config) { c.Fleet.(*fleettest.Handle).SetAway(true) },
			wantCode:    CodeFailed,
			wantText:    "1.0.0",
			wantVersion: "m1 1.0.0",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(begun))
				record := trackingtest.NewMemory()
				o := &operator{Cluster: &enginetest.Cluster{T: t}}
				o.fleet = enginetest.NewServers(t, func(_ string, c *upgrade.Config) {
					c.MinHealthy = 30 * time.Second
					c.ConfirmTimeout = time.Minute
					if c.Started.Identity.Version != "1.0.0" {
						test.release(c)
						return
					}
					c.Fleet = nil
					c.MemberID = ""
					c.Cluster = cluster.Single("kvd", "")
					c.Tracking = record
				}, "m1")

				o.fleet.Begin("m1", "1.1.0")
				out := o.expect(test.wantCode, "status --watch", test.wantText)
				t.Log(out)

				if test.wantCode == CodeOK && strings.Count(out, "1.1.0 is on trial") != 1 {
					t.Error("want the trial reported once")
				}
				for _, alarming := range []string{"hangs", "put-back", "connection lost", "trying"} {
					if test.wantCode == CodeOK && strings.Contains(out, alarming) {
						t.Errorf("the trial is reported as an outage: %q", alarming)
					}
				}

				o.fleet.Have(test.wantVersion)
				if o.fleet.At("m1").Guard.OnTrial() {
					t.Error("the command has ended during the trial")
				}
			})
		})
	}
}
