// Package scenariotest tests automatic updates with complete members. In the directory of package autoupdate, whose own
// tests use unexported names, these tests would make Go compile the engine a second time.
package scenariotest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// A scene is a fleet that follows a site. Time begins on a Saturday at midnight, UTC.
type scene struct {
	*enginetest.Cluster
	site *enginetest.Site

	mu      sync.Mutex
	notices []string // "TYPE VERSION REASON"
}

var three = []string{"m1", "m2", "m3"}

func play(t *testing.T, ids []string, edit func(*upgrade.Config), story func(*testing.T, *scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &scene{site: enginetest.NewSite(t)}
		s.Cluster = enginetest.NewClusterWith(t, func(c *upgrade.Config) {
			s.site.Follow(c)
			c.FeedOptions.Interval = interval
			c.Notify = func(_ context.Context, n upgrade.Notice) error {
				s.mu.Lock()
				defer s.mu.Unlock()
				if n.Run == "" {
					s.notices = append(s.notices, strings.Join(strings.Fields(n.Type+" "+n.Version+" "+n.Reason), " "))
				}
				return nil
			}
			if edit != nil {
				edit(c)
			}
		}, ids...)
		story(t, s)
	})
}

func (s *scene) after(d time.Duration) { time.Sleep(d); synctest.Wait() }

func (s *scene) sentNotices() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.notices, ", ")
}

func (s *scene) status(at string) api.StatusFeed {
	s.T.Helper()
	status, err := s.At(at).Status(s.Ctx)
	s.Must(err)
	return *status.Feed
}

// waits fails unless every member runs version, and each gives that reason for why nothing happens.
func (s *scene) waits(version, reason string) (w *tracking.Waiting) {
	s.T.Helper()
	for id, m := range s.Machines {
		if w = s.status(id).Waiting; m.Installed() != version || w == nil || w.Reason != reason {
			s.T.Fatalf("%s runs %s and waits for %+v; want %s and %s\n%s", id, m.Installed(), w, version, reason, m.Transcript())
		}
	}
	return w
}

func (s *scene) policy(p api.FeedPolicy) {
	s.T.Helper()
	_, err := s.At("m1").Feed().SetPolicy(s.Ctx, p)
	s.Must(err)
}

// atOnce installs without waiting, and without a bake time.
var atOnce = api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1, BakeTime: -1}

const (
	interval = 5 * time.Minute // between the polls of a scene
	poll     = 2 * interval    // long enough for the next poll, and for the upgrade that it brings
)

// hourly restores the default interval, for a test in which no regular poll may be due.
func hourly(c *upgrade.Config) { c.FeedOptions.Interval = 0 }

func (s *scene) fetch(at, version string) error {
	_, err := s.At(at).Feed().Fetch(s.Ctx, api.FetchOptions{By: "jane", Version: version, Wait: true})
	return err
}

func (s *scene) latest(at, version string) {
	s.T.Helper()
	s.Must(s.fetch(at, version))
	_, err := s.At(at).Start(s.Ctx, upgrade.StartOptions{By: "jane"})
	s.Must(err)
	s.Ends()
	s.Rest()
}

func TestNotifyModeWritesNothing(t *testing.T) {
	play(t, three, nil, func(t *testing.T, s *scene) {
		s.site.Publish("1.1.0")
		if s.after(50 * time.Second); len(s.site.Asked("")) > 0 {
			t.Errorf("polled during the start: %v", s.site.Asked(""))
		}
		s.waits("1.0.0", "FeedNotRead")
		s.after(3*interval - time.Minute)
		s.waits("1.0.0", "PolicyTells")
		if got := s.site.Asked(""); !slices.Equal(got, []string{"m1", "m1", "m1"}) || s.sentNotices() != "release.available 1.1.0" {
			t.Errorf("in three intervals %v have asked, and it told: %s", got, s.sentNotices())
		}
		offered, err := s.At("m3").Feed().Available(s.Ctx, true)
		if s.Must(err); offered.Latest != "1.1.0" || offered.Releases[0].Notes != "Notes of 1.1.0" || slices.Contains(s.site.Asked(""), "m3") {
			t.Errorf("%+v, asked by %v", offered, s.site.Asked(""))
		}
		s.Restart()
		s.after(poll)
		for id, m := range s.Machines {
			if snapshot := s.At(id).Snapshot().Feed; m.Ops.Load() > 0 || snapshot.Latest != "1.1.0" {
				t.Errorf("%s has written the record %d times, and has %+v", id, m.Ops.Load(), snapshot)
			}
		}
		if strings.Count(s.sentNotices(), "release.available") > 2 { // once more by another leader
			t.Errorf("it told: %s", s.sentNotices())
		}
	})
}

