package nextupgrade_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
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
	s.Edit = func(config *upgrade.Config) {
		s.site.Follow(config)

		version := config.Started.Identity.Version
		if version == "1.0.0" && s.old != nil {
			s.old(config)
		}
		if version == "1.1.0" && s.next != nil {
			s.next(config)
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

// restart installs the newest release from the feed, up to the end of the old process. skip lists checks to skip.
func (s *scene) restart(skip ...string) {
	s.T.Helper()
	process := s.Boot()
	if _, err := process.Feed().Fetch(s.T.Context(), api.FetchOptions{Wait: true}); err != nil {
		s.T.Fatal(err)
	}
	if _, err := process.Start(s.T.Context(), upgrade.StartOptions{Skip: skip}); err != nil {
		s.T.Fatal(err)
	}
	<-process.Ended
}

// upload installs version from an archive that key has signed, up to the end of the old process.
func (s *scene) upload(version string, key archive.PrivateKey) {
	s.T.Helper()
	process := s.Boot()
	packed := archivetest.Pack(s.T, archivetest.Spec{
		Product: "kvd",
		Program: "kvd",
		Version: version,
		Counter: 1 << 50,
		Key:     key,
		Files:   map[string][]byte{"bin/" + guard.Goos + "/" + guard.Goarch + "/kvd": []byte(Script(version))},
	})

	ctx := s.T.Context()
	if _, err := process.Stage(ctx, bytes.NewReader(packed.Bytes), api.StageOptions{Size: -1}); err != nil {
		s.T.Fatal(err)
	}
	if _, err := process.Start(ctx, upgrade.StartOptions{}); err != nil {
		s.T.Fatal(err)
	}
	<-process.Ended
}

// status boots the server, and returns its status.
func (s *scene) status() upgrade.Status {
	s.T.Helper()
	process := s.Boot()
	defer process.End()

	status, err := process.Status(s.T.Context())
	if err != nil {
		s.T.Fatal(err)
	}
	return status
}

// signFeed publishes the feed again, signed by keys.
func (s *scene) signFeed(keys ...archive.PrivateKey) { s.editFeed(func(*feed.Feed) {}, keys...) }

// editFeed publishes the feed again, changed by edit and signed by keys.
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

	edited, err := feed.Sign(signed.Feed, keys)
	if err != nil {
		s.T.Fatal(err)
	}
	if err := os.WriteFile(path, edited, 0o644); err != nil {
		s.T.Fatal(err)
	}
}

func (s *scene) wantInstalled(want string) {
	s.T.Helper()
	if got := s.Installed(); got != want {
		s.T.Fatalf("%s is installed, want %s:\n%s", got, want, s.Transcript())
	}
}

// wantFinished lets the run end, and fails the test unless it has finished with that version installed.
func (s *scene) wantFinished(version string) runstate.Run {
	s.T.Helper()
	run := s.RunToEnd()
	if run.Status != tracking.Finished {
		s.T.Errorf("the run is %s, want %s:\n%s", run.Status, tracking.Finished, s.Transcript())
	}
	s.wantInstalled(version)
	return run
}

// wantAccepted fails the test unless 1.1.0 is accepted with exactly one warning that contains warning, or with none if
// that is "".
func (s *scene) wantAccepted(warning string) {
	s.T.Helper()
	run := s.wantFinished("1.1.0")

	var got []string
	for _, line := range run.Log {
		if line.Type == decide.LineWarning {
			got = append(got, line.Text)
		}
	}

	if warning == "" {
		if len(got) > 0 {
			s.T.Errorf("warnings: %q, want none", got)
		}
		return
	}
	if len(got) != 1 || !strings.Contains(got[0], warning) {
		s.T.Errorf("warnings: %q, want one with %q", got, warning)
	}
}

func (s *scene) wantNoWarningInTranscript() {
	s.T.Helper()
	if got := s.Transcript(); strings.Contains(got, "warning") {
		s.T.Errorf("want no warning in the transcript:\n%s", got)
	}
}

// wantRollbackWorks rolls back to 1.0.0, and fails the test unless that finishes without a warning.
func (s *scene) wantRollbackWorks() {
	s.T.Helper()
	process := s.Boot()
	synctest.Wait()
	if _, err := process.Rollback(s.T.Context(), api.RollbackOptions{}); err != nil {
		s.T.Fatal(err)
	}
	<-process.Ended

	s.wantFinished("1.0.0")
	s.wantNoWarningInTranscript()
}

// failingRestart returns a build whose restart method fails its check with err.
func failingRestart(err error) func(*upgrade.Config) {
	return func(config *upgrade.Config) {
		config.Restart.Check = func(context.Context, string) error { return err }
	}
}

// invalidCompanion is a build whose companion is not the plain name of a file.
func invalidCompanion(config *upgrade.Config) { config.Companions = []string{"plugins/auth"} }

// trust makes keys the only release keys of config.
func trust(config *upgrade.Config, keys ...archive.PrivateKey) {
	config.Keys = nil
	for _, key := range keys {
		config.Keys = append(config.Keys, key.Public())
	}
}

// mistyped returns key with one wrong character, which leaves its ID unchanged.
func mistyped(t *testing.T, key archive.PublicKey) archive.PublicKey {
	text := []byte(key.String())
	if text[40] == 'A' {
		text[40] = 'B'
	} else {
		text[40] = 'A'
	}

	wrong, err := archive.ParsePublicKey(string(text))
	if err != nil {
		t.Fatal(err)
	}
	if wrong.ID() != key.ID() {
		t.Fatalf("the mistyped key has the ID %s, want %s", wrong.ID(), key.ID())
	}
	return wrong
}

// A deadEnd is a build that could not be upgraded.
type deadEnd struct {
	build func(*scene, *upgrade.Config)

	why string // the words by which it is reported
}

var deadEnds = map[string]deadEnd{
	"companion in a directory": {
		build: func(_ *scene, config *upgrade.Config) { invalidCompanion(config) },
		why:   "plugins/auth",
	},
	"no feed": {
		build: func(_ *scene, config *upgrade.Config) { config.Feed = "" },
		why:   "no usable feed",
	},
	"feed with a wrong scheme": {
		build: func(_ *scene, config *upgrade.Config) { config.Feed = "htps://site" },
		why:   "no usable feed",
	},
	"wrong key": {
		build: func(s *scene, config *upgrade.Config) { trust(config, s.other) },
		why:   "cannot verify the feed",
	},
	"mistyped key with the right ID": {
		build: func(s *scene, config *upgrade.Config) {
			config.Keys = []archive.PublicKey{mistyped(s.T, config.Keys[0])}
		},
		why: "cannot verify the feed",
	},
	"restart method": {
		build: func(_ *scene, config *upgrade.Config) {
			build := failingRestart(errors.New("no supervisor"))
			build(config)
		},
		why: "no supervisor",
	},
}

// eachDeadEnd runs a subtest for each of deadEnds, in a scene whose 1.1.0 is that build.
func eachDeadEnd(t *testing.T, test func(t *testing.T, s *scene, tc deadEnd)) {
	for name, tc := range deadEnds {
		InBubble(t, name, func(t *testing.T) {
			s := newScene(t)
			s.next = func(config *upgrade.Config) { tc.build(s, config) }
			test(t, s, tc)
		})
	}
}

// wantAdviceToSkip fails the test unless status, with run in place of its own, advises a retry without this check.
func wantAdviceToSkip(t *testing.T, status upgrade.Status, run api.StatusRun) {
	t.Helper()
	status.Run = &run
	got := fmt.Sprint(situation.Of(&status, time.Now()).Next)

	const want = "retry --skip-check failed-before --skip-check next-upgrade"
	if !strings.Contains(got, want) {
		t.Errorf("after %q the advice is %s, want %q", run.Message, got, want)
	}
}

func TestDeadEndIsRolledBack(t *testing.T) {
	tiertest.Slow(t)
	eachDeadEnd(t, func(t *testing.T, s *scene, tc deadEnd) {
		// The new binary rolls back at once, and names the cause and the check.
		s.restart()
		began := time.Now()
		run := s.RunToEnd()
		if took := time.Since(began); took > 5*time.Second {
			t.Fatalf("the rollback took %v, want at most 5 s:\n%s", took, s.Transcript())
		}
		if run.Reason != reasons.PutBack {
			t.Fatalf("reason = %q, want %q:\n%s", run.Reason, reasons.PutBack, s.Transcript())
		}
		if !strings.Contains(run.FinalState, tc.why) || !strings.Contains(run.FinalState, "next-upgrade") {
			t.Fatalf("the run has ended with %q, want %q and next-upgrade", run.FinalState, tc.why)
		}
		s.wantInstalled("1.0.0")

		// The advice does not depend on the wording of the message.
		status := s.status()
		reworded := *status.Run
		reworded.Message = "another wording"
		wantAdviceToSkip(t, status, reworded)

		// A corrected release can be installed.
		s.site.Publish("1.1.1")
		s.restart()
		s.RunToEnd()
		s.wantInstalled("1.1.1")
	})
}

func TestSkippedOnlyWarns(t *testing.T) {
	eachDeadEnd(t, func(_ *testing.T, s *scene, tc deadEnd) {
		s.restart("next-upgrade")
		s.wantAccepted(tc.why)
	})
}

func TestReleaseMaySkipTheCheckItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.next = func(config *upgrade.Config) {
			config.Feed = ""
			config.SkipChecks = []string{"next-upgrade"}
		}

		s.restart()

		s.wantAccepted("no usable feed")
	})
}

