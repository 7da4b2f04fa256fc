package fleet_test

import (
	"errors"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/fleet"
)

func TestMinAvailableSetting(t *testing.T) {
	for _, c := range []struct {
		setting       string
		members, want int
	}{
		{"", 1, 0}, {"", 2, 1}, {"", 5, 2}, {"0", 3, 0}, {"4", 1, 4}, {" 4\n", 9, 4},
		{"75%", 1, 0}, {"75%", 4, 3}, {"75 %", 5, 4}, {"1%", 2, 1}, {"99%", 1000, 990},
	} {
		least, err := fleet.MinAvailable(c.setting)
		if must(t, err); least(c.members) != c.want {
			t.Errorf("%q of %d is %d, want %d", c.setting, c.members, least(c.members), c.want)
		}
	}
	for _, setting := range []string{"%", "100%", "-1", "0.75", "half", "2%%"} {
		if _, err := fleet.MinAvailable(setting); !errors.Is(err, fs.ErrInvalid) {
			t.Errorf("%q: %v", setting, err)
		}
	}
}

func TestAnotherProductStaysOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewServers(t, func(id string, c *upgrade.Config) {
			if id == "other" {
				c.Started.Identity.Product, GuardOf(c.Started).Identity.Product = "billing", "billing"
			}
		}, "a", "b")
		f.Add("other", "1.3.0")
		wantContains(t, f.Upgrade("a", "1.1.0").FinalState, "on a b in")
		_, err := f.At("other").Rollback(f.Ctx, api.RollbackOptions{})
		wantContains(t, RefusedFor(t, err, reasons.OtherFleet).Message, `billing, and has not joined: its fleet belongs to "kvd"`)
		RefusedFor(t, f.At("other").Config.Started.NoWayBack(f.Ctx), reasons.OtherFleet)
		must(t, f.At("other").Healthy(f.Ctx))
	})
}

func TestNoRollbackOutOfTheFleet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		standalone := trackingtest.NewMemory()
		f := NewServers(t, func(_ string, c *upgrade.Config) {
			if c.Started.Identity.Version == "1.0.0" {
				c.Fleet, c.MemberID, c.Cluster, c.Tracking = nil, "", named("kvd"), standalone
			}
		}, "a")
		f.Begin("a", "1.1.0")
		f.Rest(time.Minute)
		_, err := f.At("a").Rollback(f.Ctx, api.RollbackOptions{})
		wantContains(t, RefusedFor(t, err, reasons.NoPrevious).Message, "1.0.0, which has never been a member")
	})
}
