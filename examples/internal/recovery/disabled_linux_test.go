package recovery

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

const disabled = "upgrades are disabled"

// unprivileged returns the command of a server to which permissions apply.
func (s app) unprivileged() *exec.Cmd {
	if os.Geteuid() != 0 {
		return s.Command(s.Path("app"))
	}
	s.Must(os.Chmod(s.Root, 0o755))
	for _, name := range []string{".", "app"} {
		s.Must(os.Chown(s.Path(name), 65534, 65534))
	}
	return s.Command("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", s.Path("app"))
}

func (s app) chmod(name string, mode os.FileMode) {
	s.Must(os.Chmod(s.Path(name), mode))
	s.Cleanup(func() { os.Chmod(s.Path(name), 0o700) })
}

func TestServesWithoutUpgrades(t *testing.T) {
	t.Parallel()
	logsOnce := func(s app) {
		s.Helper()
		s.Must(s.Terminate())
		if log := s.ServerLog(); strings.Count(log, "[WARN]") != 1 || !strings.Contains(log, disabled) {
			s.Errorf("want one warning that %s", disabled)
		}
	}
	t.Run("unwritable directory", func(t *testing.T) {
		s := install(t)
		cmd := s.unprivileged()
		s.chmod(".", 0o555)
		s.Start(cmd)
		s.Serves(previous)
		s.Run("--yes RELEASE", upgradecmd.CodeUnknown, disabled)
		logsOnce(s)
	})
	for name, c := range map[string][2]string{
		"missing key": {"rm release.pub", "upgrade keygen --out release"},
		"variable":    {"export APP_NO_UPGRADE=1", "APP_NO_UPGRADE is set"},
	} {
		t.Run(name, func(t *testing.T) {
			s := install(t, "APP_FEED=feed")
			s.startAfter(c[0])
			s.Run("status", 0, "Upgrades are disabled", c[1])
			if out := s.Run("status -o json", 0, `"upgrades_disabled"`); strings.Contains(out, `"stage"`) {
				t.Errorf("the status offers to stage: %s", out)
			}
			if name == "variable" { // a packaged server checks its restart instead
				s.Run("check", 0, "restart --installed")
				s.Run("check RELEASE", upgradecmd.CodeRefused, "Upgrades are disabled", c[1])
			} else {
				s.Run("check", upgradecmd.CodeRefused, "Upgrades are disabled", c[1], "1 fail")
			}
			s.Run("stage --yes RELEASE", upgradecmd.CodeRefused, "Upgrades are disabled", c[1])
			s.Run("available", upgradecmd.CodeRefused, disabled, c[1])
			logsOnce(s)
		})
	}
}

func TestStartFailsWhereServingIsUnsafe(t *testing.T) {
	t.Parallel()
	for name, c := range map[string][2]string{
		"member without a key": {"export MEMBER=" + previous, "the release signing key"},
		"open directory":       {"mkdir -m 755 app-upgrades", "chmod 700"},
		"open archive store":   {"mkdir -m 700 app-upgrades && mkdir -m 777 app-upgrades/archives", "world-writable"},
		"locked record":        {"mkdir -m 700 app-upgrades && exec 9>app-upgrades/record.json.lock && flock 9", "in use"},
		"damaged key":          {"echo text >release.pub", "release.pub"},
	} {
		t.Run(name, func(t *testing.T) {
			s := install(t)
			out := s.Expect(s.Command("sh", "-c", "rm release.pub && "+c[0]+" && exec ./app"))(1)
			if !strings.Contains(out, c[1]) {
				t.Error(out)
			}
		})
	}
}

// The binary has no watchdog, so it must roll itself back.
func TestDisabledOnTrialRollsBack(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "missing key")
	for name, disable := range map[string]func(app){
		"missing key":          func(s app) { s.Must(os.Remove(s.Path("release.pub"))) },
		"unwritable directory": func(s app) { s.chmod("app-upgrades", 0o500) },
		"closed directory":     func(s app) { s.chmod("app-upgrades", 0) },
	} {
		matrix.Run(name, func(t *testing.T) {
			s := install(t, "UNWATCHED="+both)
			s.Start(s.unprivileged())
			s.Serves(previous)
			reached, resume := s.PauseAt(release + " boots")
			s.beginUpgrade()
			reached(1)
			disable(s)
			resume()
			s.AwaitLog("was rolled back to this one")
			s.AwaitLog("could not be upgraded again")
			s.Serves(previous)
		})
	}
}

func TestVariableLeavesTrialsAndRollbacks(t *testing.T) {
	s := start(t, "MIN_HEALTHY=10s")
	s.signal(syscall.SIGTERM, s.onTrial())
	s.staysStopped()
	s.Env = append(s.Env, "APP_NO_UPGRADE=yes")
	s.Start(s.Command(s.Path("app")))
	s.awaitStatus(`"finished"`)
	s.Run("rollback --yes --watch", 0)
	s.Serves(previous)
}

func TestRollbackWithoutAKey(t *testing.T) {
	s := start(t)
	s.Run("--yes RELEASE", 0)
	s.Must(os.Remove(s.Path("release.pub")))
	s.Run("rollback --yes --watch", 0)
	s.Serves(previous)
}