// The other members cannot serve until they are upgraded, so the run must go on.
func TestFleetGoesOnAfterNoWayBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := NewServers(t, func(_ string, config *upgrade.Config) {
			if config.Started.Identity.Version != "1.1.0" {
				return
			}
			invalidCompanion(config)
			if err := config.Started.NoWayBack(context.Background()); err != nil {
				t.Error(err)
			}
		}, "a", "b")

		run := fleet.Upgrade("a", "1.1.0")

		if !strings.Contains(fmt.Sprint(run.Log), "plugins/auth") {
			t.Errorf("log: %v, want a warning about plugins/auth", run.Log)
		}
		fleet.Have("a 1.1.0, b 1.1.0")
	})
}

func TestRollbackIsNeverChecked(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	eachDeadEnd(t, func(_ *testing.T, s *scene, tc deadEnd) {
		// Upgrade to a good build.
		s.next = nil
		s.restart()
		s.wantAccepted("")

		// The target of the rollback is the dead end.
		s.old = func(config *upgrade.Config) { tc.build(s, config) }
		s.wantRollbackWorks()
	})
}

func TestInvalidCompanionsAllowARollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.next = invalidCompanion
		s.restart("next-upgrade")
		s.wantAccepted("plugins/auth")

		// The preflight checks of the next upgrade name the companion.
		process := s.Boot()
		report, err := process.Check(t.Context(), api.CheckOptions{})
		process.End()
		if err != nil {
			t.Fatal(err)
		}
		if got := CheckOf(report.Checks, "m1", "file-writable"); !strings.Contains(got.Seen, "plugins/auth") {
			t.Errorf("check: %+v, want it to name plugins/auth", got)
		}

		s.wantRollbackWorks()
	})
}

