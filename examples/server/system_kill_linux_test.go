package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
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

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/wait"
)

// A tracer is an strace process attached to a server.
type tracer struct {
	t     testing.TB
	cmd   *exec.Cmd
	log   string // the calls that it saw
	ended chan struct{}
}

// tamper injects a fault into the server's system calls with strace's inject option. If paths are given, it affects
// only calls on those. With a signal, the call itself is not made.
func (h *deployment) tamper(inject string, paths ...string) *tracer {
	h.t.Helper()
	calls, _, _ := strings.Cut(inject, ":")
	x := &tracer{t: h.t, log: filepath.Join(h.t.TempDir(), "calls"), ended: make(chan struct{})}
	args := []string{"-f", "-p", strconv.Itoa(h.pid), "-o", x.log, "-e", "trace=" + calls, "-e", "inject=" + inject}
	for _, p := range paths {
		args = append(args, "-P", p)
	}
	x.cmd = exec.Command("strace", args...)
	output, err := x.cmd.StderrPipe()
	if err != nil {
		h.t.Fatal(err)
	}
	if err := x.cmd.Start(); err != nil {
		h.t.Fatal(err)
	}
	attached := make(chan string, 1)
	go func() {
		defer close(x.ended)
		var all []string
		for s := bufio.NewScanner(output); s.Scan(); {
			if all = append(all, s.Text()); strings.Contains(s.Text(), "attached") {
				select {
				case attached <- "":
				default:
				}
			}
		}
		x.cmd.Wait()
		select {
		case attached <- strings.Join(all, "\n"):
		default:
		}
	}()
	h.t.Cleanup(x.stop)
	select {
	case why := <-attached:
		hosttest.Needs(h.t, why == "", "strace that can attach: "+why)
	case <-time.After(patience):
		h.t.Fatal("strace does not attach")
	}
	return x
}

// stop detaches strace from the server.
func (x *tracer) stop() {
	x.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-x.ended:
	case <-time.After(patience):
		x.t.Error("strace does not end")
		x.cmd.Process.Kill()
		<-x.ended
	}
}

// calls returns the traced system calls.
func (x *tracer) calls() string {
	b, _ := os.ReadFile(x.log)
	return string(b)
}

// hold keeps a request with an unfinished body in flight until release is called, so that a drain has to wait. The
// server's ReadTimeout may expire before the drain begins, so further requests start at intervals.
func (h *deployment) hold() (release func()) {
	const readTimeout = 8 * time.Second // as in serve
	h.t.Helper()
	put, err := http.NewRequestWithContext(h.t.Context(), http.MethodPut, h.url+"/api/v3/kv/held", nil)
	if err != nil {
		h.t.Fatal(err)
	}
	put.SetBasicAuth(h.login())
	held, end := context.WithCancel(h.t.Context())
	var requests sync.WaitGroup
	begin := func() {
		r, w := io.Pipe()
		req, began := put.Clone(put.Context()), time.Now()
		req.Body = r
		requests.Go(func() {
			defer r.Close()
			g, err := send(h.http, req)
			expired := g.status == http.StatusBadRequest && time.Since(began) >= readTimeout
			if err == nil && g.status != http.StatusOK && !expired {
				h.t.Errorf("the held request: %d %s", g.status, g.body)
			}
		})
		io.WriteString(w, "half")
		context.AfterFunc(held, func() { w.Close() })
	}
	begin()
	requests.Go(func() {
		for wait.For(held, readTimeout/4) == nil {
			begin()
		}
	})
	return func() { end(); requests.Wait() }
}

