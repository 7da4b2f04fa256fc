package canary_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func wantNoRoute(t *testing.T, where string, values ...any) {
	t.Helper()
	if text, _ := json.Marshal(values); strings.Contains(string(text)+fmt.Sprintf("%s", values), secretRoute) {
		t.Errorf("the route is in %s", where)
	}
}

func TestOperatorGetsTheRouteFromItsMember(t *testing.T) {
	for name, fails := range map[string]func(*process) bool{"a rollback": (*process).isNew, "an alarm": oneInTen} {
		inBubble(t, name, func(t *testing.T) {
			c := newClients(t, fails)
			f := c.cluster(nil, "m1", "m2", "m3")
			f.Start("m1", upgrade.StartOptions{})
			rest(2 * time.Minute)
			for _, id := range []string{"m1", "m2", "m3"} {
				s := status(t, f.At(id))
				if s.Analysis.Route != secretRoute {
					t.Errorf("on %s: %+v", id, s.Analysis)
				}
				s.Analysis.Route = ""
				wantNoRoute(t, "the rest of the status", s, f.At(id).Snapshot())
			}
			wantNoRoute(t, "the record or a notice", f.BackUp(), c.alarms())
		})
	}
}

// A routeLog notes which binaries have logged the route, and whether they were on trial.
type routeLog struct {
	upgrade.Logger
	note func()
}

func (l routeLog) Warn(_ string, args ...any) {
	if slices.Contains(args, any(secretRoute)) {
		l.note()
	}
}

// The record of a fleet gets the log of a trial that has failed.
func TestFleetLogsTheRouteOnlyAfterTheTrial(t *testing.T) {
	for want, fails := range map[string]func(*process) bool{oldVersion: (*process).isNew, newVersion: oneInTen} {
		inBubble(t, "by "+want, func(t *testing.T) {
			var mu sync.Mutex
			var logged []string
			c := newClients(t, fails)
			var f *enginetest.Servers
			f = enginetest.NewServers(t, func(id string, config *upgrade.Config) {
				c.attach(id, config)
				started := config.Started
				config.Logger = routeLog{config.Logger, func() {
					mu.Lock()
					defer mu.Unlock()
					logged = append(logged, fmt.Sprint(id, " ", started.Identity.Version, " ", f.At(id).Guard.OnTrial()))
				}}
			}, "a", "b")
			rest(time.Minute)
			f.Begin("a", newVersion)
			rest(3 * time.Minute)
			mu.Lock()
			defer mu.Unlock()
			if !slices.Equal(logged, []string{"b " + want + " false"}) {
				t.Errorf("logged by %q", logged)
			}
			s := status(t, f.At("b"))
			if v := s.Analysis.Evidence.Verdict; v != tracking.VerdictFailed && v != tracking.VerdictDegraded {
				t.Errorf("verdict %s", v)
			}
			wantNoRoute(t, "the status", s, status(t, f.At("a")))
		})
	}
}
