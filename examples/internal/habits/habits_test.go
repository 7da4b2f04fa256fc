//go:build linux

package habits

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/examples/internal/testapp/report"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A habitCase is the test case for one habit. The server is started, checked and upgraded. It then gets a faulty
// release, and rolls back.
type habitCase struct {
	name    string
	habit   string                             // value of HABITS; defaults to the name
	setup   func(s *app)                       // runs before the binary is installed
	root    bool                               // start as root, with files owned by the user "nobody"
	warns   string                             // the one check that warns
	may     bool                               // that check may also pass
	before  func(s *app)                       // runs before the upgrade
	between func(s *app, first report.Process) // runs between the upgrade and the bad release
	then    func(s *app, all []report.Process) // checks the answers at first, after the upgrade and after the rollback
	own     func(s *report.Start)              // removes the values that differ between starts

	// handOverError is set if two such servers cannot run at once. A hand-over must then fail harmlessly, with this
	// text.
	handOverError string
}

var lives = []habitCase{
	{name: "none"},

	{name: "unsets a secret"},
	{name: "empties a secret"},
	{name: "clears its environment"},
	{name: "clears the variables of systemd", habit: "clears its environment", setup: notified},
	{name: "takes activated sockets itself", warns: "restart-effects",
		setup: func(s *app) { s.script = `export LISTEN_PID=$$ LISTEN_FDS=1; exec "$@" 3</dev/null` },
		own:   without("LISTEN_")},
	{name: "unsets a secret in init"},
	{name: "needs a variable in init", setup: func(s *app) { s.write("needs-secret", "") }},
	{name: "reads a file in init"},
	{name: "loads an env file", setup: setting("old"), before: setting("new"), then: values("old", "new", "new")},
	{name: "counts in a variable",
		then: func(s *app, all []report.Process) { values("I", "I")(s, all[:2]) },
		own:  without("SETTING=")},
	{name: "hides its arguments"},
	{name: "changes its directory", setup: func(s *app) { s.write("data/notes", "") }},
	{name: "sets its umask"},
	{name: "profiles itself"},
	{name: "sets an alarm"},
	{name: "logs to a file"},
	{name: "locks a PID file", handOverError: "warning (app: restart-effects)"},
	{name: "releases its lock"},
	{name: "drops root", root: true, warns: "next-start"},
	{name: "leaves the home of root", root: true, warns: "next-start",
		setup: func(s *app) { s.home = s.TempDir(); s.Must(os.Chmod(s.home, 0o700)) },
		own:   func(s *report.Start) { s.Dir = "" }},

	{name: "lies in a deep directory",
		setup: func(s *app) { s.Dir = filepath.Join(s.Dir, strings.Repeat("deep/", 30)) }},
	{name: "lies in a directory in Latin-1", setup: func(s *app) { s.Dir = filepath.Join(s.Dir, "b\xfcro") }},
	{name: "has a name in Latin-1", setup: func(s *app) { s.name = "b\xfcro" }},
	{name: "runs in a terminal of macOS", setup: func(s *app) { s.env = []string{"XPC_SERVICE_NAME=0"} }},
	{name: "has a cleaner of old files", before: func(s *app) {
		for _, name := range []string{"socket", "archives/tmp", "archives/sha256"} {
			s.Must(os.Remove(s.Path("app-upgrades/" + name)))
		}
	}},
	{name: "loses its directory", before: func(s *app) {
		s.Must(os.Rename(s.Path("app-upgrades"), s.Path("lost")))
		s.Await("the socket is back", func() bool { return exists(s.Path("app-upgrades/socket")) })
	}},

	{name: "widens its address", habit: "reads its address from a file", handOverError: "address already in use",
		setup:  func(s *app) { ownPort(s, 0); s.write("setting", s.Addr) },
		before: func(s *app) { s.write("setting", portOf(s)) },
		then:   reachedElsewhere(true)},
	{name: "narrows its address", habit: "reads its address from a file", handOverError: "address already in use",
		setup:  func(s *app) { ownPort(s, 1); s.write("setting", portOf(s)) },
		before: func(s *app) { s.write("setting", s.Addr) },
		then:   reachedElsewhere(false)},
	{name: "spells its address otherwise", habit: "reads its address from a file",
		setup:  func(s *app) { s.write("setting", s.Addr) },
		before: func(s *app) { s.write("setting", "[::ffff:"+strings.Replace(s.Addr, ":", "]:", 1)) }},
	{name: "removes its socket file", setup: unixSocket},
	{name: "leaves its socket file", setup: func(s *app) {
		unixSocket(s)
		s.write("app.sock", "")
		s.Must(errors.Join(os.Remove(s.Addr), syscall.Mknod(s.Addr, syscall.S_IFSOCK|0o600, 0))) // as a crash leaves it
	}},
	{name: "has administrators", then: func(s *app, _ []report.Process) {
		if a, err := s.get("/bucket//a/../b"); a.Path != "/bucket//a/../b" {
			s.Errorf("its handler gets the path %q, %v", a.Path, err)
		}
	}},

	{name: "loses its key", before: refusedWithout("release.pub")},
	{name: "loses its certificate", habit: "serves TLS", setup: certificate, before: refusedWithout("key.pem")},
	{name: "has its directory opened", before: func(s *app) {
		s.Must(os.Chmod(s.Path("app-upgrades"), 0o750))
		refused(s, "chmod 700")
		s.Must(os.Chmod(s.Path("app-upgrades"), 0o700))
	}},
	{name: "checks its settings", setup: setting("1"), before: func(s *app) {
		s.write("setting", "one")
		refused(s, `parsing \"one\"`)
		s.write("setting", "2")
	}},

	{name: "shuts down in Stop"},
	{name: "shuts down when it drains"},
	{name: "shuts down at SIGUSR1", then: func(s *app, all []report.Process) {
		s.Must(syscall.Kill(all[2].PID, syscall.SIGUSR1))
		s.Await("the server has ended", func() bool { return len(s.Processes()) == 0 })
	}},

	{name: "runs commands", warns: "restart-effects", may: true},
	{name: "ends its worker in Stop", warns: "restart-effects"},
	{name: "leaves its worker running", warns: "restart-effects", between: func(s *app, first report.Process) {
		worker, _ := strconv.Atoi(first.Value)
		s.Must(syscall.Kill(worker, syscall.SIGTERM))
		s.Await("the next program has reaped it", func() bool { return !exists("/proc/" + first.Value) })
	}},
	{name: "reaps every child"},
	{name: "has a log pipe", setup: func(s *app) { s.script = `mkfifo pipe; cat pipe & exec "$@" >pipe 2>&1` }},
}