// TestKilled kills the server at each step of an upgrade and restarts it. The installed binary is always complete, and
// the upgrade resumes.
func TestKilled(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	needsRoot(t, "strace")
	release := packed(t, "1.1.0", 2, builds.Key(t), nil)
	sum := archive.DigestOf(release).Hex()
	type moment struct {
		name   string
		staged bool   // the release is staged at the time of the kill
		there  string // installed version after the kill
		kill   func(h *deployment)
	}
	matrix := tiertest.NewMatrix(t,
		"during the upload",
		"between the companion and the server",
		"between the rename and the exec",
	)
	for _, c := range []moment{
		{"during the upload", false, "1.0.0", func(h *deployment) {
			r, w := io.Pipe()
			defer r.Close()
			go h.try(h.t.Context(), http.MethodPost, "system/upgrade/stage", r)
			if _, err := w.Write(release[:len(release)-1000]); err != nil {
				h.t.Error(err)
			}
			h.kill()
		}},
		{"at the rename of the archive", false, "1.0.0", func(h *deployment) {
			h.tamper("?rename,renameat,?renameat2:signal=KILL", filepath.Join(h.data, "archives", "sha256", sum[:2], sum))
			go h.try(h.t.Context(), http.MethodPost, "system/upgrade/stage", bytes.NewReader(release))
			h.gone()
		}},
		{"staged", true, "1.0.0", func(h *deployment) {
			h.upload("system/upgrade/stage", release).ok(h.t, http.StatusCreated)
			h.kill()
		}},
		{"about to probe", true, "1.0.0", func(h *deployment) {
			h.upload("system/upgrade/stage", release).ok(h.t, http.StatusCreated)
			h.tamper("?link,linkat:signal=KILL", h.beside(".kvd.probe"))
			go h.try(h.t.Context(), http.MethodPost, "system/upgrade/run", nil)
			h.gone()
		}},
		{"at the rename of the journal", true, "1.0.0", func(h *deployment) {
			h.upload("system/upgrade/stage", release).ok(h.t, http.StatusCreated)
			h.tamper("?rename,renameat,?renameat2:signal=KILL", h.beside(".kvd.upgrade.json"))
			go h.try(h.t.Context(), http.MethodPost, "system/upgrade/run", nil)
			h.gone()
		}},
		{"claimed", true, "1.0.0", func(h *deployment) {
			h.upload("system/upgrade/stage", release).ok(h.t, http.StatusCreated)
			h.tamper("?link,linkat:signal=KILL", h.binary)
			go h.try(h.t.Context(), http.MethodPost, "system/upgrade/run", nil)
			h.gone()
		}},
		{"half prepared", true, "1.0.0", func(h *deployment) {
			h.upload("system/upgrade/stage", release).ok(h.t, http.StatusCreated)
			h.tamper("fsync:signal=KILL", h.beside(".kvd.upgrade"))
			go h.try(h.t.Context(), http.MethodPost, "system/upgrade/run", nil)
			h.gone()
		}},
		{"while clients leave", true, "1.0.0", func(h *deployment) {
			h.upload("system/upgrade/stage", release).ok(h.t, http.StatusCreated)
			done := h.hold()
			h.run()
			h.reach("member.restarting")
			h.kill()
			done()
		}},
		{"right before clients leave", true, "1.0.0", func(h *deployment) {
			h.upload("system/upgrade/stage", release).ok(h.t, http.StatusCreated)
			h.tamper("?rename,renameat,?renameat2:signal=KILL", h.beside("..kvd.upgrade.json.tmp-0"))
			go h.try(h.t.Context(), http.MethodPost, "system/upgrade/run", nil)
			h.gone()
		}},
		{"while its data are copied", true, "1.0.0", func(h *deployment) {
			h.put("color", "blue")
			h.upload("system/upgrade/stage", release).ok(h.t, http.StatusCreated)
			h.tamper("fsync:signal=KILL", filepath.Join(h.data, "kv.log.copy.1.0.0.left"))
			go h.try(h.t.Context(), http.MethodPost, "system/upgrade/run", nil)
			h.gone()
		}},
		{"between the companion and the server", true, "1.0.0", func(h *deployment) {
			h.upload("system/upgrade/stage", release).ok(h.t, http.StatusCreated)
			h.tamper("?rename,renameat,?renameat2:signal=KILL", h.binary)
			go h.try(h.t.Context(), http.MethodPost, "system/upgrade/run", nil)
			h.gone()
		}},
		{"at the end of the replacement", true, "1.1.0", func(h *deployment) {
			h.upload("system/upgrade/stage", release).ok(h.t, http.StatusCreated)
			h.tamper("?unlink,unlinkat:signal=KILL", h.beside(".kvd.upgrade.list"))
			go h.try(h.t.Context(), http.MethodPost, "system/upgrade/run", nil)
			h.gone()
		}},
		{"between the rename and the exec", true, "1.1.0", func(h *deployment) {
			h.upload("system/upgrade/stage", release).ok(h.t, http.StatusCreated)
			h.tamper("execve:signal=KILL", h.binary)
			go h.try(h.t.Context(), http.MethodPost, "system/upgrade/run", nil)
			h.gone()
		}},
		{"right after the exec", true, "1.1.0", func(h *deployment) {
			h.upload("system/upgrade/stage", release).ok(h.t, http.StatusCreated)
			h.tamper("openat:signal=KILL", h.beside(".kvd.upgrade.json")) // only read at startup
			go h.try(h.t.Context(), http.MethodPost, "system/upgrade/run", nil)
			h.gone()
		}},
		{"rejoining", true, "1.1.0", func(h *deployment) {
			h.upload("system/upgrade/stage", release).ok(h.t, http.StatusCreated)
			h.run()
			h.reach("member.rejoining")
			h.kill()
		}},
	} {
		matrix.Run(c.name, func(t *testing.T) {
			t.Parallel()
			h := install(t, t.TempDir(), 0, 0)
			h.args = []string{"--min-healthy", "1s", "--supervised"} // by this test
			h.serve()
			c.kill(h)
			select {
			case <-h.ended:
			case <-time.After(patience):
				t.Fatal("it was not killed")
			}
			if got := h.installedVersion(); got != c.there {
				t.Errorf("%s lies at the path, want %s", got, c.there)
			}
			h.serve()
			// The run goes on at once, and may have restarted the server by now.
			if first := h.await(0, "serving: "); !strings.Contains(first, " version="+c.there+" ") {
				t.Errorf("want %s to serve, got %s", c.there, first)
			}
			switch s := h.status(); {
			case !c.staged:
				if s.Status != "none" {
					t.Errorf("the record says %s", s.Status)
				}
				h.tidy()
				h.upload("system/upgrade/stage", release).ok(t, http.StatusCreated)
				h.run()
			case s.Status == "staged":
				h.run()
			}
			s := h.finished()
			if n := len(s.Transcript.Lines); n != s.Transcript.Total {
				t.Errorf("%d lines of %d", n, s.Transcript.Total)
			}
			h.tidy()
			for _, name := range namesIn(t, h.data) {
				if strings.HasPrefix(name, "kv.log.") && name != "kv.log.copy.1.0.0" {
					t.Errorf("left beside the data: %s", name)
				}
			}
		})
	}
}

