package daemon

import (
	"bytes"
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/restart"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// migrate makes all binaries before 2.0.0 outdated, as a newer member of the fleet would.
func migrate(t *testing.T, backend *fleettest.Memory) {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "hello")
	if err := os.WriteFile(binary, []byte("newer"), 0o755); err != nil {
		t.Fatal(err)
	}
	newer, err := enginetest.BootAt(binary, upgrade.Identity{Product: "hello", Version: "2.0.0"}, guard.Process{})
	if err != nil {
		t.Fatal(err)
	}

	fleet := backend.Handle()
	newer.InFleet(func() upgrade.Fleet { return fleet })
	if err := newer.NoWayBack(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// An old image that omits CatchUp, or sets Fleet after it, accepts no client while it is outdated.
func TestOutdatedStartWithoutCatchUp(t *testing.T) {
	tiertest.Slow(t)

	// Clients wait only in the first minute of a process, which earlier tests may have used up.
	const ownProcess = "LEADERLAST_TEST_OWN_PROCESS"
	if os.Getenv(ownProcess) == "" {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), ownProcess+"=1")
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v:\n%s", err, output)
		}
		return
	}

	for name, test := range map[string]struct {
		outdated, catchUpFirst bool
		wantClient             bool
	}{
		"up to date":          {wantClient: true},
		"outdated":            {outdated: true},
		"Fleet after CatchUp": {outdated: true, catchUpFirst: true},
	} {
		t.Run(name, func(t *testing.T) {
			backend := fleettest.NewMemory(fleettest.MemoryConfig{})
			s := booted(t)
			if test.catchUpFirst {
				if err := s.CatchUp(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			s.Fleet = backend.Handle()
			if test.outdated {
				migrate(t, backend)
			}

			patience := 500 * time.Millisecond
			if test.wantClient {
				patience = time.Minute
			}
			if got := acceptsClient(t, s, patience); got != test.wantClient {
				t.Errorf("a client was accepted: %v, want %v", got, test.wantClient)
			}
		})
	}
}

// acceptsClient runs s, and reports whether it accepts a waiting client in time.
func acceptsClient(t *testing.T, s *Server, patience time.Duration) bool {
	t.Helper()
	var err error
	s.Sockets, err = restart.New(restart.Config{AcceptWhenReady: true}) // as in Boot
	if err != nil {
		t.Fatal(err)
	}
	l, err := s.Sockets.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	accepted := make(chan struct{}, 1)
	go func() {
		if conn, err := l.Accept(); err == nil {
			conn.Close()
			accepted <- struct{}{}
			cancel()
		}
	}()
	if err := s.Run(ctx); err != nil {
		t.Fatal(err)
	}
	return len(accepted) > 0
}

// The operator needs the commands most while a member is outdated.
func TestOutdatedMemberTakesCommands(t *testing.T) {
	backend := fleettest.NewMemory(fleettest.MemoryConfig{})
	s := booted(t)
	s.Fleet = backend.Handle()
	migrate(t, backend)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var output bytes.Buffer
	s.Serving = func() error {
		go func() {
			defer cancel()
			history := s.Command()
			history.SetOut(&output)
			history.SetErr(&output)
			history.SetArgs([]string{"history", "--timeout", "20s"})
			if code := upgradecmd.Execute(ctx, history); code != 0 {
				t.Errorf("the command has exited with %d: %s", code, &output)
			}
		}()
		return nil
	}
	if err := s.Run(ctx); err != nil {
		t.Fatal(err)
	}
}
