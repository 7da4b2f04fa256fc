package autoupdate_test

import (
	"errors"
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

// followingFleet returns a fleet of two whose feed offers 1.1.0.
func followingFleet(t *testing.T) (*enginetest.Servers, *enginetest.Site) {
	site := enginetest.NewSite(t)
	site.Publish("1.1.0")
	return enginetest.NewServers(t, func(id string, c *upgrade.Config) {
		c.Cluster = cluster.Single(cluster.MemberID(id), "")
		site.Follow(c)
		c.Cluster = nil
	}, "a", "b"), site
}

// stageFromFeed has 1.1.0 downloaded and staged. how is "automatic", or an operator's request: "latest" or "named".
func stageFromFeed(f *enginetest.Servers, how string) {
	f.T.Helper()
	var err error
	switch feed := f.At("b").Feed(); how {
	case "automatic":
		_, err = feed.SetPolicy(f.Ctx, api.FeedPolicy{Mode: api.AutoDownload, MinAge: -1})
	case "latest":
		_, err = feed.Fetch(f.Ctx, api.FetchOptions{By: "jane", Wait: true})
	default:
		_, err = feed.Fetch(f.Ctx, api.FetchOptions{By: "jane", Wait: true, Version: "1.1.0"})
	}
	if err != nil {
		f.T.Fatal(err)
	}
	f.Until(func(r tracking.Run) bool { return r.Status == tracking.Staged })
}

// stagedOnlyByName checks that 1.1.0 is not staged, and that it stays staged once an operator has requested it again.
func stagedOnlyByName(f *enginetest.Servers) {
	f.T.Helper()
	if f.Rest(10 * time.Minute); f.Run().Status != tracking.None {
		f.T.Fatalf("%s is %s", f.Run().Archive.Version, f.Run().Status)
	}
	stageFromFeed(f, "named")
	if f.Rest(2 * time.Minute); f.Run().Status != tracking.Staged {
		f.T.Errorf("the release that was requested again is not staged: %q", f.Run().Log)
	}
}

func TestRestoredDownloadStagesNoRolledBackRelease(t *testing.T) {
	for _, how := range []string{"install", "automatic", "latest", "named"} {
		enginetest.InBubble(t, how, func(t *testing.T) {
			f, site := followingFleet(t)
			backup := make(chan func(), 1)
			site.Answer(func(_ string, r *http.Request, _ *http.Response) {
				if strings.HasSuffix(r.URL.Path, ".zip") {
					site.Answer(nil)
					backup <- f.Backend.Backup()
				}
			})
			var err error
			if how == "install" {
				_, err = f.At("a").Feed().SetPolicy(f.Ctx, api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1, BakeTime: -1})
			} else {
				stageFromFeed(f, how)
				_, err = f.At("a").Start(f.Ctx, upgrade.StartOptions{})
			}
			if err != nil {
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
			stagedOnlyByName(f)
		})
	}
}

// A download checks the record before it stages its release, so it misses a rollback that a member writes back in
// between. This test writes the record that results.
func TestDownloadThatMissedARollbackIsUnstaged(t *testing.T) {
	for _, how := range []string{"automatic", "latest"} {
		enginetest.InBubble(t, how, func(t *testing.T) {
			f, _ := followingFleet(t)
			stageFromFeed(f, how)
			f.Rest(time.Second)
			r, store := f.Run(), f.Backend.Handle().Record()
			r.Fleet.Outcomes = []tracking.Outcome{{Version: "1.1.0", At: time.Now(), BackTo: "1.0.0"}}
			data, encodeErr := r.Encode()
			_, rev, loadErr := store.Load(f.Ctx, tracking.KeyRun)
			_, err := store.Swap(f.Ctx, tracking.KeyRun, rev, data)
			if err := errors.Join(encodeErr, loadErr, err); err != nil {
				t.Fatal(err)
			}
			stagedOnlyByName(f)
		})
	}
}
