package httpserver

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
)

// awaitAnswer asks for path until the answer is want, such as "200 ok".
func awaitAnswer(t *testing.T, host, path, want string) {
	t.Helper()
	got := ""
	for end := time.Now().Add(time.Minute); got != want; time.Sleep(5 * time.Millisecond) {
		r, err := http.Get("http://" + host + path)
		if err != nil || time.Now().After(end) {
			t.Fatalf("%s answers %q, want %q: %v", path, got, want, err)
		}
		body, _ := io.ReadAll(r.Body)
		r.Body.Close()
		got = r.Status[:4] + strings.TrimSpace(string(body))
	}
}

func TestHealth(t *testing.T) {
	tiertest.Slow(t)
	backend := fleettest.NewMemory(fleettest.MemoryConfig{})
	backend.SetAway(true) // an outage does not block the start
	var unhealthy atomic.Bool
	s := config(t)
	s.Fleet, s.Health, s.HealthDelay = backend.Handle(), "/healthz", 2*time.Second
	s.Upgrade.Ready = func(context.Context) error {
		if unhealthy.Load() {
			return errors.New("a secret")
		}
		return nil
	}
	own := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "own") })
	host, stop := begin(t, s, &http.Server{Handler: own})
	awaitAnswer(t, host, "/healthz", "200 ok")
	awaitAnswer(t, host, "/healthz/more", "200 own")
	unhealthy.Store(true)
	awaitAnswer(t, host, "/healthz", "503 not ready")

	ended := make(chan error, 1)
	go func() { ended <- stop() }()
	awaitAnswer(t, host, "/healthz", "503 draining")
	awaitAnswer(t, host, "/", "200 own")
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// A lagging is a cluster of one whose Sync returns an error until it is told otherwise.
type lagging struct {
	cluster.Membership
	err atomic.Pointer[error]
}

func (l *lagging) Sync(context.Context) error { return *l.err.Load() }

func TestHealthAfterAStart(t *testing.T) {
	tiertest.Slow(t)
	noLeader, unsupported, none := errors.New("no leader"), errors.ErrUnsupported, error(nil)
	for name, end := range map[string]*error{"caught up": &none, "the leader cannot be asked": &unsupported} {
		t.Run(name, func(t *testing.T) {
			s, members := config(t), &lagging{Membership: cluster.Single("m1", "")}
			members.err.Store(&noLeader)
			s.Upgrade.Cluster, s.Health, s.HealthDelay = members, "/healthz", -1
			host, _ := begin(t, s, &http.Server{Handler: http.NotFoundHandler()})
			awaitAnswer(t, host, "/healthz", "503 catching up")
			members.err.Store(end)
			awaitAnswer(t, host, "/healthz", "200 ok")
			members.err.Store(&noLeader)
			if code, body := get(t, "http://"+host+"/healthz"); code != http.StatusOK {
				t.Errorf("a later election fails the route: %d %s", code, body)
			}
		})
	}
}

func TestFleetSettingsAreRefusedByName(t *testing.T) {
	fleet := fleettest.NewMemory(fleettest.MemoryConfig{}).Handle()
	for want, edit := range map[string]func(*Server){
		"Config.Health is \"healthz\"":  func(s *Server) { s.Health = "healthz" },
		"Config.MinAvailable: \"half\"": func(s *Server) { s.Fleet, s.Upgrade.MinAvailable = fleet, "half" },
		"Config.MemberID: cluster:":     func(s *Server) { s.Fleet, s.Upgrade.MemberID = fleet, "a\nb" },
		"Fleet replaces Cluster":        func(s *Server) { s.Fleet, s.Upgrade.Tracking = fleet, fleet.Record() },
		"which is not set":              func(s *Server) { s.Upgrade.MinAvailable = "2" },
	} {
		s := config(t)
		edit(s)
		if err := s.Serve(t.Context(), &http.Server{}, proctest.Listen(t)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