// With any habit, a server serves after an upgrade and after a rollback, and each binary starts in the same state as
// the first. That holds for restarts by exec and by hand-over.
func TestHabits(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	matrix := tiertest.NewMatrix(t,
		"clears its environment",
		"takes activated sockets itself",
		"loads an env file",
		"changes its directory",
		"sets its umask, by hand-over",
		"locks a PID file, by hand-over",
		"drops root",
		"loses its directory",
		"widens its address",
		"leaves its socket file",
		"loses its key",
		"shuts down when it drains",
		"leaves its worker running",
	)
	for _, l := range lives {
		matrix.Run(l.name, func(t *testing.T) {
			t.Parallel()
			l.live(newApp(t))
		})
		matrix.Run(l.name+", by hand-over", func(t *testing.T) {
			t.Parallel()
			s := newApp(t)
			s.handOver = true
			l.live(s)
		})
	}
}

func (l habitCase) live(s *app) {
	if l.setup != nil {
		l.setup(s)
	}
	s.install()
	if l.root {
		giveToNobody(s)
	}
	s.start(cmp.Or(l.habit, l.name))
	all := []report.Process{serves(s, "1.0.0")}
	if l.before != nil {
		l.before(s)
	}
	if s.handOver && l.handOverError != "" {
		if out := s.upgrade(upgradecmd.CodeFailed, s.Release, "--yes"); !strings.Contains(out, l.handOverError) {
			s.Errorf("want %q:\n%s", l.handOverError, out)
		}
		serves(s, "1.0.0")
		return
	}

	// After an exec without privileges, nothing would restart the server, so that warning blocks.
	flags := []string{"--yes"}
	if l.root && !s.handOver {
		refused(s, "dropped privileges")
		flags = append(flags, "--skip-check", l.warns)
	}
	out := s.upgrade(0, append([]string{s.Release}, flags...)...)
	_, warned, _ := strings.Cut(out, "warning (app: ")
	warned, _, _ = strings.Cut(warned, ")")
	if warned != l.warns && !(l.may && warned == "") || strings.Contains(out, "warnings") {
		s.Errorf("want the warning %q:\n%s", l.warns, out)
	}
	if all = append(all, serves(s, "1.1.0")); (all[1].PID != all[0].PID) != s.handOver {
		s.Errorf("process %d has become %d", all[0].PID, all[1].PID)
	}
	if l.between != nil {
		l.between(s, all[0])
	}
	out = s.upgrade(upgradecmd.CodeFailed, append([]string{builds.Archive(s, bad)}, flags...)...)
	if !strings.Contains(out, "PutBack") {
		s.Errorf("a release that is no good:\n%s", out)
	}
	all = append(all, serves(s, "1.1.0"))
	for i := range all {
		if l.own != nil {
			l.own(&all[i].Start)
		}
		if diff := gocmp.Diff(all[0].Start, all[i].Start); diff != "" {
			s.Errorf("start %d differs from the first:\n%s", i+1, diff)
		}
	}
	if l.then != nil {
		l.then(s, all)
	}
}

