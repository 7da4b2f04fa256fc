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

// wantNoRoute fails the test if secretRoute is in the values, as JSON or as text. where describes them.
func wantNoRoute(t *testing.T, where string, values ...any) {
	t.Helper()
	asJSON, _ := json.Marshal(values)
	asText := fmt.Sprintf("%s", values)
	if strings.Contains(string(asJSON)+asText, secretRoute) {
		t.Errorf("the route is in %s", where)
	}
}

func TestLearnedRouteStaysOnItsMember(t *testing.T) {
	faults := map[string]func(*process) bool{"a rollback": onNewVersion, "an alarm": oneInTen}
	for name, fails := range faults {
		inBubble(t, name, func(t *testing.T) {
			clients := newClients(t, fails)
			servers := clients.cluster(nil, "m1", "m2", "m3")

			servers.Start("m1", upgrade.StartOptions{})
			rest(2 * time.Minute)

			for _, id := range []string{"m1", "m2", "m3"} {
				status := statusOf(t, servers.At(id))
				if status.Analysis.Evidence.Text == "" {
					t.Errorf("%s shows no finding", id)
				}
				wantNoRoute(t, "the status", status, servers.At(id).Snapshot())
			}
			wantNoRoute(t, "the record or a notice", servers.BackUp(), clients.alarms())
		})
	}
}

// A routeLog calls note whenever secretRoute is logged.
type routeLog struct {
	upgrade.Logger
	note func()
}

func (l routeLog) Warn(_ string, args ...any) {
	if slices.Contains(args, any(secretRoute)) {
		l.note()
	}
}

// A routeLogger is a process that has logged secretRoute.
type routeLogger struct {
	member, version string
	onTrial         bool
}

// The record of a fleet gets the log of a trial that has failed.
func TestFleetLogsTheRouteOnlyAfterTheTrial(t *testing.T) {
	tests := []struct {
		fails       func(*process) bool
		wantVerdict string
		wantVersion string // of the binary that logs the route
	}{
		{fails: onNewVersion, wantVerdict: tracking.VerdictFailed, wantVersion: oldVersion},
		{fails: oneInTen, wantVerdict: tracking.VerdictDegraded, wantVersion: newVersion},
	}
	for _, tc := range tests {
		inBubble(t, "by "+tc.wantVersion, func(t *testing.T) {
			var (
				fleet    *enginetest.Servers
				mu       sync.Mutex
				loggedBy []routeLogger
			)
			note := func(id, version string) {
				mu.Lock()
				defer mu.Unlock()
				onTrial := fleet.At(id).Guard.OnTrial()
				loggedBy = append(loggedBy, routeLogger{member: id, version: version, onTrial: onTrial})
			}
			clients := newClients(t, tc.fails)
			fleet = enginetest.NewServers(t, func(id string, config *upgrade.Config) {
				clients.attach(id, config)
				version := config.Started.Identity.Version
				config.Logger = routeLog{Logger: config.Logger, note: func() { note(id, version) }}
			}, "a", "b")
			rest(time.Minute)

			fleet.Begin("a", newVersion)
			rest(3 * time.Minute)

			mu.Lock()
			defer mu.Unlock()
			want := []routeLogger{{member: "b", version: tc.wantVersion, onTrial: false}}
			if !slices.Equal(loggedBy, want) {
				t.Errorf("logged by %+v, want %+v", loggedBy, want)
			}

			status := statusOf(t, fleet.At("b"))
			if got := status.Analysis.Evidence.Verdict; got != tc.wantVerdict {
				t.Errorf("verdict = %s, want %s", got, tc.wantVerdict)
			}
			wantNoRoute(t, "the status", status, statusOf(t, fleet.At("a")))
		})
	}
}
