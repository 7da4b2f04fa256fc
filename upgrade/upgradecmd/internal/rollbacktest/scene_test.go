// Package rollbacktest tests rollbacks and alarms as an operator meets them: it runs the real commands against simulated
// servers with clients, default settings and a simulated clock.
package rollbacktest

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A layout is a kind of deployment.
type layout string

const (
	standalone layout = "standalone"
	raft       layout = "raft"
	fleet      layout = "fleet"
)

// The lists of layouts for play.
var (
	everywhere = []layout{standalone, raft, fleet}
	raftFirst  = []layout{raft, standalone, fleet}
	fleetFirst = []layout{fleet, standalone, raft}
	onlyRaft   = []layout{raft}
)

// A scene is a deployment with clients. Its members begin with 1.0.0, and m1 leads.
type scene struct {
	t     *testing.T
	ids   []string
	began time.Time // when the clients started

	cluster *enginetest.Replicated // nil in a fleet
	fleet   *enginetest.Servers
	network enginetest.Pipes

	mu       sync.Mutex
	serve    behaviour
	routes   []string // the paths that clients request on every member, four times a second each
	meters   map[string]*traffic.Meter
	failures int
}

// play runs story in the first of the layouts, and in the proof tier in all. In a fleet, only app.Edit is used.
func play(t *testing.T, layouts []layout, app enginetest.App, story func(*scene)) {
	t.Helper()
	tiertest.Need(t, tiertest.CI)
	matrix := tiertest.NewMatrix(t, string(layouts[0]))
	for _, kind := range layouts {
		matrix.Run(string(kind), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { story(newScene(t, kind, app)) })
		})
	}
}

func newScene(t *testing.T, kind layout, app enginetest.App) *scene {
	s := &scene{t: t, ids: []string{"m1", "m2", "m3"}, serve: healthy, meters: map[string]*traffic.Meter{}}
	s.routes = []string{"/items", "/users", "/orders", "/report"}
	if kind == standalone {
		s.ids = s.ids[:1]
	}

	edit := app.Edit
	configure := func(id string, c *upgrade.Config) {
		c.Restart.Traffic = traffic.New()
		c.MinHealthy, c.ConfirmTimeout, c.MemberTimeout = 0, 0, 0
		if edit != nil {
			edit(c)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.meters[id] = c.Restart.Traffic
	}
	if kind == fleet {
		s.fleet = enginetest.NewSignedServers(t, configure, s.ids...)
	} else {
		app.Edit = func(c *upgrade.Config) { configure(string(c.Cluster.Self()), c) }
		app.FromLog = true
		s.cluster = enginetest.NewReplicated(t, app, s.ids...)
	}

	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	s.began = time.Now()
	clients.Go(func() { s.sendRequests(t.Context()) })
	s.serveAPI()
	s.after(2 * time.Minute)
	return s
}

func (s *scene) after(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// at returns the last process of a member.
func (s *scene) at(id string) *enginetest.Proc {
	if s.fleet != nil {
		return s.fleet.At(id)
	}
	return s.cluster.At(id)
}

func (s *scene) machine(id string) *enginetest.Machine {
	if s.fleet != nil {
		return s.fleet.Machine(id)
	}
	return s.cluster.Machines[id]
}

// kill kills the process of a member, which is then started again.
func (s *scene) kill(id string) {
	if s.fleet != nil { // unlike Dies, this does not let the member leave the fleet
		s.fleet.Kill(id)
		s.fleet.Start(id)
	} else {
		s.at(id).Dies()
	}
}

// crash kills the process of a member, and waits until the next one has had time to become healthy.
func (s *scene) crash(id string) {
	s.kill(id)
	s.after(20 * time.Second)
}

// reboot stops the process of a member in an orderly way, and waits for the next one.
func (s *scene) reboot(id string) {
	s.at(id).Guard.AskedToEnd()
	s.crash(id)
}

// keepCrashing crashes a member until it leaves its version, at most five times.
func (s *scene) keepCrashing(id string) {
	version := s.machine(id).Installed()
	for range 5 {
		if s.machine(id).Installed() == version {
			s.crash(id)
		}
	}
}

// behave sets how the application answers from now on.
func (s *scene) behave(b behaviour) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serve = b
}

// addRoute makes clients request one more path.
func (s *scene) addRoute(path string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.routes = append(s.routes, path)
}

func (s *scene) sendRequests(ctx context.Context) {
	for number := 0; wait.For(ctx, 250*time.Millisecond) == nil; number++ {
		s.mu.Lock()
		routes := s.routes
		s.mu.Unlock()
		leader := ""
		if s.cluster != nil {
			leader = s.cluster.Leader()
		}
		for _, id := range s.ids {
			p := s.at(id)
			if p.Ctx.Err() != nil {
				continue
			}
			for _, route := range routes {
				s.send(request{member: id, version: p.Guard.Identity.Version, route: route, leads: id == leader, number: number})
			}
		}
	}
}

func (s *scene) send(r request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := s.serve(r)
	if status == 0 {
		return
	}
	if status == http.StatusInternalServerError {
		s.failures++
	}

	handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
	sent := &http.Request{Method: http.MethodGet, URL: &url.URL{Path: r.route}, Pattern: "GET " + r.route}
	if closed := s.meters[r.member].Serve(handler, discard{}, sent); closed != nil {
		closed()
	}
}

// discard is a ResponseWriter without optional methods.
type discard struct{}

func (discard) Header() http.Header         { return http.Header{} }
func (discard) Write(p []byte) (int, error) { return len(p), nil }
func (discard) WriteHeader(int)             {}

// versions returns the installed version of each member.
func (s *scene) versions() (all []string) {
	for _, id := range s.ids {
		all = append(all, s.machine(id).Installed())
	}
	return all
}

// wantVersions checks the version of each member, or of all if only one is given.
func (s *scene) wantVersions(want string) {
	s.t.Helper()
	got := s.versions()
	if !strings.Contains(want, " ") {
		got = slices.Compact(got)
	}
	if strings.Join(got, " ") != want {
		s.t.Fatalf("the members have %v, want %s\n%s", s.versions(), want, s.run("status").output)
	}
}

// wantHealthy checks that all members serve with version and a correct state, without a failure and without an alarm.
func (s *scene) wantHealthy(version string) {
	s.t.Helper()
	s.after(time.Minute)
	s.wantVersions(version)

	s.mu.Lock()
	s.failures = 0
	s.mu.Unlock()
	s.after(2 * time.Minute)
	s.want(0, "status --exit-code", "severity=ok")

	s.mu.Lock()
	failures := s.failures
	s.mu.Unlock()
	if failures > 0 {
		s.t.Errorf("%d requests have failed", failures)
	}
	if s.cluster != nil && s.cluster.Wrong(s.ids...) != nil {
		s.t.Errorf("the state of %v is wrong", s.cluster.Wrong(s.ids...))
	}
}
