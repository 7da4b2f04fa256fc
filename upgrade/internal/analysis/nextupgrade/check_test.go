package nextupgrade_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A scene is a standalone server on 1.0.0 that follows a feed with 1.1.0.
type scene struct {
	*Machine
	site      *Site
	other     archive.PrivateKey    // has signed nothing
	old, next func(*upgrade.Config) // the builds 1.0.0 and 1.1.0; may be nil
}

func newScene(t *testing.T) *scene {
	s := &scene{Machine: NewMachine(t), site: NewSite(t), other: newKey(t)}
	s.site.Publish("1.1.0")
	s.Edit = func(c *upgrade.Config) {
		s.site.Follow(c)
		builds := map[string]func(*upgrade.Config){"1.0.0": s.old, "1.1.0": s.next}
		if build := builds[c.Started.Identity.Version]; build != nil {
			build(c)
		}
	}
	return s
}

func newKey(t *testing.T) archive.PrivateKey {
	key, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// restart installs 1.1.0 from the feed, up to the end of the old process.
func (s *scene) restart(skip ...string) {
	s.T.Helper()
	p := s.Boot()
	_, err := p.Feed().Fetch(s.T.Context(), api.FetchOptions{Wait: true})
	if err == nil {
		_, err = p.Start(s.T.Context(), upgrade.StartOptions{Skip: skip})
	}
	if err != nil {
		s.T.Fatal(err)
	}
	<-p.Ended
}

// wantAccepted fails unless the run finishes with exactly one warning that contains warning, or none if that is "".
func (s *scene) wantAccepted(warning string) {
	s.T.Helper()
	r := s.RunToEnd()
	notes := slices.DeleteFunc(r.Log, func(l tracking.Line) bool { return l.Type != decide.LineWarning })
	if r.Status != tracking.Finished || s.Installed() != "1.1.0" || len(notes) != min(len(warning), 1) ||
		warning != "" && !strings.Contains(notes[0].Text, warning) {
		s.T.Errorf("want it accepted with the warning %q:\n%s", warning, s.Transcript())
	}
}

func failingRestart(err error) func(*upgrade.Config) {
	return func(c *upgrade.Config) { c.Restart.Check = func(context.Context, string) error { return err } }
}

// deadEnds are builds that could not be upgraded, and the words by which each is reported.
var deadEnds = map[string]struct {
	build func(*scene, *upgrade.Config)
	why   string
}{
	"companion in a directory": {func(_ *scene, c *upgrade.Config) {
		c.Companions = []string{"plugins/auth"}
	}, "plugins/auth"},
	"no feed":                  {func(_ *scene, c *upgrade.Config) { c.Feed = "" }, "no usable feed"},
	"feed with a wrong scheme": {func(_ *scene, c *upgrade.Config) { c.Feed = "htps://site" }, "no usable feed"},
	"wrong key": {func(s *scene, c *upgrade.Config) {
		c.Keys = []archive.PublicKey{s.other.Public()}
	}, "cannot verify the feed"},
	"mistyped key with the right ID": {func(s *scene, c *upgrade.Config) {
		text := []byte(c.Keys[0].String())
		text[40] = map[bool]byte{true: 'B', false: 'A'}[text[40] == 'A']
		key, err := archive.ParsePublicKey(string(text))
		if err != nil || key.ID() != c.Keys[0].ID() {
			s.T.Fatal(key, err)
		}
		c.Keys = []archive.PublicKey{key}
	}, "cannot verify the feed"},
	"restart method": {func(_ *scene, c *upgrade.Config) {
		failingRestart(errors.New("no supervisor"))(c)
	}, "no supervisor"},
}

func eachDeadEnd(t *testing.T, test func(s *scene, why string)) {
	for name, c := range deadEnds {
		InBubble(t, name, func(t *testing.T) {
			s := newScene(t)
			s.next = func(config *upgrade.Config) { c.build(s, config) }
			test(s, c.why)
		})
	}
}

func TestDeadEndIsRolledBack(t *testing.T) {
	eachDeadEnd(t, func(s *scene, why string) {
		s.restart()
		began := time.Now()
		r := s.RunToEnd()
		if r.Reason != reasons.PutBack || s.Installed() != "1.0.0" || !strings.Contains(r.FinalState, why) ||
			!strings.Contains(r.FinalState, "next-upgrade") || time.Since(began) > 5*time.Second {
			s.T.Fatalf("after %v:\n%s", time.Since(began), s.Transcript())
		}
		p := s.Boot()
		status, err := p.Status(s.T.Context())
		if p.End(); err != nil {
			s.T.Fatal(err)
		}
		reworded := *status.Run
		older := *status.Run
		reworded.Message = "another wording"
		older.FailedNextUpgrade = false
		for _, status.Run = range []*upgrade.StatusRun{&reworded, &older} {
			advice := fmt.Sprint(situation.Of(&status, time.Now()).Next)
			if !strings.Contains(advice, "retry --skip-check failed-before --skip-check next-upgrade") {
				s.T.Errorf("after %q the advice is %s", status.Run.Message, advice)
			}
		}
		s.site.Publish("1.1.1")
		s.restart()
		if s.RunToEnd(); s.Installed() != "1.1.1" {
			s.T.Errorf("the corrected release is not installed:\n%s", s.Transcript())
		}
	})
}

func TestSkippedOnlyWarns(t *testing.T) {
	eachDeadEnd(t, func(s *scene, why string) {
		s.restart("next-upgrade")
		s.wantAccepted(why)
	})
}

func TestReleaseMaySkipTheCheckItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.next = func(c *upgrade.Config) { c.Feed, c.SkipChecks = "", []string{"next-upgrade"} }
		s.restart()
		s.wantAccepted("no usable feed")
	})
}

