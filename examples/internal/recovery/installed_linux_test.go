package recovery

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/machinetest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

const restartInstalled = restart + " --installed"

// startPackaged starts the previous version as an ordinary user, who can write only the directory "state".
func startPackaged(t *testing.T, env ...string) app {
	hosttest.Needs(t, os.Getuid() == 0, "root")
	machinetest.Needs(t, "setcap", "libcap2-bin")
	s := install(t, append(env, shortConfirm, "APP_NO_UPGRADE=1", "APP_DIR=state")...)
	s.Must(errors.Join(os.Chmod(s.Root, 0o755), os.Mkdir(s.Path("state"), 0o700), os.Chown(s.Path("state"), 65534, 65534)))
	s.installPackage(previous)
	s.Start(s.packagedServer())
	s.Serves(previous)
	return s
}

func (s app) packagedServer() *exec.Cmd {
	return s.Command("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "sh", "-c", "exec ./app")
}

// installPackage replaces the binary with version, which has a file capability.
func (s app) installPackage(version string) {
	s.CopyFile("app.new", builds.Binary(s, version))
	s.Expect(s.Command("sh", "-c", "chmod 755 app.new && setcap cap_net_bind_service=ep app.new && mv app.new app"))(0)
}

func TestInstalledByHandOver(t *testing.T) {
	s := startPackaged(t, "HAND_OVER="+both)
	old, stop := s.Serves(previous), s.StartTraffic(s.request)
	s.installPackage(release)
	s.WriteFile(release+" boots", []byte("exits"), 0o644)
	s.Run(restartInstalled, upgradecmd.CodeFailed, "keeps its old process", "reinstall the previous package (1.0.0)")
	if s.Serves(previous) != old {
		t.Error("the old process has not taken over")
	}
	s.Must(os.Remove(s.Path(release + " boots")))
	s.Run(restartInstalled, 0, "restarted 1 of 1")
	s.Serves(release)
	s.installPackage(previous)
	s.Run(restartInstalled, upgradecmd.CodeRefused, "--allow-downgrade")
	s.Run(restartInstalled+" --allow-downgrade", 0)
	s.Serves(previous)
	if traffic := stop(); traffic.Failed > 0 {
		t.Errorf("requests have failed: %+v", traffic)
	}
}

// The release changes the data and exits, before it has reached the record.
func TestNoOlderPackageAfterAMigration(t *testing.T) {
	t.Parallel()
	for name, env := range map[string][]string{
		"NoWayBack after an exec":     {"NO_WAY_BACK=" + release},
		"NoWayBack after a hand-over": {"NO_WAY_BACK=" + release, "HAND_OVER=" + both},
		"Readable after a hand-over":  {"MIGRATES=" + release, "HAND_OVER=" + both},
	} {
		t.Run(name, func(t *testing.T) {
			s := startPackaged(t, env...)
			s.installPackage(release)
			s.WriteFile(release+" boots", []byte("exits"), 0o644)
			watched := s.Begin(s.Command("sh", "-c", "exec "+s.Tool+" upgrade "+restartInstalled+" >output 2>&1"))
			var out []byte
			s.Await("the command gives advice", func() bool {
				out, _ = os.ReadFile(s.Path("output"))
				return bytes.Contains(out, []byte("package"))
			})
			if bytes.Contains(out, []byte("previous")) || len(s.Processes()) > 0 {
				t.Fatalf("the processes %v remain, after:\n%s", s.Processes(), out)
			}
			s.installPackage(previous)
			if out := s.Expect(s.packagedServer())(1); !strings.Contains(out, "must not use this server's data") {
				t.Error(out)
			}
			s.installPackage("1.1.1")
			s.Start(s.packagedServer())
			s.Serves("1.1.1")
			t.Log(watched())
		})
	}
}

func TestUnreadyPackageStaysAfterAMigration(t *testing.T) {
	s := startPackaged(t, "MIGRATES="+release, "HAND_OVER="+both)
	old := s.Serves(previous)
	s.installPackage(release)
	s.WriteFile("unready.conf", nil, 0o644)
	s.Run("restart --installed --yes --watch=false", 0)
	next := s.Serves(release)
	s.Await("the old process has exited", func() bool { return !slices.Contains(s.Processes(), old) })
	if s.Serves(release) != next {
		t.Error("the new process has withdrawn")
	}
}

// The running file is unchanged, so the member would count as up to date.
func TestSwitchedLinkIsRefused(t *testing.T) {
	s := install(t, "APP_NO_UPGRADE=1")
	s.startAfter("mv app app-1 && ln -s app-1 app")
	s.Expect(s.Command("ln", "-sf", s.Tool, "app"))(0)
	s.Run(restartInstalled, upgradecmd.CodeRefused, "rather than a link")
}
