package service

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/restart"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// config returns the settings of a booted server whose binary is a temporary file.
func config(t *testing.T) *Config {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "hello")
	if err := os.WriteFile(binary, []byte("program"), 0o755); err != nil {
		t.Fatal(err)
	}
	c := &Config{Package: "test", Product: "hello", Version: "1.0.0", Dir: filepath.Join(t.TempDir(), "u")}
	c.Upgrade = upgrade.Config{AllowUnsigned: true, Watch: upgrade.WatchNever, Logger: hclog.NewNullLogger()}
	var err error
	c.Started, err = enginetest.BootAt(binary, c.identity(), guard.Process{})
	if err != nil {
		t.Fatal(err)
	}
	c.Sockets, err = restart.New(c.Restart)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// run runs s with one server, and returns once it serves. The channel receives the result of Run.
func run(t *testing.T, s *Service, c *Config, server func() error) <-chan error {
	t.Helper()
	serves, result := make(chan struct{}), make(chan error, 1)
	c.Serving = func() error { close(serves); return nil }
	app := App{Servers: []func() error{server}, Shutdown: func(context.Context) error { return nil }}
	go func() { result <- s.Run(t.Context(), c, app); close(result) }()
	t.Cleanup(func() { <-result })
	select {
	case <-serves:
	case err := <-result:
		t.Fatalf("Run returned %v", err)
	}
	return result
}

// If a server returns during a restart, with any result, Run returns only when the restart is aborted.
func TestServerReturnsInARestart(t *testing.T) {
	for returns, want := range map[error]string{
		nil:                  "a restart that did not take place",
		http.ErrServerClosed: "a restart that did not take place",
		net.ErrClosed:        "test: serve: " + net.ErrClosed.Error(),
	} {
		s, c, shut := new(Service), config(t), make(chan struct{})
		ended := run(t, s, c, func() error { <-shut; return returns })
		u := upgrade.Config{Drain: func(context.Context) (func(), error) { close(shut); return nil, nil }}
		s.restarts.track(&u)
		undo, err := u.Drain(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		root := c.rootCommand()
		root.SetOut(&out)
		root.SetErr(&out)
		root.SetArgs([]string{"upgrade", "status"})
		if code := upgradecmd.Execute(t.Context(), root); code != 0 || len(ended) > 0 {
			t.Errorf("%v, during the restart: %d %s", returns, code, &out)
		}
		undo()
		if err := <-ended; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: Run returned %v, want %q", returns, err, want)
		}
	}
}

func TestDirectoryOfAnotherUser(t *testing.T) {
	var no *upgrade.Refusal
	if err := config(t).noServer("data", fs.ErrPermission); !errors.As(err, &no) || no.Kind != upgrade.Forbidden ||
		!strings.Contains(no.Message, "only the user of the server") {
		t.Error(err)
	}
}

// The check of every restart method rereads the startup files from their original paths.
func TestReread(t *testing.T) {
	t.Chdir(t.TempDir())
	c := config(t)
	c.Keys = []string{"release.pub"}
	c.Upgrade.Restart = restart.Method{Restart: func(context.Context, string) error { return nil }}
	u := c.Upgrade
	c.addStartupChecks(&u, c.Dir, nil)
	want := fmt.Sprint(Absolute("release.pub"), ": no such file")
	t.Chdir(t.TempDir())
	if err := u.Restart.Check(t.Context(), ""); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %s", err, want)
	}
}

func TestTwoRestartMethods(t *testing.T) {
	c := config(t)
	c.HandOver, c.Upgrade.Restart = new(restart.HandOverConfig), c.Sockets.Exec()
	dir := t.TempDir() + "/upgrades"
	if _, err := new(Service).engineConfig(c, "", dir); err == nil || !strings.Contains(err.Error(), "both set") {
		t.Error(err)
	}
}

// The application's data is copied for the previous version, and a commit deletes the copy.
func TestData(t *testing.T) {
	c, service := config(t), new(Service)
	c.Data.Path = filepath.Join(t.TempDir(), "notes.db")
	if err := os.WriteFile(c.Data.Path, []byte("notes"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Started.UpgradedFrom = "0.9.0"
	if err := service.prepareData(c, c.Data); err != nil {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(c.Data.Path + ".copy.0.9.0"); err != nil || string(b) != "notes" {
		t.Errorf("the copy is %q: %v", b, err)
	}
	u, err := service.engineConfig(c, "http://127.0.0.1", t.TempDir()+"/upgrades")
	if err != nil {
		t.Fatal(err)
	}
	if err := u.Committed(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(c.Data.Path + ".copy.0.9.0"); !os.IsNotExist(err) {
		t.Errorf("the copy is still there: %v", err)
	}
}

// The trial ends when the engine confirms the binary, and the restart method still learns of that.
func TestOnTrial(t *testing.T) {
	s, c, confirmed := new(Service), config(t), make(chan struct{})
	c.Started.UpgradedFrom = "0.9.0"
	c.Upgrade.Restart = c.Sockets.Exec()
	c.Upgrade.Restart.Confirm = sync.OnceFunc(func() { close(confirmed) })
	if !s.OnTrial(c) {
		t.Error("it is not on trial at first")
	}
	run(t, s, c, func() error { <-t.Context().Done(); return nil })
	if <-confirmed; s.OnTrial(c) {
		t.Error("it is still on trial")
	}
}