// The new binary passes its probe, but then cannot be executed. The old one is restored and restarts, and no connection
// is refused meanwhile.
func TestExecFails(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	needsRoot(t)
	h := install(t, t.TempDir(), 0, 0)
	// Use a script as the binary, and remove its interpreter just before the exec.
	interpreter := filepath.Join(h.dir, "interpreter")
	copyFile(t, filepath.Join(built(t, "1.1.0"), "kvd"), interpreter)
	script := filepath.Join(h.dir, "script")
	if err := os.WriteFile(script, fmt.Appendf(nil, "#!%s\n", interpreter), 0o755); err != nil {
		t.Fatal(err)
	}
	h.serve()
	before, log := h.states(), h.logged()
	h.upload("system/upgrade/stage", packed(t, "1.1.0", 2, h.key, func(c *archive.PackConfig) {
		c.Files[0].Path = script
	})).ok(t, http.StatusCreated)
	done := h.hold()
	h.run()
	h.reach("member.prepared")
	if err := os.Remove(interpreter); err != nil {
		t.Fatal(err)
	}
	calls := h.call()
	done()
	h.await(log, "serving: ") // again
	s := h.outcome()
	if n := calls(); n == 0 {
		t.Error("nobody called meanwhile")
	}
	if s.Status != "failed" || s.Run.Reason == nil || *s.Run.Reason != "RestartFailed" || !strings.Contains(describeRun(s), "no such file") {
		t.Errorf("the run ended as %s: %s", s.Status, describeRun(s))
	}
	if got := h.info(); got.Version != "1.0.0" || got.PID != h.pid {
		t.Errorf("%+v serves, pid was %d", got, h.pid)
	}
	h.holds("1.0.0")
	for name, was := range before {
		if now := stateOf(t, h.beside(name)); now.Inode != was.Inode || now.Mode != was.Mode {
			t.Errorf("%s is %+v, was %+v", name, now, was)
		}
	}
	h.tidy()
}

// call sends requests continuously, each on a new connection. The returned function stops them, checks that all
// succeeded, and returns their number.
func (h *deployment) call() func() int {
	stop, stopped := make(chan struct{}), make(chan int)
	go func() {
		n := 0
		defer func() { stopped <- n }()
		for {
			select {
			case <-stop:
				return
			default:
			}
			g, err := h.try(h.t.Context(), http.MethodGet, "info", nil)
			if err != nil || g.status != http.StatusOK {
				h.t.Errorf("after %d calls: %v %d %s", n, err, g.status, g.body)
				return
			}
			n++
		}
	}()
	return func() int { close(stop); return <-stopped }
}