// An unstartable is an error by which a restart method says that no binary could start.
type unstartable struct{ error }

func (unstartable) Unstartable() {}

// The new binary is accepted in spite of each of these problems, because its build is not known to be the cause.
func TestOnlyTheBuildCounts(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	badGateway := func(_ string, _ *http.Request, response *http.Response) {
		response.StatusCode = http.StatusBadGateway
	}
	hangingRestart := func(config *upgrade.Config) {
		config.Restart.Check = func(ctx context.Context, _ string) error {
			<-ctx.Done()
			return ctx.Err()
		}
	}

	tests := map[string]struct {
		during      func(*scene) // between the two processes
		wantWarning string
	}{
		"the host fails": {
			during: func(s *scene) { s.site.Answer(badGateway) },
		},
		"the host has a feed by another key": {
			during: func(s *scene) { s.signFeed(s.other) },
		},
		"the copy has expired": {
			during: func(*scene) { time.Sleep(2 * time.Minute) },
		},
		"the disk is full": {
			during: func(s *scene) { s.next = failingRestart(fmt.Errorf("try: %w", syscall.ENOSPC)) },
		},
		"the old process waits": {
			during: func(s *scene) { s.next = failingRestart(restart.ErrDraining) },
		},
		"a certificate is gone": {
			during: func(s *scene) { s.next = failingRestart(unstartable{os.ErrNotExist}) },
		},
		"the restart check hangs": {
			during: func(s *scene) { s.next = hangingRestart },
		},
		"NoWayBack": {
			during: func(s *scene) {
				s.next = func(config *upgrade.Config) { _ = config.Started.NoWayBack(context.Background()) }
			},
		},
		"the copy is gone": {
			during: func(s *scene) { os.RemoveAll(filepath.Join(s.site.Dir, "machines")) },
		},
		"the environment turns the feed off": {
			during:      func(s *scene) { s.T.Setenv("KVD_FEED", "off") },
			wantWarning: "no usable feed",
		},
		"the feed moves": {
			during: func(s *scene) {
				s.next = func(config *upgrade.Config) { config.Feed = "https://jane:secret@new" }
			},
			wantWarning: "https://new/kvd.feed instead of https://site/kvd.feed",
		},
	}
	for name, tc := range tests {
		InBubble(t, name, func(t *testing.T) {
			s := newScene(t)
			s.editFeed(func(f *feed.Feed) { f.Expires = time.Now().Add(time.Minute) }, s.site.Key)

			s.restart()
			tc.during(s)

			s.wantAccepted(tc.wantWarning)
		})
	}
}