// The other members cannot serve until they are upgraded, so the run must go on.
func TestFleetGoesOnAfterNoWayBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewServers(t, func(_ string, c *upgrade.Config) {
			if c.Started.Identity.Version == "1.1.0" {
				c.Companions = []string{"plugins/auth"}
				if err := c.Started.NoWayBack(context.Background()); err != nil {
					t.Error(err)
				}
			}
		}, "a", "b")
		if r := f.Upgrade("a", "1.1.0"); !strings.Contains(fmt.Sprint(r.Log), "plugins/auth") {
			t.Errorf("there is no warning: %v", r.Log)
		}
		f.Have("a 1.1.0, b 1.1.0")
	})
}

func TestWarnsWithoutAResultOfThePredecessor(t *testing.T) {
	eachDeadEnd(t, func(s *scene, why string) {
		s.restart()
		s.Rewrite(func(j *journal.Journal) { j.Predecessor = journal.Predecessor{} })
		if why == "no usable feed" {
			why = "an earlier version followed one"
		}
		s.wantAccepted(why)
	})
}

func TestRollbackIsNeverChecked(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	eachDeadEnd(t, func(s *scene, _ string) {
		deadEnd := s.next
		s.next = nil
		s.restart()
		s.wantAccepted("")
		s.old = deadEnd
		s.rollBack()
	})
}

func (s *scene) rollBack() {
	s.T.Helper()
	p := s.Boot()
	synctest.Wait()
	if _, err := p.Rollback(s.T.Context(), upgrade.RollbackOptions{}); err != nil {
		s.T.Fatal(err)
	}
	<-p.Ended
	r := s.RunToEnd()
	if r.Status != tracking.Finished || s.Installed() != "1.0.0" || strings.Contains(s.Transcript(), "warning") {
		s.T.Errorf("the rollback has not simply finished:\n%s", s.Transcript())
	}
}

func TestInvalidCompanionsAllowARollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.next = func(c *upgrade.Config) { c.Companions = []string{"plugins/auth"} }
		s.restart("next-upgrade")
		s.wantAccepted("plugins/auth")
		p := s.Boot()
		report, err := p.Check(t.Context(), api.CheckOptions{})
		if p.End(); err != nil || !strings.Contains(CheckOf(report.Checks, "m1", "file-writable").Seen, "plugins/auth") {
			t.Errorf("check does not name the companion: %v, %+v", err, report.Checks)
		}
		s.rollBack()
	})
}

