package main

import (
	"context"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/upgrade"
	upgradeapi "github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// A deployment is a kvd that is installed as an administrator would, and that tests can kill and restart.
type deployment struct {
	*kvd
	uid  int // user ID of the server
	gid  int
	addr string   // it listens there, unless args say otherwise
	with []string // prefix of the server's command line
	args []string // for serve, besides the usual ones
	env  []string // the whole environment; that of the test if nil

	files []*os.File // passed on, from descriptor 3
}

// install installs version 1.0.0 in dir/installed and creates a data directory, both owned by uid and gid.
func install(t testing.TB, dir string, uid, gid int) *deployment {
	t.Helper()
	h := &deployment{uid: uid, gid: gid, addr: servertest.FreeAddr(t), kvd: &kvd{
		t: t, dir: dir, binary: filepath.Join(dir, "installed", "kvd"), data: filepath.Join(dir, "data"),
		key: builds.Key(t), http: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}},
		more: make(chan struct{}),
	}}
	for _, name := range []string{"kvd", "kvctl"} {
		copyFile(t, filepath.Join(built(t, "1.0.0"), name), filepath.Join(dir, "installed", name))
	}
	if err := os.WriteFile(h.pub(), []byte(h.key.Public().Text()), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(h.data, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{h.data, h.binary, h.beside("kvctl"), filepath.Dir(h.binary)} {
		if err := os.Lchown(path, uid, gid); err != nil {
			t.Fatal(err)
		}
	}
	return h
}

func (h *deployment) pub() string { return filepath.Join(h.dir, "release.pub") }

func (h *deployment) beside(name string) string { return filepath.Join(filepath.Dir(h.binary), name) }

// serve starts the installed binary, as a supervisor would, and waits until it serves.
func (h *deployment) serve() {
	h.t.Helper()
	h.cmd = h.command()
	h.ended = make(chan struct{})
	h.mu.Lock()
	h.lines = nil
	h.mu.Unlock()
	h.start()
}

// command returns a command that starts the installed binary.
func (h *deployment) command() *exec.Cmd {
	line := slices.Concat(h.with, []string{h.binary, "serve", "--data", h.data, "--upgrade-key", h.pub(),
		"--min-healthy", "100ms", "--log-level", "debug", "--listen", h.addr}, h.args)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Dir, cmd.Env, cmd.ExtraFiles = h.dir, h.env, h.files
	if h.uid != os.Getuid() && h.with == nil { // only root may set credentials, even unchanged ones
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(h.uid), Gid: uint32(h.gid)}}
	}
	return cmd
}

// kill kills the server with SIGKILL.
func (h *deployment) kill() {
	h.t.Helper()
	h.cmd.Process.Kill()
	h.gone()
}

// gone waits until the process has exited.
func (h *deployment) gone() {
	h.t.Helper()
	select {
	case <-h.ended:
	case <-time.After(patience):
		h.t.Fatal("kvd has not ended")
	}
}

// stage uploads version 1.1.0.
func (h *deployment) stage() {
	h.t.Helper()
	h.upload("system/upgrade/stage", packed(h.t, "1.1.0", 2, h.key, nil)).ok(h.t, http.StatusCreated)
}

func (h *deployment) run() {
	h.t.Helper()
	h.do(http.MethodPost, "system/upgrade/run", nil).ok(h.t, http.StatusAccepted)
}

// outcome returns the status once the run is over. It uses short polls, because a long poll would delay the drain.
func (h *deployment) outcome() upgrade.Status {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(h.t.Context(), patience)
	defer cancel()
	var last *upgrade.Status
	for e, err := range h.client().Watch(ctx, httpapi.WatchOptions{Wait: 50 * time.Millisecond}) {
		if err != nil {
			h.t.Fatal(err)
		}
		last = e.Status
	}
	return *last
}

// reach returns once the transcript has a line of this type.
func (h *deployment) reach(kind string) {
	h.t.Helper()
	h.await(0, kind+": ")
}

// finished waits for the end of the run, and checks that 1.1.0 is serving and completely installed.
func (h *deployment) finished() upgrade.Status {
	h.t.Helper()
	s := h.outcome()
	if s.Status != "finished" {
		h.t.Fatalf("the run ended as %s: %s", s.Status, describeRun(s))
	}
	if got := h.info(); got.Version != "1.1.0" {
		h.t.Fatalf("%s serves", got.Version)
	}
	h.holds("1.1.0")
	return s
}

// describeRun formats the final state and the transcript of a run.
func describeRun(s upgrade.Status) string {
	var b strings.Builder
	if s.FinalState != nil {
		fmt.Fprintln(&b, *s.FinalState)
	}
	for _, l := range s.Transcript.Lines {
		fmt.Fprintln(&b, l.Text)
	}
	return b.String()
}

