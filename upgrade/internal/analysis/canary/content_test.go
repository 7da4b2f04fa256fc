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

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// respond counts a request for a pattern without variables, and its response.
func (p *process) respond(path string, status int, body string) {
	p.meter.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Pattern = path
		w.WriteHeader(status)
		io.WriteString(w, body)
	}), struct{ http.ResponseWriter }{httptest.NewRecorder()}, httptest.NewRequest("GET", path, nil))
}

func siteClients(t *testing.T, site func(*process)) *clients {
	c := newClients(t, never)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.site = site
	return c
}

// changedBooks returns clients that also use a minor route, to which the new version responds with status and body.
func changedBooks(t *testing.T, status int, body string) *clients {
	return siteClients(t, func(p *process) {
		if p.isNew() {
			p.respond("/books", status, body)
		} else {
			p.respond("/books", http.StatusOK, `{"private-key":"private-value"}`)
		}
	})
}

func TestChangedRouteHoldsTheRunUntilResume(t *testing.T) {
	for text, code := range map[string]int{
		"sends only null or empty values for 1 JSON key": http.StatusOK, "rejects all requests": http.StatusGone,
	} {
		inBubble(t, text, func(t *testing.T) {
			c := changedBooks(t, code, `{"private-key":null}`)
			f := c.cluster(nil, "m1", "m2", "m3")
			f.Start("m1", upgrade.StartOptions{})
			rest(3 * time.Minute)
			wantVersions(t, f, "m1 1.0.0, m2 1.1.0, m3 1.0.0")
			wantAlarm(t, f.At("m1"), text+" on one route (worst route: GET /books)", true)
			all, _ := json.Marshal([]any{status(t, f.At("m2")), f.At("m2").Guard.Journal.Now(), c.alarms()})
			if text := fmt.Sprintf("%s%s", all, []any{f.BackUp()}); strings.Contains(text, "private-") {
				t.Errorf("a key or value is in %s", text)
			}
			f.Must(f.At("m1").Resume(t.Context(), upgrade.PauseOptions{}))
			rest(5 * time.Minute)
			wantVersions(t, f, "m1 1.1.0, m2 1.1.0, m3 1.1.0")
			if r := f.At("m1").Snapshot().Run; lineAt(t, r, "m2", "leader.accepted").Sub(lineAt(t, r, "m3", "member.done")) < time.Minute {
				t.Errorf("the accepted change has shortened the leader's trial:\n%v", r.Log)
			}
			if s := status(t, f.At("m1")); len(s.Alarms) > 0 || len(c.alarms()) != 1 {
				t.Errorf("alarms %+v, notices %+v", s.Alarms, c.alarms())
			}
		})
	}
}

// Version 1.1.0 raises the alarm, and 1.2.0 follows it.
func TestReleaseAfterLostContent(t *testing.T) {
	const usual, changed = `{"id":1}`, `{"error":"no table"}`
	for name, tc := range map[string]struct {
		next           string
		resume, alarms bool
	}{
		"a fix":                {next: usual},
		"no fix":               {next: changed, alarms: true},
		"a fix after a resume": {next: usual, resume: true},
		"an intended change":   {next: changed, resume: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			bodies := map[string]string{oldVersion: usual, newVersion: changed, "1.2.0": tc.next}
			f := siteClients(t, func(p *process) { p.respond("/books", http.StatusOK, bodies[p.version]) }).cluster(nil, "m1")
			f.Start("m1", upgrade.StartOptions{})
			rest(3 * time.Minute)
			wantAlarm(t, f.At("m1"), "JSON key", false)
			if tc.resume {
				f.Must(f.At("m1").Resume(t.Context(), upgrade.PauseOptions{}))
				rest(2 * time.Second)
			}
			enginetest.Stage(t, f.At("m1"), "1.2.0")
			_, err := f.At("m1").Start(t.Context(), upgrade.StartOptions{})
			f.Must(err)
			rest(3 * time.Minute)
			wantVersions(t, f, "m1 1.2.0")
			if alarms := status(t, f.At("m1")).Alarms; (len(alarms) > 0) != tc.alarms {
				t.Errorf("alarms: %+v", alarms)
			}
		})
	}
}

func TestResponseContentCanBeSkipped(t *testing.T) {
	skip := []string{api.CheckResponseContent}
	for name, tc := range map[string]struct{ once, always []string }{"once": {once: skip}, "by the release": {always: skip}} {
		inBubble(t, name, func(t *testing.T) {
			c := changedBooks(t, http.StatusOK, "")
			f := c.cluster(func(config *upgrade.Config) {
				if config.Started.Identity.Version == newVersion {
					config.SkipChecks = tc.always
				}
			}, "m1", "m2", "m3")
			f.Start("m1", upgrade.StartOptions{Skip: tc.once})
			rest(5 * time.Minute)
			wantVersions(t, f, "m1 1.1.0, m2 1.1.0, m3 1.1.0")
			wantAlarm(t, f.At("m1"), "", false)
		})
	}
}

func TestLeaderBaselineFitsAReply(t *testing.T) {
	inBubble(t, "200 routes", func(t *testing.T) {
		fields := map[string]int{}
		for n := range 99 {
			fields[fmt.Sprint("field", n)] = n
		}
		body, _ := json.Marshal(fields)
		f := siteClients(t, func(p *process) {
			for n := 0; n < 200 && p.member == "m1" && p.requests%100 == 0; n++ {
				p.respond(fmt.Sprintf("/%0120d", n), http.StatusOK, string(body))
			}
		}).cluster(nil, "m1", "m2", "m3")
		f.Start("m1", upgrade.StartOptions{})
		rest(100 * time.Second)
		question, _ := json.Marshal(peer.Question{Baseline: status(t, f.At("m1")).Run.ID})
		reply, err := f.At("m2").PeerQuestion(t.Context(), question)
		if err != nil || len(reply) < 32<<10 || len(reply) > 56<<10 { // rejections and a checksum may add 8 KiB
			t.Errorf("%d bytes, %v", len(reply), err)
		}
	})
}