type unstartable struct{ error }

func (unstartable) Unstartable() {}

func TestOnlyTheBuildCounts(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct {
		during  func(*scene) // between the two processes
		warning string
	}{
		"the host fails": {during: func(s *scene) {
			s.site.Answer(func(_ string, _ *http.Request, a *http.Response) { a.StatusCode = http.StatusBadGateway })
		}},
		"the host has a feed by another key": {during: func(s *scene) { s.signFeed(s.other) }},
		"the copy has expired":               {during: func(*scene) { time.Sleep(2 * time.Minute) }},
		"the disk is full": {during: func(s *scene) {
			s.next = failingRestart(fmt.Errorf("try: %w", syscall.ENOSPC))
		}},
		"the old process waits": {during: func(s *scene) { s.next = failingRestart(restart.ErrDraining) }},
		"a certificate is gone": {during: func(s *scene) {
			s.next = failingRestart(unstartable{os.ErrNotExist})
		}},
		"the restart check hangs": {during: func(s *scene) {
			s.next = func(c *upgrade.Config) {
				c.Restart.Check = func(ctx context.Context, _ string) error { <-ctx.Done(); return ctx.Err() }
			}
		}},
		"NoWayBack": {during: func(s *scene) {
			s.next = func(c *upgrade.Config) { _ = c.Started.NoWayBack(context.Background()) }
		}},
		"the copy is gone": {during: func(s *scene) { os.RemoveAll(filepath.Join(s.site.Dir, "machines")) }},
		"the environment turns the feed off": {warning: "no usable feed",
			during: func(s *scene) { s.T.Setenv("KVD_FEED", "off") }},
		"the feed moves": {warning: "https://new/kvd.feed instead of https://site/kvd.feed",
			during: func(s *scene) { s.next = func(c *upgrade.Config) { c.Feed = "https://jane:secret@new" } }},
	} {
		InBubble(t, name, func(t *testing.T) {
			s := newScene(t)
			s.editFeed(func(f *feed.Feed) { f.Expires = time.Now().Add(time.Minute) }, s.site.Key)
			s.restart()
			c.during(s)
			s.wantAccepted(c.warning)
		})
	}
}

func (s *scene) signFeed(keys ...archive.PrivateKey) { s.editFeed(func(*feed.Feed) {}, keys...) }

func (s *scene) editFeed(edit func(*feed.Feed), keys ...archive.PrivateKey) {
	s.T.Helper()
	path := filepath.Join(s.site.Dir, "kvd.feed")
	file, err := os.ReadFile(path)
	if err != nil {
		s.T.Fatal(err)
	}
	signed, err := feed.Open(file, "kvd", []archive.PublicKey{s.site.Key.Public()})
	if err != nil {
		s.T.Fatal(err)
	}
	signed.Serial++
	edit(&signed.Feed)
	if file, err = feed.Sign(signed.Feed, keys); err != nil || os.WriteFile(path, file, 0o644) != nil {
		s.T.Fatal(err)
	}
}

