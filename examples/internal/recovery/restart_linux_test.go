package recovery

import (
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

const restart = "restart --yes --watch"

// awaitRestart waits until the rolling restart meets a condition, and returns it.
func (s app) awaitRestart(what string, done func(*tracking.Restart) bool) (r *tracking.Restart) {
	s.Helper()
	s.Await(what, func() bool {
		var status upgrade.Status
		out, _ := s.Begin(s.Upgrade("status", "-o", "json"))()
		err := json.Unmarshal([]byte(out), &status)
		r = status.RollingRestart
		return err == nil && r != nil && done(r)
	})
	return r
}

// The procedures of SECURITY.md. The server stops trusting old.pub, and then installs a release signed with new.pub.
func TestRestartReplacesKeys(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "one of two is deleted")
	for name, c := range map[string]struct {
		keys  string
		steps []string // a restart follows each
	}{
		"one of two is deleted":   {"old.pub new.pub", []string{"rm old.pub"}},
		"another is configured":   {"old.pub", []string{"rm old.pub && echo new.pub >keys.conf"}},
		"the only one is deleted": {"old.pub", []string{"rm old.pub", "cp new.pub old.pub"}},
	} {
		matrix.Run(name, func(t *testing.T) {
			if c.keys == "old.pub" {
				tiertest.Need(t, tiertest.Proof)
			}
			s := install(t, "MEMBER="+both)
			s.Run("keygen --no-password --out old", 0)
			s.WriteFile("keys.conf", []byte(c.keys), 0o600)
			s.startAfter("mv release.pub new.pub")
			s.Pack("stolen.zip", s.signedBy("old.key"))
			s.Run("stage --yes stolen.zip", 0)
			for _, step := range c.steps {
				s.Expect(s.Command("sh", "-c", step))(0)
				s.Run(restart, 0)
			}
			if out, code := s.Begin(s.Upgrade("start", "--yes", "--watch"))(); code == 0 {
				t.Fatalf("the release of the removed key was installed:\n%s", out)
			}
			s.Run("unstage --yes", 0)
			s.Run("stage --yes stolen.zip", upgradecmd.CodeDenied, reasons.UnknownKey)
			s.Run("--yes RELEASE", 0)
			s.Run("commit --yes", 0)
			s.Serves(release)
		})
	}
}

// signedBy describes the release with the signature of another key.
func (s app) signedBy(file string) servertest.Release {
	text, err := os.ReadFile(s.Path(file))
	s.Must(err)
	key, err := archive.ParsePrivateKey(string(text), "")
	s.Must(err)
	return servertest.Release{Binary: builds.Binary(s, release), Keys: []archive.PrivateKey{key},
		Manifest: archive.Manifest{Product: "app", Version: release, Counter: 2}}
}

func TestRestartByExecWithABadSetting(t *testing.T) {
	s := start(t, shortConfirm)
	s.WriteFile(previous+" boots", []byte("exits"), 0o644)
	// No server is left to write a result, so the command reports the outage while it waits.
	watched := s.Begin(s.Command("sh", "-c", "exec "+s.Tool+" upgrade "+restart+" >output 2>&1"))
	s.Await("the command reports the outage", func() bool {
		out, _ := os.ReadFile(s.Path("output"))
		return strings.Contains(string(out), "no Startable hook") && strings.Contains(string(out), "app is down")
	})
	s.Await("the server has exited", func() bool { return len(s.Processes()) == 0 })
	s.Must(os.Remove(s.Path(previous + " boots")))
	s.startAfter("true")
	t.Log(watched())
	s.awaitRestart("the restart has ended", func(r *tracking.Restart) bool { return !r.InProgress() })
	s.Run(restart, 0)
}

func TestRestartByHandOverWithABadSetting(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "exits", "cancelled")
	for name, file := range map[string]string{
		"exits": previous + " boots", "unready": "unready.conf", "cancelled": "unready.conf",
	} {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, shortConfirm, "HAND_OVER="+both)
			old := s.Serves(previous)
			stop := s.StartTraffic(s.request)
			s.WriteFile(file, []byte("exits"), 0o644)
			if name == "cancelled" {
				s.Run("restart --yes --watch=false", 0)
				s.awaitStatus("a bad setting")
				t.Log(s.Run("cancel --yes", 0))
			} else {
				t.Log(s.Run(restart, upgradecmd.CodeFailed))
			}
			r := s.awaitRestart("the restart has ended", func(r *tracking.Restart) bool { return !r.InProgress() })
			if r.Status != tracking.Failed || r.Done != 0 {
				t.Errorf("the restart: %+v", r)
			}
			s.Await("the old process serves", func() bool { return s.Serves(previous) == old })
			s.Must(os.Remove(s.Path(file)))
			s.Run(restart, 0)
			s.ServesInPlaceOf(previous, old)
			if traffic := stop(); traffic.Failed > 0 {
				t.Errorf("requests have failed: %+v", traffic)
			}
		})
	}
}

// request is one request of a slow and patient client.
func (s app) request() error {
	time.Sleep(50 * time.Millisecond)
	_, err := s.Get("/ping")
	return err
}

func TestRestartReportsItsOwnCuts(t *testing.T) {
	s := start(t, "HAND_OVER="+both, "LINGER=2s")
	old := s.Serves(previous)
	s.Run("--yes RELEASE", 0)
	s.Await("the old process has exited", func() bool { return !slices.Contains(s.Processes(), old) })
	history := s.Run("history -o json", 0)
	session, err := http.Get("http://" + s.Addr + "/stream")
	s.Must(err)
	defer session.Body.Close()
	s.Run(restart, 0)
	s.awaitRestart("the cut is reported", func(r *tracking.Restart) bool { return r.Cut != nil })
	if after := s.Run("history -o json", 0); after != history {
		t.Errorf("the history has changed from\n%s\nto\n%s", history, after)
	}
	// The rollback is requested at a new process that has to withdraw for it.
	s.WriteFile("unready.conf", nil, 0o644)
	s.Run("restart --yes --watch=false", 0)
	s.awaitRestart("the new process is unready", func(r *tracking.Restart) bool { return r.Waiting != nil })
	s.Must(os.Remove(s.Path("unready.conf")))
	s.Run("rollback --yes --watch", 0)
	s.Serves(previous)
}
