package scenariotest

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// stageFromFeed has 1.1.0 downloaded and staged. how is "automatic", or an operator's request: "latest" or "named".
func stageFromFeed(f *fleetScene, how string) {
	f.T.Helper()
	switch feed := f.At("b").Feed(); how {
	case "automatic":
		f.must(feed.SetPolicy(f.Ctx, api.FeedPolicy{Mode: api.AutoDownload, MinAge: -1}))
	case "latest":
		f.must(feed.Fetch(f.Ctx, api.FetchOptions{By: "jane", Wait: true}))
	default:
		f.must(feed.Fetch(f.Ctx, api.FetchOptions{By: "jane", Wait: true, Version: "1.1.0"}))
	}
	f.Until(func(r runstate.Run) bool { return r.Status == tracking.Staged })
}

// stagedOnlyByName checks that 1.1.0 is not staged, and that it stays staged once an operator has requested it again.
func stagedOnlyByName(f *fleetScene) {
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
	tiertest.Need(t, tiertest.CI)
	for _, how := range []string{"install", "automatic", "latest", "named"} {
		t.Run(how, func(t *testing.T) {
			playFleet(t, func(t *testing.T, f *fleetScene) {
				backup := make(chan func(), 1)
				f.site.Answer(func(_ string, r *http.Request, _ *http.Response) {
					if strings.HasSuffix(r.URL.Path, ".zip") {
						f.site.Answer(nil)
						backup <- f.Backend.Backup()
					}
				})
				if how == "install" {
					f.must(f.At("a").Feed().SetPolicy(f.Ctx, api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1, BakeTime: -1}))
				} else {
					stageFromFeed(f, how)
					f.must(f.At("a").Start(f.Ctx, upgrade.StartOptions{}))
				}
				f.Until(func(r runstate.Run) bool { return r.Status == tracking.Finished })
				f.Rest(10 * time.Second)
				f.must(f.At("a").Rollback(f.Ctx, api.RollbackOptions{}))
				f.Ends(tracking.Finished)
				(<-backup)()
				f.Rest(time.Minute)
				f.must(nil, f.At("a").Resume(f.Ctx, api.PauseOptions{}))
				stagedOnlyByName(f)
			})
		})
	}
}

// A download checks the record before it stages its release, so it misses a rollback that a member writes back in
// between. This test writes the record that results.
func TestDownloadThatMissedARollbackIsUnstaged(t *testing.T) {
	for _, how := range []string{"automatic", "latest"} {
		t.Run(how, func(t *testing.T) {
			playFleet(t, func(t *testing.T, f *fleetScene) {
				stageFromFeed(f, how)
				f.Rest(time.Second)
				r, store := f.Run(), f.Backend.Handle().Record()
				r.Fleet.Outcomes = []runstate.Outcome{{Version: "1.1.0", At: time.Now(), BackTo: "1.0.0"}}
				data, encodeErr := r.Encode()
				_, rev, loadErr := store.Load(f.Ctx, runstate.KeyRun)
				_, err := store.Swap(f.Ctx, runstate.KeyRun, rev, data)
				f.must(nil, errors.Join(encodeErr, loadErr, err))
				stagedOnlyByName(f)
			})
		})
	}
}