func TestKeyRotationPasses(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	trusting := func(keys ...archive.PrivateKey) func(*upgrade.Config) {
		return func(c *upgrade.Config) {
			c.Keys = nil
			for _, key := range keys {
				c.Keys = append(c.Keys, key.Public())
			}
		}
	}
	InBubble(t, "the new key is added", func(t *testing.T) {
		s := newScene(t)
		s.signFeed(s.site.Key, s.other)
		s.next = trusting(s.site.Key, s.other)
		s.restart()
		s.wantAccepted("")
	})
	InBubble(t, "the old key is dropped", func(t *testing.T) {
		s := newScene(t)
		s.site.PublishBy(s.other, "1.2.0")
		s.signFeed(s.site.Key, s.other)
		s.Edit = func(c *upgrade.Config) {
			s.site.Follow(c)
			if trusting(s.site.Key, s.other)(c); c.Started.Identity.Version == "1.2.0" {
				trusting(s.other)(c)
			}
		}
		s.restart()
		if s.RunToEnd(); s.Installed() != "1.2.0" || strings.Contains(s.Transcript(), "warning") {
			t.Error(s.Transcript())
		}
	})
	// Under auto off, an upload of 1.3.0 meets a copy that lists only 1.1.0, and has only the old key's signature.
	for name, c := range map[string]struct {
		runs              string
		feedOnly, mistake bool // the old key signs only the feed; 1.3.0 has a key that has signed nothing
		want              string
	}{
		"the copy predates the upload":          {runs: "1.1.0", want: "1.3.0"},
		"the copy predates the running release": {runs: "1.2.0", feedOnly: true, want: "1.3.0"},
		"a wrong key is no rotation":            {runs: "1.1.0", mistake: true, want: "1.1.0"},
		"a lost feed-only key is no rotation":   {runs: "1.1.0", feedOnly: true, want: "1.1.0"},
	} {
		InBubble(t, name, func(t *testing.T) {
			s := newScene(t)
			next := newKey(t)
			s.restart()
			s.wantAccepted("")
			s.Put(c.runs)
			s.Edit = func(config *upgrade.Config) {
				s.site.Follow(config)
				switch isNew := config.Started.Identity.Version == "1.3.0"; {
				case isNew && c.mistake:
					trusting(s.other)(config)
				case isNew:
					trusting(next)(config)
				case c.feedOnly:
					config.FeedOptions.Keys, config.Keys = config.Keys, []archive.PublicKey{next.Public()}
				default:
					trusting(s.site.Key, next)(config)
				}
			}
			p := s.Boot()
			packed := archivetest.Pack(t, archivetest.Spec{
				Product: "kvd", Program: "kvd", Version: "1.3.0", Counter: 1 << 50, Key: next,
				Files: map[string][]byte{"bin/" + guard.Goos + "/" + guard.Goarch + "/kvd": []byte(Script("1.3.0"))},
			})
			if _, err := p.Stage(t.Context(), bytes.NewReader(packed.Bytes), upgrade.StageOptions{Size: -1}); err != nil {
				t.Fatal(err)
			}
			if _, err := p.Start(t.Context(), upgrade.StartOptions{}); err != nil {
				t.Fatal(err)
			}
			<-p.Ended
			if s.RunToEnd(); s.Installed() != c.want {
				t.Error(s.Transcript())
			}
		})
	}
	InBubble(t, "only the feed's key is right", func(t *testing.T) {
		s := newScene(t)
		s.next = func(c *upgrade.Config) { c.FeedOptions.Keys, c.Keys = c.Keys, []archive.PublicKey{s.other.Public()} }
		s.restart()
		s.wantAccepted("does not trust the key that verified its own archive, " + s.site.Key.ID())
	})
}

// A dead end that cannot be rolled back must not reach the other members.
func TestRunStopsWithoutARollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewClusterWith(t, func(c *upgrade.Config) {
			c.StartLimit = -1
			if c.Started.Identity.Version == "1.1.0" {
				c.Companions = []string{"plugins/auth"}
			}
		}, "m1", "m2", "m3")
		f.Start("m1", upgrade.StartOptions{})
		r := f.Ends()
		if r.Reason != reasons.NoWayBack || !strings.Contains(r.FinalState, "plugins/auth") ||
			strings.Count(f.Versions(), "1.1.0") != 1 {
			t.Errorf("%s: %s: %s", f.Versions(), r.Reason, r.FinalState)
		}
	})
}

// A new machine must reach the target of its fleet, whatever its image knows of the feed.
func TestLateMemberCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewServers(t, func(id string, c *upgrade.Config) {
			if id == "late" && c.Started.Identity.Version == "1.1.0" {
				c.Companions = []string{"plugins/auth"}
			}
		}, "a", "b")
		f.Upgrade("a", "1.1.0")
		f.Add("late", "1.0.0")
		f.Rest(5 * time.Minute)
		f.Have("a 1.1.0, b 1.1.0, late 1.1.0")
	})
}