func TestKeyRotationPasses(t *testing.T) {
	tiertest.Need(t, tiertest.CI)

	InBubble(t, "the new key is added", func(t *testing.T) {
		s := newScene(t)
		s.signFeed(s.site.Key, s.other)
		s.next = func(config *upgrade.Config) { trust(config, s.site.Key, s.other) }

		s.restart()

		s.wantAccepted("")
	})

	InBubble(t, "the old key is dropped", func(t *testing.T) {
		s := newScene(t)
		s.site.PublishBy(s.other, "1.2.0")
		s.signFeed(s.site.Key, s.other)
		s.Edit = func(config *upgrade.Config) {
			s.site.Follow(config)
			if config.Started.Identity.Version == "1.2.0" {
				trust(config, s.other)
			} else {
				trust(config, s.site.Key, s.other)
			}
		}

		s.restart()
		s.RunToEnd()

		s.wantInstalled("1.2.0")
		s.wantNoWarningInTranscript()
	})

	// Under auto off, an upload of 1.3.0 meets a copy that lists only 1.1.0, and has only the old key's signature.
	uploads := map[string]struct {
		running       string
		oldKeyForFeed bool // the running binary trusts the old key only for the feed
		wrongKey      bool // 1.3.0 trusts only a key that has signed nothing
		wantInstalled string
	}{
		"the copy predates the upload":          {running: "1.1.0", wantInstalled: "1.3.0"},
		"the copy predates the running release": {running: "1.2.0", oldKeyForFeed: true, wantInstalled: "1.3.0"},
		"a wrong key is no rotation":            {running: "1.1.0", wrongKey: true, wantInstalled: "1.1.0"},
		"a lost feed-only key is no rotation":   {running: "1.1.0", oldKeyForFeed: true, wantInstalled: "1.1.0"},
	}
	for name, tc := range uploads {
		InBubble(t, name, func(t *testing.T) {
			s := newScene(t)
			s.restart()
			s.wantAccepted("")

			rotatedKey := newKey(t)
			s.Put(tc.running)
			s.Edit = func(config *upgrade.Config) {
				s.site.Follow(config)

				isUploaded := config.Started.Identity.Version == "1.3.0"
				switch {
				case isUploaded && tc.wrongKey:
					trust(config, s.other)
				case isUploaded:
					trust(config, rotatedKey)
				case tc.oldKeyForFeed:
					config.FeedOptions.Keys = config.Keys
					trust(config, rotatedKey)
				default:
					trust(config, s.site.Key, rotatedKey)
				}
			}

			s.upload("1.3.0", rotatedKey)
			s.RunToEnd()

			s.wantInstalled(tc.wantInstalled)
		})
	}

	InBubble(t, "only the feed's key is right", func(t *testing.T) {
		s := newScene(t)
		s.next = func(config *upgrade.Config) {
			config.FeedOptions.Keys = config.Keys
			trust(config, s.other)
		}

		s.restart()

		s.wantAccepted("does not trust the key that verified its own archive, " + s.site.Key.ID())
	})
}

