package upgradecmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A script is a timed list of a server's responses, from testdata/scripts. Each entry of a list changes the preceding
// document. Strings that begin with "@" are times relative to that moment.
type script struct {
	Check  *api.CheckReport `json:"check"`
	Plan   *api.PlanReport  `json:"plan"`
	Rate   int64            `json:"rate"`   // upload speed in bytes per second
	Skew   string           `json:"skew"`   // how far the clock of the server is ahead
	Verify string           `json:"verify"` // how long the reply to an upload takes
	Slow   string           // how long a cancellation takes to be answered
	Refuse map[string]httpapi.Error

	Preview *api.RollbackPlan // nil for a server that has none
	Past    []tracking.Ending

	OldMember string // the member that reports no library version

	LoseRun bool // the answer to run is lost, and for 20 seconds there is none
	Accept  bool // but the run begins
	Already bool // the uploaded archive was already staged

	Begin  change   `json:"begin"`
	Before []change // applied after Begin, before the command starts
	Stage  []change `json:"stage"` // once the upload is there
	Run    []change `json:"run"`
	Remove []change `json:"unstage"`
	Retry  []change `json:"retry"`    // entries without a time are made before the reply
	Back   []change `json:"rollback"` // likewise
	Commit []change `json:"commit"`
	Pause  []change `json:"pause"`
	Resume []change `json:"resume"`
	AtOnce []change `json:"at_once"` // played without a request
}

type change struct {
	After   string                    `json:"after"` // delay after the previous entry
	Status  map[string]any            `json:"status"`
	Run     map[string]any            `json:"run"`
	Members map[string]map[string]any `json:"members"`
	Lines   []map[string]any          `json:"lines"`
	Down    []string                  `json:"down"` // members that refuse connections from now on
	Up      []string                  `json:"up"`
	Hang    []string                  `json:"hang"`  // members that accept connections but never respond
	Total   int                       `json:"total"` // lines ever written, if not those that are here
}

// A fakeServer plays a script to an httpapi.Client, in the place of the network.
type fakeServer struct {
	t      testing.TB
	script script

	mu      sync.Mutex
	doc     map[string]any
	rev     int
	down    map[string]bool
	hangs   map[string]bool
	changed chan struct{}
	asked   []string // requests, method and path
	tokens  []string
	notes   []string // the verb, the local user and the reason, as they were sent
	got     int64    // bytes of uploads
	queries []string // of run, retry, rollback, commit, pause and resume
	waves   []string // requests with a rollout: the verb, and its query or body
	stop    context.CancelFunc
	ctx     context.Context
}

func loadScript(t testing.TB, name string) script {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(here, "testdata", "scripts", name+".json"))
	if err != nil {
		t.Fatal(err)
	}
	var s script
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&s); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return s
}

func newFakeServer(t testing.TB, s script) *fakeServer {
	f := &fakeServer{t: t, script: s, doc: map[string]any{}, down: map[string]bool{}, hangs: map[string]bool{}, changed: make(chan struct{})}
	f.ctx, f.stop = context.WithCancel(context.Background())
	f.apply(s.Begin)
	for _, c := range s.Before {
		f.apply(c)
	}
	f.play(s.AtOnce)
	return f
}

// apply changes the document, and wakes the long polls.
func (f *fakeServer) apply(c change) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	f.rev++
	merge(f.doc, c.Status, now)
	if c.Run != nil {
		run, _ := f.doc["run"].(map[string]any)
		if run == nil {
			run = map[string]any{}
			f.doc["run"] = run
		}
		merge(run, c.Run, now)
	}
	members, listed := f.doc["members"].([]any)
	for _, id := range slices.Sorted(maps.Keys(c.Members)) {
		i := slices.IndexFunc(members, func(m any) bool { return m.(map[string]any)["id"] == id })
		if i < 0 {
			members = append(members, map[string]any{"id": id})
			i = len(members) - 1
		}
		merge(members[i].(map[string]any), c.Members[id], now)
	}
	if listed || len(members) > 0 { // a crowd has them as structs
		f.doc["members"] = members
	}
	log, _ := f.doc["transcript"].(map[string]any)
	if log == nil {
		log = map[string]any{"total": 0, "lines": []any{}}
		f.doc["transcript"] = log
	}
	for _, l := range c.Lines {
		total := whole(log["total"]) + 1
		log["total"] = total
		line := map[string]any{"seq": total, "at": now.UTC()}
		merge(line, l, now)
		log["lines"] = append(log["lines"].([]any), line)
	}
	if c.Total > 0 {
		log["total"] = c.Total
	}
	for _, id := range c.Down {
		f.down[id] = true
	}
	for _, id := range c.Hang {
		f.hangs[id] = true
	}
	for _, id := range c.Up {
		delete(f.down, id)
	}
	close(f.changed)
	f.changed = make(chan struct{})
}

