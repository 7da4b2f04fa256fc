package canary_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// get has p answer a request for path with status.
func (p *process) get(path string, status int) {
	answer := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
	plain := struct{ http.ResponseWriter }{httptest.NewRecorder()} // the meter skips a writer with unknown methods
	p.meter.Serve(answer, plain, httptest.NewRequest(http.MethodGet, path, nil))
}

// visit makes the clients send the requests of site.
func (c *clientPool) visit(site func(*process)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.site = site
}

// statusIf returns status if condition holds, and otherwise 200.
func statusIf(condition bool, status int) int {
	if condition {
		return status
	}
	return http.StatusOK
}

func TestBrokenHealthPath(t *testing.T) {
	// checked returns clients with a load balancer, to which the new version answers with status.
	checked := func(t *testing.T, path string, status int) *clientPool {
		clients := newClients(t, never)
		clients.visit(func(p *process) { p.get(path, statusIf(p.isNew(), status)) })
		return clients
	}

	inBubble(t, "a login covers it", func(t *testing.T) {
		servers := checked(t, "/healthz", http.StatusUnauthorized).cluster(nil, "m1", "m2", "m3")

		servers.Start("m1", upgrade.StartOptions{})
		run := servers.Ends()

		wantVersions(t, servers, noMember)
		if !strings.Contains(run.FinalState, "health path") {
			t.Errorf("the run has ended with %q, want it to name the health path", run.FinalState)
		}
	})

	inBubble(t, "it fails", func(t *testing.T) {
		servers := checked(t, "/ready", http.StatusInternalServerError).cluster(nil, "m1", "m2", "m3")

		servers.Start("m1", upgrade.StartOptions{})
		rest(3 * time.Minute)

		wantVersions(t, servers, onlyTheCanary)
		wantRunHeld(t, servers.At("m1"), "has failed a health path")
	})

	inBubble(t, "after the trial", func(t *testing.T) {
		clients := checked(t, "/healthz", http.StatusOK)
		servers := clients.cluster(nil, "m1")
		servers.MustUpgrade(newVersion)

		clients.visit(func(p *process) { p.get("/healthz", http.StatusFound) })
		rest(time.Minute)

		wantVersions(t, servers, "m1 "+newVersion)
		wantAlarm(t, servers.At("m1"), "has failed a health path")
	})

	inBubble(t, "metrics are not judged", func(t *testing.T) {
		servers := checked(t, "/metrics", http.StatusUnauthorized).cluster(nil, "m1")

		servers.MustUpgrade(newVersion)
		rest(time.Minute)

		wantNoAlarm(t, servers.At("m1"))
	})
}

func TestHealthPathOfARoleHoldsNoRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)

	// m1 leads until its own turn, and then m2 does.
	leads := func(p *process, clients *clientPool) bool {
		leader := "m1"
		if clients.starts[installation{member: "m1", version: newVersion}] > 0 {
			leader = "m2"
		}
		return p.member == leader
	}

	for name, status := range map[string]func(*process, *clientPool) int{
		"only the leader passes": func(p *process, c *clientPool) int { return statusIf(!leads(p, c), http.StatusFound) },
		"only followers pass":    func(p *process, c *clientPool) int { return statusIf(leads(p, c), http.StatusBadGateway) },

		// The application has a role of its own, which m2 loses by its restart.
		"a primary passes": func(p *process, _ *clientPool) int {
			return statusIf(p.member != "m2" || p.isNew(), http.StatusNotFound)
		},
	} {
		inBubble(t, name, func(t *testing.T) {
			clients := newClients(t, never)
			clients.visit(func(p *process) { p.get("/role/health", status(p, clients)) })
			servers := clients.cluster(nil, "m1", "m2", "m3")

			servers.Start("m1", upgrade.StartOptions{})
			wantFinished(t, servers.Ends())
			rest(2 * time.Minute)

			wantVersions(t, servers, allMembers)
			if alarms := clients.alarms(); len(alarms) > 0 {
				t.Errorf("alarms: %v", alarms)
			}
		})
	}
}

func TestRouteWithoutABaseline(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const failure = http.StatusInternalServerError
	everywhere := func(p *process) {
		p.get("/", http.StatusOK)
		p.get("/kv", failure)
	}
	cluster := []string{"m1", "m2", "m3"}

	tests := []struct {
		name          string
		members       []string
		before, after func(*process) // the requests around the upgrade; may be nil
		wantAlarm     string
	}{
		{name: "every member fails it", members: cluster, after: everywhere, wantAlarm: "as have all other members"},
		{name: "a standalone server fails it", members: cluster[:1], after: everywhere, wantAlarm: "of a route"},
		{
			name:    "one member serves it",
			members: cluster,
			after:   func(p *process) { p.get("/kv", statusIf(p.member != "m2", failure)) },
		},
		{
			name:    "each member fails another route",
			members: cluster,
			after:   func(p *process) { p.get("/"+strings.Repeat("x", int(p.member[1]-'0')), failure) },
		},
		{
			name:    "it was failing before",
			members: cluster,
			before:  func(p *process) { p.get("/kv", failure) },
			after:   everywhere,
		},
		{
			name:      "another route was failing before",
			members:   cluster,
			before:    func(p *process) { p.get("/other", failure) },
			after:     everywhere,
			wantAlarm: "as have all other members",
		},
		{
			name:    "it is rejected",
			members: cluster,
			after:   func(p *process) { p.get("/kv", http.StatusNotFound) },
		},
	}
	for _, tc := range tests {
		inBubble(t, tc.name, func(t *testing.T) {
			clients := newClients(t, nil)
			clients.visit(tc.before)
			servers := clients.cluster(nil, tc.members...)
			clients.visit(nil)
			servers.MustUpgrade(newVersion)
			if got := statusOf(t, servers.At("m1")).Analysis.Evidence.Verdict; got != tracking.VerdictNotJudged {
				t.Fatalf("the verdict is %s, want %s", got, tracking.VerdictNotJudged)
			}

			clients.visit(tc.after)
			rest(time.Minute)
			if tc.wantAlarm == "" {
				wantNoAlarm(t, servers.At("m1"))
				return
			}
			wantAlarm(t, servers.At("m1"), tc.wantAlarm)

			// The alarm outlasts the clients and the observation, and ends once the route works.
			clients.visit(nil)
			rest(20 * time.Minute)
			wantAlarm(t, servers.At("m1"), tc.wantAlarm)

			clients.visit(func(p *process) { p.get("/kv", http.StatusOK) })
			rest(2 * time.Minute)
			wantNoAlarm(t, servers.At("m1"))
		})
	}
}