// holds checks that both binaries of version are completely installed.
func (h *deployment) holds(version string) {
	h.t.Helper()
	for _, name := range []string{"kvd", "kvctl"} {
		if digestOf(h.t, h.beside(name)) != digestOf(h.t, filepath.Join(built(h.t, version), name)) {
			h.t.Errorf("%s is not that of %s", name, version)
		}
	}
}

// installedVersion runs the installed binary, which must be complete, and returns the version that it prints.
func (h *deployment) installedVersion() string {
	h.t.Helper()
	out, err := exec.Command(h.binary, "version").Output()
	if err != nil {
		h.t.Fatalf("what lies at the path does not run: %v", err)
	}
	version := strings.TrimSpace(string(out))
	if digestOf(h.t, h.binary) != digestOf(h.t, filepath.Join(built(h.t, version), "kvd")) {
		h.t.Fatalf("what lies at the path is not kvd %s, though it says so", version)
	}
	return version
}

// tidy unstages the release, and fails the test if the upgrade has left anything but the rollback target.
func (h *deployment) tidy() {
	h.t.Helper()
	h.do(http.MethodDelete, "system/upgrade/stage", nil)
	var left []string
	for limit := time.Now().Add(patience); ; time.Sleep(5 * time.Millisecond) {
		left = filesIn(h.t, filepath.Join(h.data, "archives"))
		for _, name := range namesIn(h.t, filepath.Dir(h.binary)) {
			if !slices.Contains([]string{"kvd", "kvctl", ".kvd.previous", ".kvctl.previous"}, name) {
				left = append(left, name)
			}
		}
		if len(left) == 0 {
			return
		}
		if time.Now().After(limit) {
			h.t.Errorf("left behind: %v", left)
			return
		}
	}
}

// A fileState holds the properties of a file that must not change.
type fileState struct {
	Inode        uint64
	Size         int64
	Mode         fs.FileMode
	UID, GID     uint32
	Written      time.Time
	Changed      syscall.Timespec
	Capabilities string
}

func stateOf(t testing.TB, path string) fileState {
	t.Helper()
	info, err := os.Lstat(path)
	if err != nil {
		t.Fatal(err)
	}
	caps, err := capabilities.Text(path)
	if err != nil {
		t.Fatal(err)
	}
	st := info.Sys().(*syscall.Stat_t)
	return fileState{st.Ino, info.Size(), info.Mode(), st.Uid, st.Gid, info.ModTime(), st.Ctim, caps}
}

// states returns the state of every file next to the binary.
func (h *deployment) states() map[string]fileState {
	h.t.Helper()
	m := map[string]fileState{}
	for _, name := range slices.DeleteFunc(namesIn(h.t, filepath.Dir(h.binary)), isNextJournal) {
		m[name] = stateOf(h.t, h.beside(name))
	}
	return m
}

// openDir returns a directory that every user can access.
func openDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "kvd-host-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// needsRoot skips the test unless it runs as root and the tools are installed.
func needsRoot(t testing.TB, tools ...string) {
	t.Helper()
	hosttest.Needs(t, os.Geteuid() == 0, "root")
	for _, tool := range tools {
		hosttest.Tool(t, tool)
	}
}

// sh runs a command and returns its output.
func sh(t testing.TB, words ...string) string {
	t.Helper()
	out, err := exec.Command(words[0], words[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", words, err, out)
	}
	return strings.TrimSpace(string(out))
}

// lowPort returns h.addr with a privileged port.
func (h *deployment) lowPort() string {
	h.t.Helper()
	host, _, err := net.SplitHostPort(h.addr)
	if err != nil {
		h.t.Fatal(err)
	}
	return net.JoinHostPort(host, "1023")
}

// failedCheck returns the check of this id, which must have failed.
func failedCheck(t testing.TB, checks []upgradeapi.Check, id string) upgradeapi.Check {
	t.Helper()
	for _, c := range checks {
		if c.ID == id {
			if c.Result != upgradeapi.Fail || c.Fix == (upgradeapi.Fix{}) {
				t.Errorf("%s: %+v", id, c)
			}
			return c
		}
	}
	t.Fatalf("no check %s", id)
	return upgradeapi.Check{}
}

// check asks the server for the prerequisites.
func (h *deployment) check() upgradeapi.CheckReport {
	h.t.Helper()
	r, err := h.client().Check(h.t.Context(), upgradeapi.CheckOptions{})
	if err != nil {
		h.t.Fatal(err)
	}
	return r
}
