package rollbacktest

import (
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// An outage that lasts leaves the newer version without a baseline of successes.

// A longOutage is a way to such a state.
type longOutage struct {
	layouts  []layout
	route    string // the only one that fails; "" for all
	late     bool   // it begins after the observation, so there is no alarm
	restarts bool   // the operator tries a restart first
}

var longOutages = map[string]longOutage{
	"under an alarm":        {layouts: everywhere},
	"on one route":          {layouts: raftFirst, route: "/orders"},
	"after the observation": {layouts: fleetFirst, late: true},
	"after a restart":       {layouts: []layout{standalone, fleet}, late: true, restarts: true},
}

// begin installs 1.1.0, and lets the outage last for 20 minutes. It affects the given versions.
func (o longOutage) begin(s *scene, versions ...string) {
	s.t.Helper()
	s.install("1.1.0")
	if o.late {
		s.after(10 * time.Minute)
	}

	s.behave(failsIf(func(r request) bool {
		return slices.Contains(versions, r.version) && (o.route == "" || r.route == o.route)
	}))
	s.after(20 * time.Minute)
	if o.restarts {
		s.rebootAll()
	}
}

func TestRollbackThatEndsNoLongOutage(t *testing.T) {
	for name, outage := range longOutages {
		t.Run(name, func(t *testing.T) {
			play(t, outage.layouts, enginetest.App{}, func(s *scene) {
				outage.begin(s, "1.0.0", "1.1.0")

				s.want(alarm, "rollback --watch")
				s.wantVersions("1.0.0")
				s.after(11 * time.Minute)
				s.want(alarm, "status --exit-code", "began before the restart")
				if slices.Contains(s.advice(), "commit") {
					s.t.Error("the status suggests a commit")
				}

				s.behave(healthy)
				s.after(2 * time.Minute)
				s.wantHealthy("1.0.0")
			})
		})
	}
}

func TestRollbackThatEndsALongOutage(t *testing.T) {
	for name, outage := range longOutages {
		t.Run(name, func(t *testing.T) {
			play(t, outage.layouts, enginetest.App{}, func(s *scene) {
				outage.begin(s, "1.1.0")

				s.want(0, "rollback --watch")
				s.wantHealthy("1.0.0")
			})
		})
	}
}

func TestUsualFailuresAreNoLongOutage(t *testing.T) {
	for name, c := range map[string]struct {
		layouts []layout
		fails   func(request) bool
	}{
		"followers fail every request": {onlyRaft, func(r request) bool { return !r.leads }},
		"a route has never worked":     {everywhere, func(r request) bool { return r.route == "/orders" }},
		"a route seldom works":         {everywhere, func(r request) bool { return r.route == "/orders" && r.number%200 != 0 }},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, c.layouts, enginetest.App{}, func(s *scene) {
				s.behave(failsIf(c.fails))
				s.after(15 * time.Minute)
				s.install("1.1.0")
				s.after(3 * time.Minute)

				s.want(0, "rollback --watch")
				s.after(3 * time.Minute)
				s.want(0, "status --exit-code", "severity=ok")
			})
		})
	}
}
