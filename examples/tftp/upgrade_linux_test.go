package main

import (
	"crypto/rand"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/examples/internal/showtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

var builds = &servertest.Builds{
	Product:    "tftpd",
	Package:    ".",
	Variables:  []string{"main.crashes"},
	AddedFiles: []string{"testdata/crash.go"},
}

func TestMain(m *testing.M) { servertest.Main(m, 2, builds) }

const nobody = 65534

// A tftpd is the server in a directory of the user nobody.
type tftpd struct {
	*servertest.Server
	starts int // number of starts that serves has seen
}

// install makes version 1.0.0 with its capability, a good release 1.1.0, and 1.2.0, which crashes.
func install(t *testing.T, image []byte) *tftpd {
	s := &tftpd{Server: servertest.New(t)}
	s.Tool = s.Path("tftpd")
	s.Install(builds, "1.0.0")
	s.CopyFile("1.1.0.zip", builds.Archive(t, "1.1.0"))
	s.CopyFile("1.2.0.zip", builds.Archive(t, "1.2.0", "main.crashes=yes"))
	s.WriteFile("files/boot.img", image, 0o755)
	s.Must(filepath.WalkDir(s.Root, func(path string, _ fs.DirEntry, _ error) error {
		return os.Chown(path, nobody, nobody)
	}))
	hosttest.Setcap(t, "cap_net_bind_service=ep", s.Path("tftpd"))
	return s
}

// start runs the server as nobody, with the rule for sudo that check asks for. Only the server sees
// that rule.
func (s *tftpd) start(addr string) {
	rules := s.TempDir()
	rule := `nobody ALL=(root) NOPASSWD: /usr/sbin/setcap cap_net_bind_service\=ep ` + s.Path(".tftpd.upgrade") + "\n"
	s.Must(os.WriteFile(filepath.Join(rules, "tftpd"), []byte(rule), 0o440))
	cmd := s.Command("unshare", "--mount", "--propagation", "private", "sh", "-c",
		`mount --bind "$1" /etc/sudoers.d && shift && exec "$@"`, "-", rules,
		"setpriv", fmt.Sprint("--reuid=", nobody), fmt.Sprint("--regid=", nobody), "--clear-groups",
		s.Path("tftpd"), "-listen", addr, "-min-healthy", "300ms")
	s.Start(cmd)
}

// serves checks that the next binary to serve has this version, and runs as the user "nobody" with one capability.
func (s *tftpd) serves(version string) {
	s.Helper()
	var starts [][]string
	s.Await(version+" serves", func() bool {
		starts = regexp.MustCompile(`serving: version=(\S+) pid=(\d+) `).FindAllStringSubmatch(s.ServerLog(), -1)
		return len(starts) > s.starts
	})
	s.starts++
	last := starts[len(starts)-1]
	status, err := os.ReadFile("/proc/" + last[2] + "/status")
	s.Must(err)
	if !regexp.MustCompile(`(?s)Uid:(\t65534){4}\n.*CapEff:\t0+400\n`).Match(status) || last[1] != version {
		s.Fatalf("%s serves, want %s as nobody with cap_net_bind_service:\n%s", last[1], version, status)
	}
}

// On port 69, as an ordinary user, every file arrives whole through an upgrade, a rollback and a
// release that crashes: at curl, and at slow clients that never repeat a request.
func TestPort69(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	hosttest.Needs(t, os.Getuid() == 0, "root")
	for _, tool := range []string{"curl", "sudo", "unshare", "setpriv"} {
		hosttest.Tool(t, tool)
	}
	features, _ := exec.Command("curl", "--version").Output()
	hosttest.Needs(t, strings.Contains(string(features), " tftp"), "a curl with TFTP")
	image := make([]byte, 30_000)
	rand.Read(image)
	s, addr := install(t, image), &net.UDPAddr{IP: loopback(t), Port: 69}
	s.start(addr.String())
	s.serves("1.0.0")

	slow := func() ([]byte, error) { return fetch(t.Context(), addr, "boot.img", "octet", 3*time.Millisecond) }
	curl := func() ([]byte, error) {
		time.Sleep(20 * time.Millisecond) // leaves the processors to the server
		return exec.CommandContext(t.Context(), "curl", "-sS", "--noproxy", "*", "tftp://"+addr.IP.String()+"/boot.img").Output()
	}
	for _, step := range []struct {
		command string
		code    int
		then    string
	}{
		{"./1.1.0.zip", 0, "1.1.0"},
		{"rollback --yes --watch", 0, "1.0.0"},
		{"./1.2.0.zip", upgradecmd.CodeFailed, "1.0.0"},
	} {
		real := startLoad(t.Context(), image, curl, curl)
		strict := startLoad(t.Context(), image, slow, slow, slow)
		s.Expect(s.Upgrade(strings.Fields(step.command)...))(step.code)
		for name, clients := range map[string]*show.Load{"curl": real, "the slow clients": strict} {
			if seen := clients.Stop(); len(seen.Failures) > 0 || seen.Sent == 0 {
				t.Errorf("%s: %s have fetched %d files: %v", step.command, name, seen.Sent, seen.Failures)
			}
		}
		t.Logf("upgrade %s: %d files by curl, %d by slow clients", step.command, real.Stop().Sent, strict.Stop().Sent)
		s.serves(step.then)
	}
	if text := s.ServerLog(); !strings.Contains(text, "panic: this release crashes") {
		t.Errorf("1.2.0 has not crashed:\n%s", text)
	}
}

func TestDemo(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	d := showtest.Start(t, builds.Binary(t, "1.0.0"), nil, "demo")
	if err := d.Wait(); err != nil || !regexp.MustCompile(`all [1-9]\d* files have arrived whole`).MatchString(d.Out.Text()) {
		t.Fatalf("the demo ends with %v:\n%s%s", err, d.Out.Text(), d.Errs.Text())
	}
	d.Gone()
}