func TestOffMeansNoRequest(t *testing.T) {
	play(t, three, nil, func(t *testing.T, s *scene) {
		s.policy(api.FeedPolicy{Mode: api.AutoOff})
		s.after(poll)
		if s.waits("1.0.0", "PolicyTells"); len(s.site.Asked("")) > 0 {
			t.Errorf("%v have asked", s.site.Asked(""))
		}
	})
	t.Setenv("KVD_FEED", "off")
	play(t, three[:1], nil, func(t *testing.T, s *scene) {
		s.after(poll)
		_, err := s.At("m1").Feed().Available(s.Ctx, true)
		if enginetest.RefusedFor(t, err, "NoFeed"); len(s.site.Asked("")) > 0 {
			t.Errorf("%v have asked", s.site.Asked(""))
		}
	})
}

// Each fault of the feed is reported with its own reason, installs nothing, and blocks no upload.
func TestBadFeed(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	serve := func(s *scene, edit func([]byte) []byte) {
		path := filepath.Join(s.site.Dir, "kvd.feed")
		file, err := os.ReadFile(path)
		s.Must(errors.Join(err, os.WriteFile(path, edit(file), 0o644)))
	}
	for reason, spoil := range map[string]func(s *scene){
		"FeedCutOff":   func(s *scene) { serve(s, func(b []byte) []byte { return b[:len(b)/2] }) },
		"WebPage":      func(s *scene) { serve(s, func([]byte) []byte { return []byte("<html>Log in</html>") }) },
		"FeedTooLarge": func(s *scene) { serve(s, func(b []byte) []byte { return bytes.Repeat(b, 1000) }) },
		"FeedUntrusted": func(s *scene) {
			serve(s, func(b []byte) []byte { return bytes.Replace(b, []byte("Notes"), []byte("Nodes"), 1) })
		},
		"FeedUnreachable": func(s *scene) { s.Must(os.Remove(filepath.Join(s.site.Dir, "kvd.feed"))) },
		"FeedReplayed": func(s *scene) {
			var old []byte
			serve(s, func(b []byte) []byte { old = b; return b })
			s.site.Edit("1.1.0", func(r *feed.Release) { r.Notes = "other" })
			s.after(poll)
			s.Restart() // the serial is in a file
			serve(s, func([]byte) []byte { return old })
			s.after(poll)
		},
	} {
		t.Run(reason, func(t *testing.T) {
			play(t, three, nil, func(t *testing.T, s *scene) {
				s.site.Publish("1.1.0")
				spoil(s)
				s.policy(atOnce)
				s.after(poll)
				s.waits("1.0.0", reason)
				enginetest.RefusedFor(t, s.fetch("m2", "1.1.0"), reason)
				s.after(interval) // an unreachable feed is notified only in the round after its third failure
				if !strings.Contains(s.sentNotices(), "feed.failing "+reason) || len(s.site.Asked(".zip")) > 0 {
					t.Errorf("it told %q, and %v have downloaded", s.sentNotices(), s.site.Asked(".zip"))
				}
				s.MustUpgrade("1.2.0")
			})
		})
	}
}

func TestExpiredFeed(t *testing.T) {
	play(t, three[:1], nil, func(t *testing.T, s *scene) {
		s.site.Publish("1.1.0")
		s.SetDowntime(181 * 24 * time.Hour)
		s.At("m1").Kill(enginetest.ErrKilled)
		s.after(181*24*time.Hour + time.Minute)
		s.SetDowntime(time.Second)
		s.policy(atOnce)
		s.after(poll)
		s.waits("1.0.0", "FeedExpired")
		enginetest.RefusedFor(t, s.fetch("m1", ""), "FeedExpired")
		s.site.Edit("1.1.0", func(*feed.Release) {})
		s.after(poll)
		s.waits("1.1.0", "UpToDate")
	})
}