func merge(into, from map[string]any, now time.Time) {
	for k, v := range from {
		if part, ok := v.(map[string]any); ok {
			deep := map[string]any{}
			merge(deep, part, now)
			v = deep
		}
		if s, ok := v.(string); ok && strings.HasPrefix(s, "@") {
			d, err := time.ParseDuration(s[1:])
			if err != nil {
				panic(err)
			}
			v = now.Add(d).UTC()
		}
		into[k] = v
	}
}

// whole converts a number from a script or from test code to an int.
func whole(v any) int {
	if n, ok := v.(float64); ok {
		return int(n)
	}
	return v.(int)
}

func (f *fakeServer) play(list []change) {
	go func() {
		for _, c := range list {
			if sleepFor(f.ctx, c.After) != nil {
				return
			}
			f.apply(c)
		}
	}()
}

func sleepFor(ctx context.Context, text string) error {
	d, _ := time.ParseDuration(text)
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// member12 returns the member that an address belongs to: 10.0.0.12 is m2.
func member12(host string) string {
	i := strings.LastIndexByte(strings.Split(host, ":")[0], '.')
	return "m" + strings.TrimPrefix(strings.Split(host, ":")[0][i+1:], "1")
}

func (f *fakeServer) status(host string) (upgrade.Status, chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	ahead, _ := time.ParseDuration(f.script.Skew)
	f.doc["revision"], f.doc["observed_at"] = f.rev, time.Now().Add(ahead).UTC()
	f.doc["observed_by"], f.doc["schema"] = member12(host), api.StatusSchema
	data, err := json.Marshal(f.doc)
	if err != nil {
		f.t.Error(err)
	}
	var s upgrade.Status
	if err := json.Unmarshal(data, &s); err != nil {
		f.t.Errorf("script: %v in %s", err, data)
	}
	completeStatus(&s)
	s.Situation = new(situation.In(&s))
	for i := range s.Members {
		if s.Members[i].ID != f.script.OldMember {
			s.Members[i].LibraryVersion = features.OldestLibrary
		}
	}
	return s, f.changed
}

// completeStatus adds the fields that a server derives from the rest of its status, unless the script has set them.
func completeStatus(s *upgrade.Status) {
	listsAlarms := s.Alarms != nil
	if !listsAlarms && s.Analysis != nil && s.Analysis.Alarm != "" {
		s.Alarms = []api.Alarm{{Source: situation.AlarmCanary, Version: s.Analysis.Evidence.Version, Text: s.Analysis.Alarm}}
	}

	for i := range s.Members {
		m := &s.Members[i]
		if !listsAlarms {
			report := peerapi.Report{Member: m.ID, Version: m.Version, Bake: m.Bake, Damaged: m.Damaged}
			s.Alarms = append(s.Alarms, situation.MemberAlarms(&report)...)
		}

		switch {
		case m.NotServing != "":
		case situation.Restarting(m):
			m.NotServing = reasons.NotBackYet
		case !m.Healthy:
			m.NotServing = reasons.MemberUnhealthy
		}
	}

	if s.Run != nil && s.Run.Message == "" && s.Status == string(tracking.Failed) {
		cause, _, _ := strings.Cut(strings.TrimPrefix(deref(s.FinalState), "failed: "), ". Now: ")
		s.Run.Message = cause
	}
	if s.Rollback == nil && !s.Stale {
		s.Rollback = scriptedRollback(s)
	}
}

// scriptedRollback returns the rollback to the previous version that the members in s keep.
func scriptedRollback(s *upgrade.Status) *api.StatusRollback {
	rollback := &api.StatusRollback{Members: []string{}, Cannot: []string{}}
	if s.Run != nil {
		rollback.To = deref(s.Run.BackTo)
	}
	for _, m := range s.Members {
		rollback.To = cmp.Or(rollback.To, deref(m.Previous))
	}

	for _, m := range s.Members {
		switch {
		case rollback.To == "" || m.Version == rollback.To:
		case deref(m.Previous) == rollback.To:
			rollback.Members = append(rollback.Members, m.ID)
		default:
			rollback.Cannot = append(rollback.Cannot, m.ID)
		}
	}
	return rollback
}

func (f *fakeServer) unreachable(host string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.down[member12(host)] {
		return fmt.Errorf("dial tcp %s: %w", host, syscall.ECONNREFUSED)
	}
	return nil
}