// During a trial, the checks do not report the watchdog. Without a watchdog, put-back starts the previous binary as it
// was originally started.
func TestPutBackByOperator(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	s := newApp(t)
	s.env = []string{"MIN_HEALTHY=10m", "IMPATIENT="}
	s.write("data/notes", "")
	s.install()
	s.start("changes its directory")
	first := serves(s, "1.0.0")
	s.upgrade(0, "stage", s.Release)
	s.upgrade(0, "start")
	var trial report.Process
	s.Await("1.1.0 serves", func() bool { trial, _ = s.get("/"); return trial.Version == "1.1.0" })
	out := s.upgrade(upgradecmd.CodeRefused, "check")
	if !regexp.MustCompile(`pass +restart-method(?s:.*)pass +restart-effects`).MatchString(out) {
		t.Errorf("during the trial:\n%s", out)
	}
	for _, pid := range s.Processes() {
		if pid != trial.PID {
			s.Must(syscall.Kill(pid, syscall.SIGKILL))
		}
	}
	s.Await("the watcher is gone", func() bool { return len(s.Processes()) == 1 })
	s.upgrade(0, "put-back", "--yes", "--program", s.Path("app"))
	s.awaitAnswer()
	if diff := gocmp.Diff(first.Start, serves(s, "1.0.0").Start); diff != "" {
		t.Error(diff)
	}
}

func serves(s *app, version string) report.Process {
	s.Helper()
	a, err := s.get("/")
	if err != nil || a.Version != version {
		s.Fatalf("%q serves, %v; want %s", a.Version, err, version)
	}
	return a
}

// refused checks that an upgrade is refused for reason, and that the server keeps serving.
func refused(s *app, reason string) {
	s.Helper()
	if out := s.upgrade(upgradecmd.CodeRefused, "check"); !strings.Contains(out, reason) {
		s.Errorf("want %q:\n%s", reason, out)
	}
	s.upgrade(upgradecmd.CodeRefused, s.Release, "--yes")
	serves(s, "1.0.0")
}

func refusedWithout(file string) func(*app) {
	return func(s *app) {
		s.Must(os.Rename(s.Path(file), s.Path("elsewhere")))
		refused(s, file+": no such file")
		s.Must(os.Rename(s.Path("elsewhere"), s.Path(file)))
	}
}

func setting(text string) func(*app) { return func(s *app) { s.write("setting", text) } }

func values(want ...string) func(*app, []report.Process) {
	return func(s *app, all []report.Process) {
		for i, a := range all {
			if a.Value != want[i] {
				s.Errorf("program %d has the value %q, want %q", i+1, a.Value, want[i])
			}
		}
	}
}

func without(prefix string) func(*report.Start) {
	return func(s *report.Start) {
		s.Env = slices.DeleteFunc(s.Env, func(entry string) bool { return strings.HasPrefix(entry, `"`+prefix) })
	}
}

// notified imitates systemd, and checks that each binary reports its readiness.
func notified(s *app) {
	path := filepath.Join(filepath.Dir(s.Dir), "notify")
	c, err := net.ListenPacket("unixgram", path)
	s.Must(err)
	s.env = []string{"NOTIFY_SOCKET=" + path}
	s.Cleanup(func() {
		defer c.Close()
		c.SetReadDeadline(time.Now().Add(s.Timeout))
		for ready, b := 0, make([]byte, 100); ready < 3 && !s.Failed(); {
			n, _, err := c.ReadFrom(b)
			s.Must(err)
			ready += strings.Count(string(b[:n]), "READY=1")
		}
	})
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func unixSocket(s *app) { s.Network, s.Addr = "unix", s.Path("app.sock") }

// ownPort gives the server a port that is free on all addresses: above the ports of other tests
// and of the demos, and below those that the kernel assigns. Two habits call it, each with exec
// and with a hand-over. All four run at once, so their ports differ modulo 4.
func ownPort(s *app, parity int) {
	if s.handOver {
		parity += 2
	}
	host, _, _ := net.SplitHostPort(s.Addr)
	for port := 32000 + os.Getpid()%150*4 + parity; port < 32768; port += 4 {
		if l, err := net.Listen("tcp", fmt.Sprint(":", port)); err == nil {
			s.Must(freeport.Release(l))
			s.Addr = fmt.Sprint(host, ":", port)
			return
		}
	}
	s.Fatal("no port is free")
}

func portOf(s *app) string { return s.Addr[strings.LastIndexByte(s.Addr, ':'):] }

func reachedElsewhere(want bool) func(*app, []report.Process) {
	return func(s *app, _ []report.Process) {
		s.Addr = "127.0.0.1" + portOf(s)
		if _, err := s.get("/"); (err == nil) != want {
			s.Errorf("at another address: %v", err)
		}
	}
}

func certificate(s *app) {
	other := httptest.NewTLSServer(nil) // for its certificate
	other.Close()
	pair := other.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	s.Must(err)
	s.write("cert.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})))
	s.write("key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	s.TLS = &tls.Config{InsecureSkipVerify: true}
}

func giveToNobody(s *app) {
	hosttest.Needs(s, os.Getuid() == 0, "root")
	s.Must(os.Chmod(filepath.Dir(s.Dir), 0o755))
	s.Must(filepath.WalkDir(s.Dir, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Chown(path, nobody, nobody))
	}))
}
