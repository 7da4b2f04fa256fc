package installtest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func TestMain(m *testing.M) {
	proctest.Guard()
	os.Exit(m.Run())
}

// The source of a user's standalone server, and of a cluster member.
const (
	standalone = `package main

import (
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade"
)

func main() { fmt.Println(upgrade.Identity{Product: "mine"}.Product) }
`
	clustered = `package main

import (
	"fmt"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/upgrade"
)

func main() {
	_ = raftcluster.Config{}
	fmt.Println(upgrade.Identity{Product: "mine"}.Product, raftnode.MemberURI("m1"))
}
`
)

func TestInstall(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	h := newHome(t)
	t.Run("one server", func(t *testing.T) {
		h := h.in(t)
		h.write("alone/main.go", standalone)
		h.run("alone", "go", "mod", "init", "example.com/alone")
		h.build("alone", "mine")
		if mod := h.read("alone/go.mod"); strings.Contains(mod, "raft") {
			t.Errorf("there is raft in its go.mod:\n%s", mod)
		}
		if parts := h.run("alone", "go", "version", "-m", "mine"); strings.Contains(parts, "raft") {
			t.Errorf("raft is linked:\n%s", parts)
		}
	})
	t.Run("cluster", func(t *testing.T) {
		h := h.in(t)
		h.write("clustered/main.go", clustered)
		h.run("clustered", "go", "mod", "init", "example.com/clustered")
		h.build("clustered", "mine leaderlast:member:m1")
	})
	t.Run("examples", func(t *testing.T) {
		h := h.in(t)
		h.write("elsewhere/nothing", "")
		h.run("elsewhere", "go", "install", module+"/examples/server@latest", module+"/examples/raftserver@latest")
		h.demos()
		h.upgrades()
	})
}

// build adds the project to the module in dir with go get, and builds and runs the module.
func (h *home) build(dir, want string) {
	h.t.Helper()
	h.run(dir, "go", "get", module)
	h.run(dir, "go", "mod", "tidy")
	h.run(dir, "go", "build", "-trimpath", "-o", "mine", ".") // reuses the build cache
	if got := h.run(dir, "./mine"); got != want {
		h.t.Errorf("it prints %q, want %q", got, want)
	}
}

// demos runs the demos of the installed examples, outside their source.
func (h *home) demos() {
	h.t.Helper()
	for _, name := range []string{"server", "raftserver"} {
		binary := filepath.Join(h.dir, "bin", name)
		var sum struct {
			OK       bool
			Status   string
			Problems []string
		}
		out := h.run("elsewhere", binary, "demo", "--json")
		if err := json.Unmarshal([]byte(out), &sum); err != nil || !sum.OK || sum.Status != "finished" {
			h.t.Errorf("the demo of %s says %v: %s", name, err, out)
		}
	}
	if files, err := os.ReadDir(filepath.Join(h.dir, "elsewhere")); err != nil || len(files) != 1 {
		h.t.Errorf("the demos leave %v, %v", files, err)
	}
	h.run("alone", "go", "mod", "verify") // the source is still what was downloaded
}

// upgrades upgrades the installed server with its own commands, under its installed name.
func (h *home) upgrades() {
	t := h.t
	t.Helper()
	binary := filepath.Join(h.dir, "bin", "server")
	next := filepath.Join("elsewhere", "release", "bin", runtime.GOOS, runtime.GOARCH)
	build := h.command("elsewhere", "go", "install", "-ldflags=-X main.version=1.1.0", module+"/examples/server@latest")
	build.Env = append(build.Env, "GOBIN="+filepath.Join(h.dir, next))
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, args := range []string{
		"keygen --no-password --out release",
		"pack --product kvd --version 1.1.0 --counter 2 --out next.zip release",
		"sign --key release.key next.zip",
	} {
		h.run("elsewhere", append([]string{binary, "upgrade"}, strings.Fields(args)...)...)
	}
	l := proctest.Listen(t)
	serve := h.command("elsewhere", binary, "serve", "--upgrade-key", "release.pub", "--min-healthy", "1s",
		"--listen", l.Addr().String())
	serve.Cancel = func() error { return serve.Process.Signal(os.Interrupt) }
	serve.Stdout, serve.Stderr, serve.WaitDelay = t.Output(), t.Output(), 15*time.Second
	freeport.Release(l)
	if err := serve.Start(); err != nil {
		t.Fatal(err)
	}
	defer serve.Wait()
	defer serve.Cancel()
	for limit := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		if _, err := os.Stat(filepath.Join(h.dir, "elsewhere", "kvd-data", "url")); err == nil {
			break
		}
		if time.Now().After(limit) {
			t.Fatal("it does not serve")
		}
	}
	h.run("elsewhere", binary, "upgrade", "./next.zip")
	if got := h.run("elsewhere", binary, "version"); got != "1.1.0" {
		t.Errorf("%s is installed", got)
	}
}