// A feed that a trusted key has signed still installs only signed archives, and only the release that it names.
func TestArchiveOfTheFeedIsChecked(t *testing.T) {
	play(t, three[:1], nil, func(t *testing.T, s *scene) {
		s.site.Publish("1.1.0", "1.2.0")
		var older feed.Archive
		s.site.Edit("1.1.0", func(r *feed.Release) { older = r.Archives[0] })
		s.site.Edit("1.2.0", func(r *feed.Release) { r.Archives[0] = older })
		enginetest.RefusedFor(t, s.fetch("m1", ""), "DownloadMismatch")
		s.site.Edit("1.2.0", func(r *feed.Release) {
			unsigned := enginetest.PackedWith(t, archive.Manifest{Product: "kvd", Version: r.Version, Counter: r.Counter},
				enginetest.Script(r.Version))
			a := &r.Archives[0]
			a.Path, a.Size, a.SHA256 = "unsigned.zip", int64(len(unsigned)), archive.DigestOf(unsigned).Hex()
			s.Must(os.WriteFile(filepath.Join(s.site.Dir, a.Path), unsigned, 0o644))
		})
		if enginetest.RefusedFor(t, s.fetch("m1", ""), "Unsigned"); !s.At("m1").Config.AllowUnsigned || s.Machines["m1"].Run().ID != "" {
			t.Error("it is staged, or the test does not allow unsigned archives")
		}
	})
}

// hold cuts the first download after some bytes, and keeps the next ones waiting until release is called.
func (s *scene) hold() (ranges func() []string, release func()) {
	var held atomic.Bool
	var asked []string
	held.Store(true)
	s.site.Answer(func(member string, r *http.Request, a *http.Response) {
		if !strings.HasSuffix(r.URL.Path, ".zip") {
			return
		}
		s.mu.Lock()
		asked = append(asked, strings.TrimSpace(member+" "+r.Header.Get("Range")))
		s.mu.Unlock()
		if held.Load() && r.Header.Get("Range") == "" {
			a.Body = io.NopCloser(io.LimitReader(a.Body, 600))
		} else if held.Load() {
			a.StatusCode = http.StatusServiceUnavailable
			a.Header.Set("Retry-After", "200")
		}
	})
	return func() []string { s.mu.Lock(); defer s.mu.Unlock(); return slices.Compact(slices.Clone(asked)) }, func() { held.Store(false) }
}

func TestAssignedMemberFinishesDownload(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct {
		event func(s *scene)
		want  []string
	}{
		"it loses the lead": {func(s *scene) { s.Sim.Lead("m2") }, []string{"m1", "m1 bytes=600-"}},
		"it restarts":       {func(s *scene) { s.At("m1").Kill(enginetest.ErrKilled) }, []string{"m1", "m1 bytes=600-"}},
		"it stays unreachable": {func(s *scene) {
			s.SetDowntime(5 * time.Minute)
			s.At("m1").Kill(enginetest.ErrKilled)
			s.after(time.Second)
			s.SetDowntime(time.Second)
		}, []string{"m1", "m1 bytes=600-", "m2"}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, three, nil, func(t *testing.T, s *scene) {
				s.site.Publish("1.1.0")
				ranges, release := s.hold()
				s.policy(atOnce)
				s.after(3 * time.Minute)
				if s.waits("1.0.0", "Downloading"); s.status("m3").Download.Received != 600 {
					t.Errorf("%+v", s.status("m3").Download)
				}
				c.event(s)
				release()
				s.after(2 * poll)
				s.waits("1.1.0", "UpToDate")
				parts, _ := filepath.Glob(filepath.Join(s.site.Dir, "machines", "*", "*.part"))
				if got := ranges(); !slices.Equal(got, c.want) || len(parts) > 0 {
					t.Errorf("asked %q, want %q; left %v", got, c.want, parts)
				}
			})
		})
	}
}

func TestOthersPollIfTheLeaderCannot(t *testing.T) {
	play(t, three, nil, func(t *testing.T, s *scene) {
		s.site.Publish("1.1.0")
		s.site.Answer(func(member string, _ *http.Request, a *http.Response) {
			if member == "m1" {
				a.StatusCode = http.StatusBadGateway
			}
		})
		s.policy(atOnce)
		s.after(2 * poll) // the leader fails three times first
		s.waits("1.1.0", "UpToDate")
		if asked := s.site.Asked(".zip"); len(asked) != 1 || asked[0] == "m1" { // the first member to reach the source
			t.Errorf("%v have downloaded", asked)
		}
	})
}

