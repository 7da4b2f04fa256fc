package kernels

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"os"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/examples/internal/testapp/report"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// fileCapabilities let a server bind a low port, and pass its capabilities on without sudo.
const fileCapabilities = 1<<unix.CAP_NET_BIND_SERVICE | 1<<unix.CAP_SETFCAP

// A server is one installation of a product, which belongs to the ordinary user and has no supervisor.
type server struct {
	*servertest.Server
	files   releases
	product string
}

// newServer returns a server whose directory is still empty. Later entries of env override earlier ones.
func newServer(t *testing.T, files releases, product string, env ...string) server {
	s := server{Server: servertest.New(t), files: files, product: product}

	// An emulated processor can take many seconds for a start.
	s.Env = append([]string{"MIN_HEALTHY=1s", "PROBE_TIMEOUT=2m", "RESTART_LEASE=2m", "FREEZES=1"}, env...)
	s.Must(os.Chmod(s.Root, 0o755))
	return s
}

// install installs the old version, and puts the archive of the new one beside it.
func (s server) install() {
	s.Helper()
	s.Must(os.MkdirAll(s.Dir, 0o755))
	s.Must(os.Chown(s.Dir, ordinaryUser, ordinaryUser))
	for name, source := range map[string]string{
		s.product:     s.files.binary(s.product, oldVersion),
		"release.pub": s.files.key(s.product),
		"release.zip": s.files.archive(s.product),
	} {
		s.WriteFile(name, s.read(source), 0o755)
		s.Must(os.Chown(s.Path(name), ordinaryUser, ordinaryUser))
	}
}

// startApp installs and starts the old version of the standalone server.
func startApp(t *testing.T, files releases, env ...string) server {
	s := newServer(t, files, standaloneProduct, env...)
	s.install()
	s.start()
	s.serves(oldVersion)
	return s
}

func (s server) read(name string) []byte {
	s.Helper()
	content, err := os.ReadFile(s.Path(name))
	s.Must(err)
	return content
}

// grantCapabilities does the work of setcap, which the guests lack. The attribute is a struct vfs_cap_data.
func (s server) grantCapabilities() {
	s.Helper()
	const revision2, effective = 0x02000000, 1
	value, err := binary.Append(nil, binary.LittleEndian, [5]uint32{revision2 | effective, fileCapabilities})
	s.Must(err)
	s.Must(unix.Setxattr(s.Path(s.product), "security.capability", value, 0))
}

// command returns a command that runs the installed binary as the ordinary user.
func (s server) command(args ...string) *exec.Cmd {
	s.Helper()
	self, err := os.Executable()
	s.Must(err)
	cmd := s.Command(self, append([]string{asUser, s.Path(s.product)}, args...)...)
	cmd.Env = append(cmd.Env, "ADDR="+s.Addr)
	return cmd
}

func (s server) start(args ...string) {
	s.Helper()
	s.Start(s.command(args...))
}

// operate runs an upgrade command, which must exit with code, and returns its output.
func (s server) operate(code int, args ...string) string {
	s.Helper()
	return s.Expect(s.command(append([]string{"upgrade"}, args...)...))(code)
}

// upgrade installs the new version, and waits until the run has finished.
func (s server) upgrade() {
	s.Helper()
	s.operate(upgradecmd.CodeOK, "--yes", "./release.zip")
}

// poll is like servertest.Poll, but leaves more of a guest's slow processors to the servers.
func (s server) poll(done func() bool) bool {
	return servertest.Poll(s.Timeout, func() bool {
		if done() {
			return true
		}
		time.Sleep(300 * time.Millisecond)
		return false
	})
}

// Await waits until done returns true. what describes that condition.
func (s server) Await(what string, done func() bool) {
	s.Helper()
	if !s.poll(done) {
		s.Fatalf("timed out after %v waiting until %s", s.Timeout, what)
	}
}

// awaitStatus returns the first status that is done.
func (s server) awaitStatus(what string, done func(*api.Status) bool) *api.Status {
	s.Helper()
	var status *api.Status
	var out string
	reached := s.poll(func() bool {
		out, _ = s.Begin(s.command("upgrade", "status", "-o", "json"))()
		status = new(api.Status)
		answered := json.Unmarshal([]byte(out), status) == nil && len(status.Members) > 0
		return answered && done(status)
	})
	if !reached {
		s.Fatalf("timed out after %v waiting until %s; the status is:\n%s", s.Timeout, what, out)
	}
	return status
}

// awaitResult returns the status once the run has ended.
func (s server) awaitResult() *api.Status {
	s.Helper()
	return s.awaitStatus("the run has ended", func(status *api.Status) bool {
		return status.Run != nil && status.Run.Result != nil
	})
}

// serves waits until version answers, and returns its process.
func (s server) serves(version string) report.Process {
	s.Helper()
	var p report.Process
	s.Await(version+" serves", func() bool {
		body, err := s.Get("/process/ping")
		return err == nil && json.Unmarshal([]byte(body), &p) == nil && p.Version == version
	})
	if p.UID != ordinaryUser {
		s.Fatalf("the server runs as user %d, want %d", p.UID, ordinaryUser)
	}
	return p
}

// installedVersion returns the version whose complete binary is at the server's path. Anything else fails the test.
func (s server) installedVersion() string {
	s.Helper()
	installed := s.read(s.product)
	for _, version := range []string{newVersion, oldVersion} {
		if bytes.Equal(installed, s.read(s.files.binary(s.product, version))) {
			return version
		}
	}
	s.Fatalf("%s has %d bytes, which are neither the old binary nor the new one", s.Path(s.product), len(installed))
	return ""
}

func (s server) checkInstalled(want string) {
	s.Helper()
	if got := s.installedVersion(); got != want {
		s.Fatalf("%s is installed, want %s", got, want)
	}
}

// checkCapabilities wants fileCapabilities on the installed binary, and in the process p.
func (s server) checkCapabilities(p report.Process) {
	s.Helper()
	ofFile, err := capabilities.OfFile(s.Path(s.product))
	s.Must(err)
	if ofFile != fileCapabilities || p.Capabilities != fileCapabilities {
		s.Errorf("the file has the capabilities %q, and the process %q; want %q",
			ofFile, capabilities.Set(p.Capabilities), capabilities.Set(fileCapabilities))
	}
}

// checkFailure wants a failed run that names its member and its reason.
func (s server) checkFailure(run *api.StatusRun) {
	s.Helper()
	if *run.Result != "failed" {
		s.Fatalf("the result of the run is %q, want failed", *run.Result)
	}
	if run.FailedMember == nil || run.Reason == nil {
		s.Fatalf("the failed run does not name both member and reason: %+v", run)
	}
	s.Logf("failed on %s with %s: %s", *run.FailedMember, *run.Reason, run.Message)
}
