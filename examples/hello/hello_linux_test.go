package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/linktest"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func TestMain(m *testing.M) {
	proctest.Guard()
	os.Exit(m.Run())
}

// A box is a directory in which hello is installed.
type box struct {
	dir, addr string
	binary    *linktest.Binary
}

func (b *box) run(t *testing.T, want int, args ...string) string {
	t.Helper()
	cmd := exec.Command("./hello", append([]string{"upgrade"}, args...)...)
	cmd.Dir = b.dir
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) || cmd.ProcessState.ExitCode() != want {
		t.Fatalf("hello upgrade %v: %v, want exit code %d\n%s", args, err, want, out)
	}
	return string(out)
}

// release packs and signs a version that listens on addr.
func (b *box) release(t *testing.T, version string, counter int, addr string) string {
	t.Helper()
	dir, file := "build-"+version, version+".zip"
	b.write(t, filepath.Join(dir, "bin/linux", runtime.GOARCH, "hello"), version, addr)
	b.run(t, 0, "pack", "--version", version, "--counter", fmt.Sprint(counter), "--stored", "--out", file, dir)
	b.run(t, 0, "sign", "--key", "release.key", file)
	return file
}

func (b *box) write(t *testing.T, path, version, addr string) {
	t.Helper()
	if err := b.binary.Write(filepath.Join(b.dir, path), map[string]string{"main.version": version, "main.addr": addr}); err != nil {
		t.Fatal(err)
	}
}

func (b *box) get(ctx context.Context) (string, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+b.addr, nil)
	if err != nil {
		return "", err
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	return strings.TrimSpace(string(text)), err
}

// The smallest server upgrades itself without losing a request, and rolls back a release that cannot start.
func TestHello(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	binary, err := linktest.Link(".", nil, "main.version", "main.addr")
	if err != nil {
		t.Fatal(err)
	}
	free := proctest.Listen(t)
	b := &box{dir: t.TempDir(), addr: free.Addr().String(), binary: binary}
	b.write(t, "hello", "1.0.0", b.addr)
	b.run(t, 0, "keygen", "--no-password", "--out", "release")
	good, bad := b.release(t, "1.1.0", 2, b.addr), b.release(t, "1.2.0", 3, "nowhere")

	freeport.Release(free)
	server := exec.Command("./hello")
	log := &strings.Builder{}
	server.Dir, server.Stdout, server.Stderr = b.dir, log, log
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Wait() }()
	for {
		if _, err := b.get(t.Context()); err == nil {
			break
		}
		select {
		case err := <-ended:
			t.Fatalf("the server ended: %v\n%s", err, log)
		case <-time.After(10 * time.Millisecond):
		}
	}

	var asked atomic.Int64
	lost := make(chan error, 1)
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		defer close(lost)
		for ctx.Err() == nil {
			if _, err := b.get(ctx); err != nil && ctx.Err() == nil {
				lost <- err
				return
			}
			asked.Add(1)
			time.Sleep(time.Millisecond)
		}
	}()
	if text := b.run(t, 0, good, "--yes"); !strings.Contains(text, "finished: hello 1.1.0") {
		t.Errorf("the upgrade:\n%s", text)
	}
	stop()
	if err := <-lost; err != nil {
		t.Errorf("after %d requests: %v", asked.Load(), err)
	}
	if text, err := b.get(t.Context()); err != nil || text != "hello from 1.1.0" {
		t.Errorf("serves %q, %v", text, err)
	}

	if text := b.run(t, 4, bad, "--yes"); !strings.Contains(text, "1.2.0") {
		t.Errorf("a version that does not start:\n%s", text)
	}
	if text, err := b.get(t.Context()); err != nil || text != "hello from 1.1.0" {
		t.Errorf("after one that does not start: serves %q, %v", text, err)
	}
	for _, p := range proctest.Marked(proctest.Variable + "=" + os.Getenv(proctest.Variable)) {
		if exe, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", p.Pid)); strings.HasPrefix(exe, b.dir) {
			p.Signal(syscall.SIGTERM) // the watchdog may have become the server
		}
	}
	<-ended
}
