//go:build linux

package main

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/linktest"
	"github.com/leaderlast/leaderlast/examples/internal/showtest"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/proctest"
)

var (
	made string // the directory of the programs, their archives and the key
	tool string // the program that runs the operator's commands; build sets it
)

func TestMain(m *testing.M) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(4)
	var err error
	if made, err = os.MkdirTemp("", "recipes-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(made)
	m.Run()
}

// The releases, by their flaws.
const (
	good       = "1.1.0"
	crashes    = "1.2.0"
	fails      = "1.3.0"
	neverReady = "1.4.0"
)

var build = sync.OnceValues(func() (*linktest.Program, error) {
	program, err := linktest.Link(".", nil, "main.version", "main.flaw")
	if err != nil {
		return nil, err
	}
	var releases []map[string]string
	for _, r := range [][2]string{{good, ""}, {crashes, "crashes"}, {fails, "fails"}, {neverReady, "never ready"}} {
		releases = append(releases, map[string]string{"main.version": r[0], "main.flaw": r[1]})
	}
	tool, err = program.Releases(made, "app", releases...)
	return program, err
})

const patience = 90 * time.Second

// A site is version 1.0.0 of one recipe, which nobody starts again when it ends.
type site struct {
	*testing.T
	dir, addr string
	env       []string
	log       *showtest.Output
	server    *exec.Cmd
}

func start(t *testing.T, recipe string, env ...string) *site {
	if testing.Short() {
		t.Skip("links a program, and upgrades it")
	}
	t.Parallel()
	free := proctest.Listen(t)
	freeport.Release(free)
	s := &site{T: t, dir: t.TempDir(), addr: free.Addr().String(), log: showtest.NewOutput(t)}
	s.env = append(env, "RECIPE="+recipe, "ADDR="+s.addr, proctest.Variable+"="+os.Getenv(proctest.Variable))
	program, err := build()
	s.must(err)
	s.must(program.Write(s.path("app"), map[string]string{"main.version": "1.0.0"}))
	s.must(os.Symlink(filepath.Join(made, "release.pub"), s.path("release.pub")))

	s.server = exec.Command(s.path("app"), "serve")
	s.server.Dir, s.server.Env, s.server.Stdout, s.server.Stderr = s.dir, s.env, s.log, s.log
	s.server.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	s.must(s.server.Start())
	t.Cleanup(func() {
		if s.server.ProcessState == nil {
			syscall.Kill(-s.server.Process.Pid, syscall.SIGKILL)
			s.server.Wait() // until the watcher has closed the log too
		}
		if t.Failed() {
			t.Logf("the log of the server:\n%s", s.log.Text())
		}
	})
	s.log.Await("serving")
	return s
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

// upgradeUntil begins an upgrade to a release, and returns when the server has logged line. It pauses
// there until finish is called, which wants the upgrade to end with code and returns its output.
func (s *site) upgradeUntil(release, line string) (finish func(code int) string) {
	s.must(os.WriteFile(s.path(line), nil, 0o600))
	wait := s.upgrade(release)
	s.log.Await(line)
	return func(code int) string {
		s.Helper()
		s.must(os.Remove(s.path(line)))
		return wait(code)
	}
}

// begin starts the program with args. wait wants it to end with code, and returns what it has written.
func (s *site) begin(args ...string) (wait func(code int) string) {
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	var out strings.Builder
	cmd := exec.CommandContext(ctx, tool, args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = s.dir, s.env, &out, &out
	s.must(cmd.Start())
	return func(code int) string {
		s.Helper()
		defer cancel()
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != code {
			s.Fatalf("%v: %v, want exit code %d\n%s", args, err, code, &out)
		}
		return out.String()
	}
}

// upgrade begins an upgrade to a release.
func (s *site) upgrade(version string) (wait func(code int) string) {
	return s.begin("upgrade", filepath.Join(made, version+".zip"))
}

// terminate sends SIGTERM to the server alone, and wants it and its watcher to end well.
func (s *site) terminate() {
	s.Helper()
	s.must(s.server.Process.Signal(syscall.SIGTERM))
	s.server.WaitDelay = patience
	s.must(s.server.Wait())
}