// Nothing is written while a member might lack the library. Switching to a less automatic mode stays possible.
func TestWritesOnlyOnceAllHaveAnswered(t *testing.T) {
	play(t, three, nil, func(t *testing.T, s *scene) {
		s.site.Publish("1.1.0")
		s.SetDowntime(interval)
		s.At("m3").Kill(enginetest.ErrKilled)
		s.after(time.Minute)
		enginetest.RefusedFor(t, s.fetch("m2", ""), "MemberUnhealthy")
		for _, mode := range []string{api.AutoOff, api.AutoInstall} {
			_, err := s.At("m2").Feed().SetPolicy(s.Ctx, api.FeedPolicy{Mode: mode})
			enginetest.RefusedFor(t, err, "MemberUnhealthy")
		}
		if n := s.Machines["m1"].Ops.Load() + s.Machines["m2"].Ops.Load(); n > 0 {
			t.Fatalf("the record was written %d times", n)
		}
		s.after(interval)
		s.policy(api.FeedPolicy{Mode: api.AutoInstall})
		s.At("m3").Kill(enginetest.ErrKilled)
		s.after(time.Minute)
		s.policy(api.FeedPolicy{Mode: api.AutoOff})
	})
}

func TestWindowAndAge(t *testing.T) {
	play(t, one, nil, func(t *testing.T, s *scene) {
		began := time.Now()
		s.site.Publish("1.1.0")
		s.site.Edit("1.1.0", func(r *feed.Release) { r.Published = r.Published.AddDate(-1, 0, 0) }) // which does not make it old
		s.policy(api.FeedPolicy{Mode: api.AutoInstall, MinAge: 20 * time.Minute, Window: "Sat 00:05 10m"})
		s.after(10 * time.Minute)
		if w := s.waits("1.0.0", "TooYoung"); w.Until.Sub(began).Truncate(10*time.Minute) != 20*time.Minute {
			t.Errorf("too young until %v", w.Until)
		}
		s.policy(api.FeedPolicy{Mode: api.AutoInstall, MinAge: 20 * time.Minute, Window: "Sat 00:35 1m"})
		s.after(15 * time.Minute)
		if w := s.waits("1.0.0", "OutsideWindow"); w.Until.Sub(began) != 35*time.Minute {
			t.Errorf("closed until %v", w.Until)
		}
		s.after(20 * time.Minute)
		s.waits("1.1.0", "UpToDate")
		if r := s.run(); r.Started.Sub(began) != 35*time.Minute || r.Rules.BakeTime != time.Hour ||
			!r.Committed.IsZero() {
			t.Errorf("started %v with %+v", r.Started, r.Rules)
		}
		s.site.Publish("1.2.0")
		s.policy(atOnce)
		_, err := s.At("m1").Feed().Available(s.Ctx, true)
		s.Must(err)
		s.waits("1.1.0", "Baking")
		s.after(time.Hour)
		if w := s.waits("1.1.0", "DailyLimit"); w.Until.Sub(began) != day+35*time.Minute {
			t.Errorf("limited until %v", w.Until)
		}
		s.Must(s.At("m1").Commit(s.Ctx, api.CommitOptions{}))
		s.after(5 * time.Minute)
		s.waits("1.2.0", "UpToDate")
	})
}

func TestReleaseIsNotRetried(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct {
		edit  func(*upgrade.Config)
		story func(s *scene)
	}{
		"rolled back": {story: func(s *scene) {
			s.latest("m2", "")
			s.MustRollBackTo("1.0.0")
			s.policy(atOnce)
		}},
		"rolled back locally": {edit: (&world{ready: badRelease}).edit, story: func(s *scene) { s.policy(atOnce) }},
		"unstaged": {story: func(s *scene) {
			s.policy(api.FeedPolicy{Mode: api.AutoDownload})
			s.after(5 * time.Minute)
			s.waits("1.0.0", "PolicyTells")
			s.Unstage()
			s.policy(atOnce)
		}},
		"fetched and unstaged by an operator": {story: func(s *scene) {
			s.Must(s.fetch("m2", ""))
			s.Unstage()
			s.policy(atOnce)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, three, c.edit, func(t *testing.T, s *scene) {
				s.site.Publish("1.1.0")
				c.story(s)
				s.after(poll)
				s.waits("1.0.0", "TriedBefore")
				enginetest.RefusedFor(t, s.fetch("m2", ""), "TriedBefore")
				s.Restore(s.RecordKeys()) // the history forgets, as it does after twenty runs
				s.after(poll)
				if s.waits("1.0.0", "TriedBefore"); len(s.site.Asked(".zip")) != 1 {
					t.Errorf("%v have downloaded", s.site.Asked(".zip"))
				}
				s.site.Publish("1.2.0")
				s.after(poll)
				s.waits("1.2.0", "UpToDate")
			})
		})
	}
}

