package httpapi_test

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A shown is an Upgrader with a status as a test has written it.
type shown struct {
	*fake
	mu     sync.Mutex
	status upgrade.Status
	plan   upgrade.PlanReport
	no     error // that a start gets
}

func newShown(s upgrade.Status) *shown {
	f := &shown{fake: staged()}
	f.show(s)
	return f
}

// show has the page told of s.
func (f *shown) show(s upgrade.Status) {
	f.set("", func(r *tracking.Run) {
		s.Schema, s.ObservedAt, s.Revision = upgrade.StatusSchema, time.Now(), r.Rev+1
		f.mu.Lock()
		defer f.mu.Unlock()
		f.status = s
	})
}

func (f *shown) Status(context.Context) (upgrade.Status, error) {
	if err := f.called("status"); err != nil {
		return upgrade.Status{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.status
	s.ObservedAt = time.Now()
	return s, nil
}

func (f *shown) Plan(context.Context, upgrade.CheckOptions) (upgrade.PlanReport, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.plan, f.called("plan")
}

// would has a start go so, or be refused.
func (f *shown) would(plan upgrade.PlanReport, no error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.plan, f.no = plan, no
}

func (f *shown) Start(context.Context, upgrade.StartOptions) (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return "r1", f.no
}

func some[T any](v T) *T { return &v }

func ago(d time.Duration) *time.Time { return some(time.Now().Add(-d)) }

// pageStates are a cluster of three in the states that the page has to show, as the members
// report them.
func pageStates() map[string]upgrade.Status {
	members := func(change func(m1, m2, m3 *upgrade.StatusMember)) []upgrade.StatusMember {
		all := []upgrade.StatusMember{
			{ID: "m1", URL: "https://127.0.0.1:9111", Role: "leader", Healthy: true, Version: "1.0.0", State: "pending"},
			{ID: "m2", URL: "https://127.0.0.1:9112", Role: "voter", Healthy: true, Version: "1.0.0", State: "pending"},
			{ID: "m3", URL: "https://127.0.0.1:9113", Role: "voter", Healthy: true, Version: "1.0.0", State: "pending"},
		}
		if change != nil {
			change(&all[0], &all[1], &all[2])
		}
		return all
	}
	lines := func(texts ...string) upgrade.StatusTranscript {
		t := upgrade.StatusTranscript{Total: len(texts)}
		for i, text := range texts {
			t.Lines = append(t.Lines, tracking.Line{Seq: i + 1, At: time.Now().Add(time.Duration(i-len(texts)) * 7 * time.Second), Member: text[:2], Type: "member.moved", Text: text})
		}
		return t
	}
	base := func(status string, actions ...string) upgrade.Status {
		return upgrade.Status{
			ObservedBy: "m1", Product: "raftkvd", Status: status, Actions: actions, ProgramPath: "/opt/raftkvd/raftkvd",
			Run:      &upgrade.StatusRun{ID: "r1", Kind: "upgrade", From: "1.0.0", To: "1.1.0", StartedBy: "admin", StartedAt: ago(40 * time.Second), SignedBy: []string{"8F12"}},
			Members:  members(nil),
			Progress: upgrade.Progress{Total: 3}, Transcript: lines("m1 started the upgrade to 1.1.0", "m2 restarts into 1.1.0", "m2 runs 1.1.0, and is well"),
		}
	}
	all := map[string]upgrade.Status{}
	offered := base("none", "commit")
	offered.Run, offered.Members[1].Bake = nil,
		&api.StatusBake{Version: "1.0.0", Until: time.Now().Add(time.Hour), Alarm: "1.0.0 crashed on m2"}
	offered.Feed = &api.StatusFeed{Latest: "1.1.0", Withdrawn: "1.0.0 was withdrawn: <b>loses</b> data",
		Policy: api.FeedPolicy{Mode: "notify"}}
	all["offered"] = offered

	none := base("none", "stage", "rollback", "commit")
	none.Run, none.Transcript, none.Progress = nil, upgrade.StatusTranscript{}, upgrade.Progress{}
	none.Members = members(func(m1, m2, m3 *upgrade.StatusMember) {
		for _, m := range []*upgrade.StatusMember{m1, m2, m3} {
			m.Version, m.Previous = "1.1.0", some("1.0.0")
		}
	})
	all["none"] = none

	staged := base("staged", "start", "unstage")
	staged.Progress, staged.Transcript = upgrade.Progress{}, lines("m1 holds 1.1.0", "m2 holds 1.1.0", "m3 holds 1.1.0")
	staged.Members = members(func(m1, m2, m3 *upgrade.StatusMember) { m1.Holds, m2.Holds, m3.Holds = true, true, true })
	all["staged"] = staged

	working := base("working", "pause", "unstage")
	working.Run.BackTo, working.Progress.Done = some("1.0.0"), 1
	working.Members = members(func(m1, m2, m3 *upgrade.StatusMember) {
		m1.Reason = some("LeaderGoesLast")
		m2.Version, m2.State, m2.Took, m2.Away = "1.1.0", "done", 12, 1.3
		m3.State, m3.Since, m3.Until, m3.Healthy = "restarting", ago(3*time.Second), some(time.Now().Add(12*time.Minute)), false
	})
	all["working"] = working

	wave := base("working", "pause", "unstage")
	wave.Run.BackTo, wave.Progress = some("1.0.0"), upgrade.Progress{Done: 1, Skipped: 1, Total: 5}
	wave.Waves = &api.Waves{Rollout: tracking.Rollout{Waves: "1,3"}, Sizes: []int{1, 3, 1}, Current: 2, AtOnce: 3, Failed: []string{"m4"}}
	wave.Members = append(slices.Clone(working.Members), working.Members[2], working.Members[2])
	wave.Members[3] = upgrade.StatusMember{ID: "m4", Healthy: true, Version: "1.0.0", State: "failed", Message: some("put 1.0.0 back")}
	wave.Members[4].ID = "m5"
	all["wave"] = wave

	waiting := base("working", "pause", "unstage")
	waiting.Run.BackTo, waiting.Progress.Done = some("1.0.0"), 1
	waiting.Waiting = &tracking.Waiting{Gate: "A", Reason: "MemberUnhealthy", Member: "m3", Because: []string{"m2"}, Message: "m3 may not restart while m2 does not answer",
		Since: *ago(4 * time.Minute), Until: time.Now().Add(41 * time.Minute), Owner: "the time of m3", Do: "bring m2 back"}
	waiting.Members = members(func(m1, m2, m3 *upgrade.StatusMember) {
		m1.Reason = some("LeaderGoesLast")
		m2.Version, m2.State, m2.Healthy, m2.Ill = "1.1.0", "done", false, ago(4*time.Minute)
		m2.Silent, m1.Certificate = "connection refused", some(time.Now().Add(9*24*time.Hour))
		m3.Reason, m3.Message = some("MemberUnhealthy"), some("m3 may not restart while m2 does not answer")
	})
	all["waiting"] = waiting

	hangs := base("working", "pause", "unstage")
	hangs.Run.BackTo = some("1.0.0")
	hangs.Members = members(func(m1, m2, m3 *upgrade.StatusMember) {
		m1.Reason, m3.Reason = some("LeaderGoesLast"), some("OtherInFlight")
		m2.State, m2.Since, m2.Until, m2.Healthy = "restarting", ago(3*time.Minute), some(time.Now().Add(7*time.Minute)), false
	})
	all["hangs"] = hangs

	failed := base("failed", "retry", "rollback", "unstage")
	failed.Run.BackTo, failed.Run.Result, failed.Run.Reason, failed.Run.FailedMember = some("1.0.0"), some("failed"), some("PutBack"), some("m3")
	failed.FinalState = some("failed: 1.1.0 ended 3 times on m3, and 1.0.0 was put back there. Next: stage a release without that fault, of which the log of m3 may say more. Now: m1 1.0.0, m2 1.1.0, m3 1.0.0.")
	failed.Progress.Done = 1
	failed.Members = members(func(m1, m2, m3 *upgrade.StatusMember) {
		m2.Version, m2.State = "1.1.0", "done"
		m3.State, m3.Reason, m3.Message = "failed", some("PutBack"), some("1.1.0 ended 3 times, and 1.0.0 was put back")
	})
	all["failed"] = failed

	finished := base("finished", "rollback", "commit", "unstage")
	finished.Run.BackTo, finished.Run.Result, finished.Progress.Done = some("1.0.0"), some("finished"), 3
	finished.FinalState = some("finished: raftkvd 1.1.0 on m2, m3, m1 in 41 s")
	finished.Members = members(func(m1, m2, m3 *upgrade.StatusMember) {
		for _, m := range []*upgrade.StatusMember{m1, m2, m3} {
			m.Version, m.State, m.Previous = "1.1.0", "done", some("1.0.0")
		}
		m1.Role, m2.Role = "voter", "leader"
	})
	all["finished"] = finished
	return all
}
