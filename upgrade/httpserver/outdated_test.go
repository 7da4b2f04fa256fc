package httpserver

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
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

func TestRefuseOutdatedKeepsTheLibrarysRoutes(t *testing.T) {
	for name, handler := range map[string]func(*Server) http.Handler{
		"plain handler": func(*Server) http.Handler { return appHandler },
		"API on a Mux behind middleware": func(s *Server) http.Handler {
			s.Mux = http.NewServeMux()
			s.Mux.Handle("/", appHandler)
			return http.MaxBytesHandler(s.Mux, 1<<20)
		},
		"own route below the API's prefix": func(s *Server) http.Handler {
			s.Mux = http.NewServeMux()
			outer := http.NewServeMux()
			outer.Handle("/orders", appHandler)
			outer.Handle("/api/v3/orders", appHandler)
			outer.Handle("/", s.Mux)
			return outer
		},
	} {
		t.Run(name, func(t *testing.T) {
			backend := fleettest.NewMemory(fleettest.MemoryConfig{})
			s := config(t)
			s.Fleet = backend.Handle()
			s.Health = "/healthz"
			s.HealthDelay = -1
			s.Admin = func(*http.Request) error { return nil }
			host, _ := begin(t, s, &http.Server{Handler: s.RefuseOutdated(handler(s))})
			awaitAnswer(t, host, "/orders", "200 host: /orders")

			migrate(t, backend)
			awaitAnswer(t, host, "/orders", "503 outdated")
			awaitAnswer(t, host, "/api/v3/orders", "503 outdated")
			awaitAnswer(t, host, "/healthz", "503 outdated")
			code, body := get(t, "http://"+host+statusPath)
			if code != http.StatusOK || !strings.Contains(body, "2.0.0") {
				t.Errorf("the status: %d %s", code, body)
			}
		})
	}
}

func TestOutdatedMemberRefusesByDefault(t *testing.T) {
	backend := fleettest.NewMemory(fleettest.MemoryConfig{})
	s := config(t)
	s.Fleet = backend.Handle()
	s.Health = "/balancer"
	s.HealthDelay = -1
	s.Admin = func(*http.Request) error { return nil }
	host, _ := begin(t, s, &http.Server{Handler: appHandler})
	awaitAnswer(t, host, "/orders", "200 host: /orders")

	second := &http.Server{Handler: appHandler}
	listener, err := s.Sockets.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Sockets.Attach(second); err != nil {
		t.Fatal(err)
	}
	go second.Serve(listener)
	defer second.Close()

	migrate(t, backend)
	awaitAnswer(t, host, "/orders", "503 outdated")
	awaitAnswer(t, listener.Addr().String(), "/orders", "503 outdated")
	awaitAnswer(t, host, "/balancer", "503 outdated")
	awaitAnswer(t, host, "/livez", "200 host: /livez")
	awaitAnswer(t, host, "/metrics", "200 host: /metrics")
	if code, body := get(t, "http://"+host+statusPath); code != http.StatusOK {
		t.Errorf("the status: %d %s", code, body)
	}
	if code, _ := get(t, "http://"+host+"/orders", "User-Agent", "kube-probe/1.30"); code != http.StatusServiceUnavailable {
		t.Errorf("a client that poses as a probe gets %d", code)
	}
}

func TestRefuseOutdatedReplacesTheDefault(t *testing.T) {
	backend := fleettest.NewMemory(fleettest.MemoryConfig{})
	s := config(t)
	s.Fleet = backend.Handle()
	mux := http.NewServeMux()
	mux.Handle("/", appHandler)
	mux.Handle("/orders", s.RefuseOutdated(appHandler))
	host, _ := begin(t, s, &http.Server{Handler: mux})
	awaitAnswer(t, host, "/orders", "200 host: /orders")

	migrate(t, backend)
	awaitAnswer(t, host, "/orders", "503 outdated")
	awaitAnswer(t, host, "/catalog", "200 host: /catalog")
}

// A slowFleet takes a while for every read of its record.
type slowFleet struct{ upgrade.Fleet }

func (f slowFleet) Record() tracking.Store { return slowRecord{f.Fleet.Record()} }

type slowRecord struct{ tracking.Store }

func (r slowRecord) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	time.Sleep(50 * time.Millisecond)
	return r.Store.Load(ctx, key)
}

// The first request has waited in the kernel's queue, so it arrives before the member has heard from its fleet.
func TestRefuseOutdatedAtTheFirstRequest(t *testing.T) {
	tiertest.Slow(t)
	for _, test := range []struct {
		name     string
		fleet    func(*testing.T, *fleettest.Memory) upgrade.Fleet
		wantCode int
	}{
		{
			name:     "standalone",
			fleet:    func(*testing.T, *fleettest.Memory) upgrade.Fleet { return nil },
			wantCode: http.StatusOK,
		},
		{
			name:     "slow database",
			fleet:    func(_ *testing.T, m *fleettest.Memory) upgrade.Fleet { return slowFleet{m.Handle()} },
			wantCode: http.StatusOK,
		},
		{
			name: "unreachable database",
			fleet: func(_ *testing.T, m *fleettest.Memory) upgrade.Fleet {
				m.SetAway(true)
				return m.Handle()
			},
			wantCode: http.StatusOK,
		},
		{
			name: "outdated",
			fleet: func(t *testing.T, m *fleettest.Memory) upgrade.Fleet {
				migrate(t, m)
				return slowFleet{m.Handle()}
			},
			wantCode: http.StatusServiceUnavailable,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := config(t)
			s.Fleet = test.fleet(t, fleettest.NewMemory(fleettest.MemoryConfig{}))
			host, _ := begin(t, s, &http.Server{Handler: s.RefuseOutdated(appHandler)})
			if code, body := get(t, "http://"+host+"/orders"); code != test.wantCode {
				t.Errorf("%d %s, want %d", code, body, test.wantCode)
			}
		})
	}
}
