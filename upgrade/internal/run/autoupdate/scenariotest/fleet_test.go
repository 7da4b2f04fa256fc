package scenariotest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/autoupdate"
)

// A fleetScene is the members a and b of a fleet, whose site offers 1.1.0.
type fleetScene struct {
	*enginetest.Servers
	site      *enginetest.Site
	announced atomic.Int32
}

func playFleet(t *testing.T, story func(*testing.T, *fleetScene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &fleetScene{site: enginetest.NewSite(t)}
		s.site.Publish("1.1.0")
		s.Servers = enginetest.NewServers(t, func(id string, c *upgrade.Config) {
			c.Cluster = cluster.Single(cluster.MemberID(id), "")
			s.site.Follow(c)
			c.Cluster, c.MinHealthy, c.FeedOptions.Interval = nil, time.Second, interval
			c.Notify = func(_ context.Context, n upgrade.Notice) error {
				if n.Type == "release.available" {
					s.announced.Add(1)
				}
				return nil
			}
		}, "a", "b")
		story(t, s)
	})
}

func (s *fleetScene) must(_ any, err error) {
	if s.T.Helper(); err != nil {
		s.T.Fatal(err)
	}
}

func (s *fleetScene) latest() {
	s.must(s.At("a").Feed().Fetch(s.Ctx, api.FetchOptions{Wait: true}))
	s.must(s.At("a").Start(s.Ctx, upgrade.StartOptions{}))
	s.Ends(tracking.Finished)
}

// slow has the site send the files with that ending in parts of size bytes, each after pause.
func (s *fleetScene) slow(ending string, size int, pause time.Duration) {
	s.site.Answer(func(_ string, r *http.Request, a *http.Response) {
		if strings.HasSuffix(r.URL.Path, ending) {
			a.Body = slowBody{a.Body, r.Context(), size, pause}
		}
	})
}

type slowBody struct {
	io.ReadCloser
	ctx   context.Context
	size  int
	pause time.Duration
}

func (b slowBody) Read(p []byte) (int, error) {
	if err := wait.For(b.ctx, b.pause); err != nil {
		return 0, err
	}
	return b.ReadCloser.Read(p[:min(len(p), b.size)])
}

func TestSlowHostCostsALateMemberSeconds(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct {
		ending string
		pause  time.Duration
	}{
		"silent feed": {".feed", time.Hour}, "trickling feed": {".feed", time.Second},
		"silent archive": {".zip", time.Hour}, "trickling archive": {".zip", time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			playFleet(t, func(t *testing.T, s *fleetScene) {
				s.latest()
				s.slow(c.ending, 1, c.pause)
				s.Add("late", "1.0.0")
				s.Rest(8 * time.Second)
				s.Have("a 1.1.0, b 1.1.0, late 1.1.0")
			})
		})
	}
}

func TestFailedHostIsLeftAloneForAWhile(t *testing.T) {
	playFleet(t, func(t *testing.T, s *fleetScene) {
		s.latest()
		// fetch returns how long it takes b to get the target from the feed, or to give up.
		fetch := func() (time.Duration, error) {
			began := time.Now()
			f := s.At("b").Feed().(*autoupdate.Follower)
			body, err := f.Archive(s.Ctx, archive.Digest(s.Run().Fleet.Target.Digest))
			if err == nil {
				body.Close()
			}
			return time.Since(began), err
		}
		s.slow(".zip", 1, time.Hour)
		for _, want := range []time.Duration{4 * time.Second, 0} {
			if took, err := fetch(); took != want || err == nil {
				t.Errorf("gave up after %v, want %v: %v", took, want, err)
			}
		}
		s.Rest(5 * time.Minute)
		s.slow(".zip", 512, 1500*time.Millisecond)
		if took, err := fetch(); took <= 4*time.Second || err != nil {
			t.Errorf("from a host that makes steady progress, after %v: %v", took, err)
		}

		// The database does not have a release that was never staged.
		s.site.Publish("1.2.0")
		s.must(s.At("b").Feed().Available(s.Ctx, true))
		s.slow(".zip", 512, 30*time.Second)
		body, err := s.At("b").Feed().(*autoupdate.Follower).Archive(s.Ctx, s.digest("1.2.0"))
		s.must(nil, err)
		body.Close()
	})
}

// digest returns the digest of the archive of version on the site.
func (s *fleetScene) digest(version string) (d archive.Digest) {
	s.site.Edit(version, func(r *feed.Release) { d = r.Archives[0].Digest() })
	return d
}

func TestFleetAsksNoHostWhenOff(t *testing.T) {
	playFleet(t, func(t *testing.T, s *fleetScene) {
		s.must(s.At("a").Feed().SetPolicy(s.Ctx, api.FeedPolicy{Mode: api.AutoOff}))
		s.latest()
		s.Add("late", "1.0.0")
		s.Rest(poll)
		s.must(s.At("late").Status(s.Ctx))
		s.Have("a 1.1.0, b 1.1.0, late 1.1.0")
		if asked := slices.Compact(s.site.Asked("")); !slices.Equal(asked, []string{"a"}) {
			t.Errorf("%v have asked the host, want only the member that got the request", asked)
		}
	})
}

