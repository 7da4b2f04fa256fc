//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"flag"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/linktest"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/proctest"
	"github.com/leaderlast/leaderlast/internal/tiertest"
)

// made is the directory of the programs, their archives and the key.
var made string

func TestMain(m *testing.M) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(6)
	var err error
	if made, err = os.MkdirTemp("", "habits-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(made)
	m.Run()
}

// build makes the program 1.0.0, a good release 1.1.0 and a bad release 1.2.0. That crashes, and
// the watchdog rolls it back. In the proof tier it is never ready instead, and rolls itself back.
var build = sync.OnceValues(func() (*linktest.Program, error) {
	program, err := linktest.Link(".", nil, "main.version", "main.flaw")
	if err != nil {
		return nil, err
	}
	if err := program.Write(filepath.Join(made, "app"), map[string]string{"main.version": "1.0.0"}); err != nil {
		return nil, err
	}
	flaw := map[bool]string{false: "crashes", true: "never ready"}[tiertest.Selected() == tiertest.Proof]
	_, err = program.Releases(made, "app",
		map[string]string{"main.version": "1.1.0"}, map[string]string{"main.version": "1.2.0", "main.flaw": flaw})
	return program, err
})

// patience is how long anything may take before a test gives up.
const patience = 90 * time.Second

// A site is one installed server. A habit may change its fields before that is started.
type site struct {
	*testing.T
	dir, name string   // of the program
	home      string   // where it is started; dir if ""
	script    string   // that starts it, as "$@"
	env       []string // besides HABIT, ADDR and SECRET

	scheme, network, addr string // where its clients find it

	log string // the file that has its output
}

func newSite(t *testing.T) *site {
	free := proctest.Listen(t)
	freeport.Release(free)
	s := &site{T: t, name: "app", script: `exec "$@"`, scheme: "http", network: "tcp", addr: free.Addr().String()}
	dir, err := os.MkdirTemp("", "site-") // shorter than that of the test, for a socket
	s.must(err)
	s.dir, s.log = filepath.Join(dir, "app"), filepath.Join(dir, "log")
	t.Cleanup(func() {
		defer os.RemoveAll(dir)
		if text, _ := os.ReadFile(s.log); t.Failed() {
			t.Logf("the log of the server:\n%s", text)
		}
	})
	return s
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

func (s *site) write(name, text string) {
	s.Helper()
	s.must(os.MkdirAll(filepath.Dir(s.path(name)), 0o755))
	s.must(os.WriteFile(s.path(name), []byte(text), 0o644))
}

// install puts version 1.0.0 and the key into dir.
func (s *site) install() {
	program, err := build()
	s.must(err)
	key, err := os.ReadFile(filepath.Join(made, "release.pub"))
	s.must(err)
	s.write("release.pub", string(key))
	s.must(program.Write(s.path(s.name), map[string]string{"main.version": "1.0.0"}))
}

// start starts the server from a shell, so that nobody starts it again.
func (s *site) start(habit string) {
	log, err := os.Create(s.log)
	s.must(err)
	defer log.Close()
	cmd := exec.Command("sh", "-c", "umask 027; "+s.script, "sh", s.path(s.name), "--password=b\xfcro")
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, log, log
	if s.home != "" {
		cmd.Dir = s.home
	}
	cmd.Env = append(s.env, "PATH="+os.Getenv("PATH"), proctest.Variable+"="+os.Getenv(proctest.Variable),
		"HABIT="+habit, "ADDR="+s.addr, "SECRET=b\xfcro")
	if tiertest.Runs(s, tiertest.Proof) {
		cmd.Env = append(cmd.Env, "CONFIRM=3s")
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	s.must(cmd.Start())
	go cmd.Wait()
	s.Cleanup(func() {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		s.until("all processes have ended", func() bool {
			left := s.processes()
			for _, pid := range left { // put-back starts one in a session of its own
				syscall.Kill(pid, syscall.SIGKILL)
			}
			return len(left) == 0
		})
	})
	s.awaitAnswer()
}

func (s *site) awaitAnswer() {
	s.Helper()
	s.until("the server answers", func() bool { _, err := s.get(s.addr, "/"); return err == nil })
}

// processes returns those that run a program of this site.
func (s *site) processes() (pids []int) {
	links, _ := filepath.Glob("/proc/[0-9]*/exe")
	for _, link := range links {
		if exe, _ := os.Readlink(link); strings.HasPrefix(exe, s.dir+"/") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(link)))
			pids = append(pids, pid)
		}
	}
	return pids
}

func (s *site) until(what string, done func() bool) {
	s.Helper()
	for end := time.Now().Add(patience); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			s.Fatalf("not within %v: %s", patience, what)
		}
	}
}

func (s *site) get(addr, path string) (a answer, err error) {
	client := http.Client{Timeout: patience, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, s.network, addr)
		},
	}}
	res, err := client.Get(s.scheme + "://app" + path)
	if err != nil {
		return a, err
	}
	defer res.Body.Close()
	return a, json.NewDecoder(res.Body).Decode(&a)
}

// upgrade runs a command of the operator, and returns what it has written.
func (s *site) upgrade(code int, args ...string) string {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(made, "app"), append([]string{"upgrade"}, args...)...)
	cmd.Dir, cmd.Env = made, []string{"APP_DIR=" + s.path("app-upgrades")}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		s.Fatalf("upgrade %v: %v, want exit code %d\n%s", args, err, code, out)
	}
	return string(out)
}