func TestStopsForAnOperator(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Run("what a person has staged", func(t *testing.T) {
		play(t, three, nil, func(t *testing.T, s *scene) {
			s.site.Publish("1.1.0")
			s.Must(s.fetch("m2", ""))
			s.site.Publish("1.2.0")
			s.policy(atOnce)
			s.after(poll)
			s.waits("1.0.0", "AlreadyStaged")
		})
	})
	t.Run("mixed versions", func(t *testing.T) {
		play(t, three, nil, func(t *testing.T, s *scene) {
			s.UpgradePartly("1.1.0")
			s.site.Publish("1.2.0")
			s.policy(atOnce)
			s.after(poll)
			if w := s.status("m3").Waiting; w.Reason != "MixedVersions" || !strings.Contains(s.sentNotices(), "auto.stopped 1.2.0 MixedVersions") {
				t.Fatalf("%+v; it told: %s", w, s.sentNotices())
			}
			s.latest("m3", "")
			s.waits("1.2.0", "UpToDate")
		})
	})
	t.Run("a link that leads out of the data", func(t *testing.T) {
		data := t.TempDir()
		if err := os.Symlink(t.TempDir(), filepath.Join(data, "db")); err != nil {
			t.Fatal(err)
		}
		play(t, []string{"m1"}, func(c *upgrade.Config) {
			if err := datacopy.New(datacopy.Config{Path: data, Version: c.Started.Identity.Version}).Prepare(c.Started); err != nil {
				t.Error(err)
			}
		}, func(t *testing.T, s *scene) {
			s.site.Publish("1.1.0")
			s.policy(atOnce)
			s.after(poll)
			if w := s.waits("1.0.0", "PrerequisiteFailed"); !strings.Contains(w.Message, "data-copy") {
				t.Errorf("%+v", w)
			}
		})
	})
	t.Run("a check that fails", func(t *testing.T) {
		var broken atomic.Bool
		broken.Store(true)
		play(t, three, func(c *upgrade.Config) {
			c.Startable = func(context.Context) error {
				if broken.Load() && c.Cluster.Self() == "m3" {
					return errors.New("its settings are gone")
				}
				return nil
			}
		}, func(t *testing.T, s *scene) {
			s.site.Publish("1.1.0")
			s.policy(atOnce)
			s.after(poll)
			if w := s.waits("1.0.0", "PrerequisiteFailed"); !strings.Contains(w.Message, "next-start on m3") || len(s.site.Asked(".zip")) > 0 {
				t.Errorf("%+v; %v have downloaded", w, s.site.Asked(".zip"))
			}
			broken.Store(false)
			s.after(10 * time.Minute)
			s.waits("1.1.0", "UpToDate")
		})
	})
}