func TestWrongKeyWithoutAFeed(t *testing.T) {
	tests := []struct {
		name          string
		keys          func(*scene) []archive.PublicKey
		wantInstalled string
	}{
		{name: "another key", wantInstalled: "1.0.0",
			keys: func(s *scene) []archive.PublicKey { return []archive.PublicKey{s.other.Public()} }},
		{name: "a mistyped key", wantInstalled: "1.0.0",
			keys: func(s *scene) []archive.PublicKey { return []archive.PublicKey{mistyped(s.T, s.site.Key.Public())} }},
		{name: "a rotation", wantInstalled: "1.1.0",
			keys: func(s *scene) []archive.PublicKey {
				return []archive.PublicKey{s.other.Public(), s.site.Key.Public()}
			}},
	}
	for _, tc := range tests {
		InBubble(t, tc.name, func(t *testing.T) {
			s := newScene(t)
			s.old = func(config *upgrade.Config) { config.Feed = "" }
			s.next = func(config *upgrade.Config) {
				config.Feed = ""
				config.Keys = tc.keys(s)
			}

			s.upload("1.1.0", s.site.Key)
			s.RunToEnd()

			s.wantInstalled(tc.wantInstalled)
		})
	}
}

// A dead end that cannot be rolled back must not reach the other members.
func TestRunStopsWithoutARollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers := NewClusterWith(t, func(config *upgrade.Config) {
			config.StartLimit = -1 // turns automatic rollbacks off
			if config.Started.Identity.Version == "1.1.0" {
				invalidCompanion(config)
			}
		}, "m1", "m2", "m3")

		servers.Start("m1", upgrade.StartOptions{})
		run := servers.Ends()

		if run.Reason != reasons.NoWayBack || !strings.Contains(run.FinalState, "plugins/auth") {
			t.Errorf("the run has ended for %q with %q, want %q with plugins/auth",
				run.Reason, run.FinalState, reasons.NoWayBack)
		}
		if got := servers.Versions(); strings.Count(got, "1.1.0") != 1 {
			t.Errorf("versions: %s, want 1.1.0 on one member", got)
		}
	})
}

// A new machine must reach the target of its fleet, whatever its image knows of the feed.
func TestLateMemberCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := NewServers(t, func(id string, config *upgrade.Config) {
			if id == "late" && config.Started.Identity.Version == "1.1.0" {
				invalidCompanion(config)
			}
		}, "a", "b")
		fleet.Upgrade("a", "1.1.0")

		fleet.Add("late", "1.0.0")
		fleet.Rest(5 * time.Minute)

		fleet.Have("a 1.1.0, b 1.1.0, late 1.1.0")
	})
}
