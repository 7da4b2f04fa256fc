package canary_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// respond counts a request for a pattern without variables, and its response.
func (p *process) respond(path string, status int, body string) {
	handler := func(w http.ResponseWriter, r *http.Request) {
		r.Pattern = path
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
	w := struct{ http.ResponseWriter }{httptest.NewRecorder()}
	p.meter.Serve(http.HandlerFunc(handler), w, httptest.NewRequest("GET", path, nil))
}

// siteClients returns clients whose usual requests succeed, and who also send those of site.
func siteClients(t *testing.T, site func(*process)) *clientPool {
	clients := newClients(t, never)
	clients.mu.Lock()
	defer clients.mu.Unlock()
	clients.site = site
	return clients
}

// changedBooks returns clients that also use a minor route, to which the new version responds with status and body.
func changedBooks(t *testing.T, status int, body string) *clientPool {
	return siteClients(t, func(p *process) {
		if p.isNew() {
			p.respond("/books", status, body)
		} else {
			p.respond("/books", http.StatusOK, `{"private-key":"private-value"}`)
		}
	})
}

func TestChangedRouteHoldsTheRunUntilResume(t *testing.T) {
	tiertest.Slow(t)
	tests := []struct {
		newStatus int
		wantText  string
	}{
		{newStatus: http.StatusOK, wantText: "sends only null or empty values for 1 JSON key"},
		{newStatus: http.StatusGone, wantText: "rejects all requests"},
	}
	for _, tc := range tests {
		inBubble(t, tc.wantText, func(t *testing.T) {
			clients := changedBooks(t, tc.newStatus, `{"private-key":null}`)
			servers := clients.cluster(nil, "m1", "m2", "m3")

			// The canary raises the alarm.
			servers.Start("m1", upgrade.StartOptions{})
			rest(3 * time.Minute)
			wantVersions(t, servers, onlyTheCanary)
			wantRunHeld(t, servers.At("m1"), tc.wantText+" on one route (worst route: GET /books)")

			// Nothing that is shown or stored reveals the responses.
			member := servers.At("m2")
			local, _ := json.Marshal([]any{statusOf(t, member), member.Guard.Journal.Now(), clients.alarms()})
			everything := fmt.Sprintf("%s%s", local, servers.BackUp())
			if strings.Contains(everything, "private-") {
				t.Errorf("a key or value is in %s", everything)
			}

			// An operator accepts the change, which raises no further alarm.
			servers.Must(servers.At("m1").Resume(t.Context(), api.PauseOptions{}))
			rest(5 * time.Minute)
			wantVersions(t, servers, allMembers)
			if got := statusOf(t, servers.At("m1")).Alarms; len(got) > 0 {
				t.Errorf("alarms: %+v, want none", got)
			}
			if got := clients.alarms(); len(got) != 1 {
				t.Errorf("notices of alarms: %+v, want only the first", got)
			}

			// The accepted change does not shorten the trial of the next leader.
			run := servers.At("m1").StoredRun(t)
			leaderTrial := lineAt(t, run, "m2", "leader.accepted").Sub(lineAt(t, run, "m3", "member.done"))
			if leaderTrial < time.Minute {
				t.Errorf("the leader's trial took %v, want at least a minute:\n%v", leaderTrial, run.Log)
			}
		})
	}
}

// Version 1.1.0 raises the alarm, and 1.2.0 follows it.
func TestReleaseAfterLostContent(t *testing.T) {
	tiertest.Slow(t)
	const usual, changed = `{"id":1}`, `{"error":"no table"}`
	tests := map[string]struct {
		nextBody  string // of 1.2.0
		resume    bool   // an operator accepts 1.1.0
		wantAlarm bool
	}{
		"a fix":                {nextBody: usual, wantAlarm: false},
		"no fix":               {nextBody: changed, wantAlarm: true},
		"a fix after a resume": {nextBody: usual, resume: true, wantAlarm: false},
		"an intended change":   {nextBody: changed, resume: true, wantAlarm: false},
	}
	for name, tc := range tests {
		inBubble(t, name, func(t *testing.T) {
			bodies := map[string]string{oldVersion: usual, newVersion: changed, "1.2.0": tc.nextBody}
			clients := siteClients(t, func(p *process) { p.respond("/books", http.StatusOK, bodies[p.version]) })
			servers := clients.cluster(nil, "m1")

			servers.Start("m1", upgrade.StartOptions{})
			rest(3 * time.Minute)
			wantAlarm(t, servers.At("m1"), "JSON key")
			if tc.resume {
				servers.Must(servers.At("m1").Resume(t.Context(), api.PauseOptions{}))
				rest(2 * time.Second)
			}

			enginetest.Stage(t, servers.At("m1"), "1.2.0")
			_, err := servers.At("m1").Start(t.Context(), upgrade.StartOptions{})
			servers.Must(err)
			rest(3 * time.Minute)

			wantVersions(t, servers, "m1 1.2.0")
			alarms := statusOf(t, servers.At("m1")).Alarms
			if got := len(alarms) > 0; got != tc.wantAlarm {
				t.Errorf("has an alarm: %v, want %v; alarms: %+v", got, tc.wantAlarm, alarms)
			}
		})
	}
}

func TestResponseContentCanBeSkipped(t *testing.T) {
	tiertest.Slow(t)
	skip := []string{api.CheckResponseContent}
	tests := map[string]struct{ runSkips, releaseSkips []string }{
		"once":           {runSkips: skip},
		"by the release": {releaseSkips: skip},
	}
	for name, tc := range tests {
		inBubble(t, name, func(t *testing.T) {
			clients := changedBooks(t, http.StatusOK, "")
			servers := clients.cluster(func(config *upgrade.Config) {
				if config.Started.Identity.Version == newVersion {
					config.SkipChecks = tc.releaseSkips
				}
			}, "m1", "m2", "m3")

			servers.Start("m1", upgrade.StartOptions{Skip: tc.runSkips})
			rest(5 * time.Minute)

			wantVersions(t, servers, allMembers)
			wantNoAlarm(t, servers.At("m1"))
		})
	}
}

func TestLeaderBaselineFitsAReply(t *testing.T) {
	inBubble(t, "200 routes", func(t *testing.T) {
		// Every five seconds, the leader serves 200 routes with long names and many JSON keys.
		fields := map[string]int{}
		for n := range 99 {
			fields[fmt.Sprint("field", n)] = n
		}
		body, _ := json.Marshal(fields)
		clients := siteClients(t, func(p *process) {
			if p.member != "m1" || p.requests%100 != 0 {
				return
			}
			for n := range 200 {
				p.respond(fmt.Sprintf("/%0120d", n), http.StatusOK, string(body))
			}
		})
		servers := clients.cluster(nil, "m1", "m2", "m3")
		servers.Start("m1", upgrade.StartOptions{})
		rest(100 * time.Second)

		question, _ := json.Marshal(peer.Question{Baseline: statusOf(t, servers.At("m1")).Run.ID})
		reply, err := servers.At("m2").PeerQuestion(t.Context(), question)
		servers.Must(err)

		// Rejections and a checksum may add 8 KiB to the 48 KiB of the baseline.
		if len(reply) < 32<<10 || len(reply) > 56<<10 {
			t.Errorf("the reply has %d bytes, want 32 to 56 KiB", len(reply))
		}
	})
}