func TestCommandsDoNotWaitForTheFeed(t *testing.T) {
	playFleet(t, func(t *testing.T, s *fleetScene) {
		s.must(s.At("a").Feed().Available(s.Ctx, true))
		s.slow("", 1, time.Hour)
		s.Rest(2 * time.Second) // b can see now that a has a newer feed
		b := s.At("b")
		for _, c := range []struct {
			name string
			do   func()
		}{
			{"status", func() { s.must(b.Status(s.Ctx)) }},
			{"auto", func() { s.must(b.Feed().SetPolicy(s.Ctx, api.FeedPolicy{Mode: api.AutoNotify})) }},
			{"upload", func() {
				zip, err := filepath.Glob(filepath.Join(s.site.Dir, "1.1.0", "*.zip"))
				s.must(nil, err)
				file, err := os.Open(zip[0])
				s.must(nil, err)
				defer file.Close()
				s.must(b.Stage(s.Ctx, file, api.StageOptions{Size: -1}))
			}},
			{"check", func() { s.must(b.Check(s.Ctx, api.CheckOptions{})) }},
			{"plan", func() { s.must(b.Plan(s.Ctx, api.CheckOptions{})) }},
		} {
			began := time.Now()
			if c.do(); time.Since(began) > 2*time.Second {
				t.Errorf("%s took %v", c.name, time.Since(began))
			}
		}
		s.site.Answer(nil)
		s.Rest(10 * time.Minute)
		if status, err := b.Status(s.Ctx); err != nil || status.Feed.Latest != "1.1.0" {
			t.Errorf("b has not read the feed in the background: %+v, %v", status.Feed, err)
		}
	})
}

func TestAgeAndNoticesOutliveMachines(t *testing.T) {
	playFleet(t, func(t *testing.T, s *fleetScene) {
		policy := api.FeedPolicy{Mode: api.AutoInstall, MinAge: 25 * time.Minute, BakeTime: -1}
		s.must(s.At("a").Feed().SetPolicy(s.Ctx, policy))
		s.Terminate("b")
		s.Rest(10 * time.Minute)
		for _, ids := range [][2]string{{"a", "c"}, {"c", "d"}} {
			if r := s.Run(); r.ID != "" {
				t.Fatalf("%s is installed before the minimum age", r.Archive.Version)
			}
			s.Add(ids[1], "1.0.0")
			s.Terminate(ids[0])
			s.Rest(10 * time.Minute)
		}
		if got, n := s.Machine("d").Installed(), s.announced.Load(); got != "1.1.0" || n != 1 {
			t.Errorf("after the minimum age the fleet runs %s, and has announced the release %d times", got, n)
		}
	})
}

func TestFleetStateIsBoundedAndKeepsUnknownFields(t *testing.T) {
	playFleet(t, func(t *testing.T, s *fleetScene) {
		var value struct {
			Seen  map[string]time.Time `json:"seen"`
			Later string               `json:"later"`
		}
		value.Seen, value.Later = map[string]time.Time{}, "kept"
		for i := range 100 {
			value.Seen[fmt.Sprint(i)] = time.Now().Add(time.Duration(i-100) * time.Hour)
		}
		data, _ := json.Marshal(value)
		store := s.Backend.Handle().Record()
		s.must(store.Swap(s.Ctx, "feed-memory", "", data))
		s.Rest(5 * time.Minute)
		data, _, _ = store.Load(s.Ctx, "feed-memory")
		value.Seen, value.Later = nil, ""
		s.must(nil, json.Unmarshal(data, &value))
		if len(value.Seen) != 65 || value.Seen["99"].IsZero() || value.Later != "kept" {
			t.Errorf("%d releases in %s", len(value.Seen), data)
		}
		if data, _, _ = store.Load(s.Ctx, "feed"); len(data) > 0 {
			t.Errorf("without a request, the policy's key has %s", data)
		}
	})
}

// A command that cannot read the feed reports that, even if the leader's last poll succeeded.
func TestFollowerReportsItsFailedPoll(t *testing.T) {
	for reason, spoil := range map[string]func(path string) error{
		"FeedUnreachable": os.Remove,
		"FeedCutOff":      func(path string) error { return os.Truncate(path, 200) },
	} {
		t.Run(reason, func(t *testing.T) {
			playFleet(t, func(t *testing.T, s *fleetScene) {
				s.must(s.At("a").Feed().Available(s.Ctx, true))
				s.must(s.At("b").Feed().Available(s.Ctx, true))
				s.Rest(5 * time.Second)
				path := filepath.Join(s.site.Dir, "kvd.feed")
				intact, err := os.ReadFile(path)
				s.must(nil, err)
				s.must(nil, spoil(path))

				follower := s.At("b").Feed()
				got, err := follower.Available(s.Ctx, true)
				if err != nil || got.Problem == nil || got.Problem.Reason != reason {
					t.Errorf("available reports %+v, %v", got.Problem, err)
				}
				_, err = follower.Fetch(s.Ctx, api.FetchOptions{Wait: true})
				enginetest.RefusedFor(t, err, reason)

				s.must(nil, os.WriteFile(path, intact, 0o644))
				s.must(follower.Fetch(s.Ctx, api.FetchOptions{Wait: true}))
			})
		})
	}
}