func TestWithdrawn(t *testing.T) {
	withdraw := func(r *feed.Release) { r.Withdrawn = "loses data" }
	play(t, three, hourly, func(t *testing.T, s *scene) {
		s.site.Publish("1.1.0")
		s.policy(api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1, Window: "Sat 00:10 1h"})
		s.after(5 * time.Minute)
		s.waits("1.0.0", "OutsideWindow")
		s.site.Edit("1.1.0", withdraw) // the window opens before the next poll
		s.after(10 * time.Minute)
		if s.waits("1.0.0", "Withdrawn"); s.Machines["m1"].Run().Status != tracking.None {
			t.Fatalf("it is still staged:\n%s", s.Machines["m1"].Transcript())
		}
		enginetest.RefusedFor(t, s.fetch("m2", "1.1.0"), "Withdrawn")
		enginetest.Stage(t, s.At("m2"), "1.1.0")
		s.after(5 * time.Minute)
		_, err := s.At("m2").Start(s.Ctx, upgrade.StartOptions{})
		if no := enginetest.RefusedFor(t, err, "PrerequisiteFailed"); !strings.Contains(no.Message, "loses data") {
			t.Fatal(no)
		}
		_, err = s.At("m2").Start(s.Ctx, upgrade.StartOptions{Skip: []string{"archive-withdrawn"}})
		s.Must(err)
		s.after(5 * time.Minute)
		if s.waits("1.1.0", "UpToDate"); s.status("m3").Withdrawn == "" || !strings.Contains(s.sentNotices(), "release.withdrawn 1.1.0") {
			t.Errorf("%+v; it told: %s", s.status("m3"), s.sentNotices())
		}
	})
}

func TestFixForAWithdrawnRelease(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	play(t, three, nil, func(t *testing.T, s *scene) {
		s.site.Publish("1.1.0")
		s.policy(api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1})
		s.after(poll)
		s.site.Publish("1.2.0")
		s.after(poll)
		s.waits("1.1.0", "Baking")
		s.site.Edit("1.1.0", func(r *feed.Release) { r.Withdrawn = "loses data" })
		s.after(poll)
		s.waits("1.2.0", "UpToDate")
		for range 3 { // in the bake time of the fix
			s.At("m2").Dies()
			s.after(10 * time.Second)
		}
		if s.after(poll); s.Versions() != enginetest.AllNew {
			t.Errorf("%s, want the binary that the fix has replaced", s.Versions())
		}
	})
}

func TestRequiredRelease(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	play(t, three, nil, func(t *testing.T, s *scene) {
		s.site.Publish("1.1.0", "1.2.0")
		s.site.Edit("1.1.0", func(r *feed.Release) { r.Required, r.Commit = true, true })
		enginetest.RefusedFor(t, s.fetch("m2", "1.2.0"), "RequiredFirst")
		s.latest("m2", "")
		s.policy(atOnce)
		s.after(poll)
		s.waits("1.1.0", "AwaitsCommit")
		s.Must(s.At("m1").Commit(s.Ctx, api.CommitOptions{}))
		s.after(5 * time.Minute)
		s.waits("1.2.0", "UpToDate")
	})
}

// A policy with a rule that this version does not know installs nothing, and other fields of later versions are kept.
func TestRecordOfALaterVersion(t *testing.T) {
	play(t, three[:1], nil, func(t *testing.T, s *scene) {
		s.site.Publish("1.1.0")
		_, err := s.Record.Swap(s.Ctx, "feed", "", []byte(`{"format":1,"later":7,"policy":{"mode":"install","min_age_ns":-1,"not_on":"Friday"}}`))
		s.Must(err)
		s.after(poll)
		s.waits("1.0.0", "RecordUnavailable")
		s.policy(atOnce)
		s.after(poll)
		s.waits("1.1.0", "UpToDate")
		if data, _, _ := s.Record.Load(s.Ctx, "feed"); !bytes.Contains(data, []byte(`"later":7`)) || bytes.Contains(data, []byte("site")) {
			t.Errorf("on record: %s", data)
		}
	})
}

// The operator removes the file that the refusal names, and members take an older feed, or the same one again.
func TestForgetsARemovedFeed(t *testing.T) {
	play(t, three, nil, func(t *testing.T, s *scene) {
		forget := func() {
			for _, id := range three {
				s.Must(os.Remove(filepath.Join(s.site.Dir, "machines", id, "feed.json")))
			}
			s.after(poll)
		}
		path := filepath.Join(s.site.Dir, "kvd.feed")
		older, err := os.ReadFile(path)
		s.Must(err)
		s.site.Publish("1.1.0")
		s.after(poll)
		s.Must(os.WriteFile(path, older, 0o644))
		s.after(poll)
		s.waits("1.0.0", "FeedReplayed")
		s.site.Answer(func(_ string, r *http.Request, a *http.Response) {
			if a.Header.Set("ETag", `"older"`); r.Header.Get("If-None-Match") == `"older"` {
				a.StatusCode = http.StatusNotModified
			}
		})
		for range 2 {
			forget()
			s.waits("1.0.0", "UpToDate")
		}
	})
}
