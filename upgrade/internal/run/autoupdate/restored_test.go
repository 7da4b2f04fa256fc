package autoupdate_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func TestRestoredDownloadStagesNoRolledBackRelease(t *testing.T) {
	enginetest.InBubble(t, "fleet", func(t *testing.T) {
		site := enginetest.NewSite(t)
		f := enginetest.NewServers(t, func(id string, c *upgrade.Config) {
			c.Cluster = cluster.Single(cluster.MemberID(id), "")
			site.Follow(c)
			c.Cluster = nil
		}, "a", "b")
		backup := make(chan func(), 1)
		site.Answer(func(_ string, r *http.Request, _ *http.Response) {
			if strings.HasSuffix(r.URL.Path, ".zip") {
				site.Answer(nil)
				backup <- f.Backend.Backup()
			}
		})
		site.Publish("1.1.0")
		if _, err := f.At("a").Feed().SetPolicy(f.Ctx, api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1, BakeTime: -1}); err != nil {
			t.Fatal(err)
		}
		f.Until(func(r tracking.Run) bool { return r.Status == tracking.Finished })
		f.Rest(10 * time.Second)
		if _, err := f.At("a").Rollback(f.Ctx, upgrade.RollbackOptions{}); err != nil {
			t.Fatal(err)
		}
		f.Ends(tracking.Finished)
		(<-backup)()
		f.Rest(time.Minute)
		if err := f.At("a").Resume(f.Ctx, upgrade.PauseOptions{}); err != nil {
			t.Fatal(err)
		}
		if f.Rest(10 * time.Minute); f.Run().Status != tracking.None {
			t.Errorf("%s is %s", f.Run().Archive.Version, f.Run().Status)
		}
	})
}
