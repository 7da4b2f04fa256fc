package httpapi_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A pageFake is an Upgrader whose status the test sets.
type pageFake struct {
	*fake
	mu     sync.Mutex
	status upgrade.Status
	plan   api.PlanReport
	no     error // returned by Start
	past   []tracking.Ending
	starts chan upgrade.StartOptions
}

func newShown(s upgrade.Status) *pageFake {
	f := &pageFake{fake: staged(), starts: make(chan upgrade.StartOptions, 8), past: pastRuns()}
	f.show(s)
	return f
}

// show makes s the status, and wakes the page's poll.
func (f *pageFake) show(s upgrade.Status) {
	f.set("", func(r *runstate.Run) {
		s.Schema, s.ObservedAt, s.Revision = api.StatusSchema, time.Now(), r.Rev+1
		f.mu.Lock()
		defer f.mu.Unlock()
		f.status = withDerivedFields(s)
	})
}

// withDerivedFields returns s with the fields that a server derives from the others, unless they are set.
func withDerivedFields(s upgrade.Status) upgrade.Status {
	s.Members = slices.Clone(s.Members)
	for i := range s.Members {
		m := &s.Members[i]
		switch {
		case m.NotServing != "":
		case situation.Restarting(m):
			m.NotServing = reasons.NotBackYet
		case !m.Healthy:
			m.NotServing = reasons.MemberUnhealthy
		}
	}

	if s.Alarms == nil {
		s.Alarms = alarmsOf(&s)
	}
	if s.Rollback == nil {
		s.Rollback = rollbackOf(&s)
	}
	return s
}

// alarmsOf returns the alarms of canary analysis and of the members in s.
func alarmsOf(s *upgrade.Status) []api.Alarm {
	var alarms []api.Alarm
	if a := s.Analysis; a != nil && a.Alarm != "" {
		alarms = append(alarms, api.Alarm{Source: situation.AlarmCanary, Version: a.Evidence.Version, Text: a.Alarm})
	}
	for _, m := range s.Members {
		report := peerapi.Report{Member: m.ID, Version: m.Version, Bake: m.Bake, Damaged: m.Damaged}
		alarms = append(alarms, situation.MemberAlarms(&report)...)
	}
	return alarms
}

// rollbackOf returns the rollback to the version that the run in s began with, or else to a member's previous version.
func rollbackOf(s *upgrade.Status) *api.StatusRollback {
	rollback := &api.StatusRollback{}
	if s.Run != nil && s.Run.BackTo != nil {
		rollback.To = *s.Run.BackTo
	}
	for _, m := range s.Members {
		if rollback.To == "" && m.Previous != nil {
			rollback.To = *m.Previous
		}
		if rollback.To != "" && m.Version != rollback.To {
			rollback.Members = append(rollback.Members, m.ID)
		}
	}
	return rollback
}

func (f *pageFake) Status(context.Context) (upgrade.Status, error) {
	if err := f.called("status"); err != nil {
		return upgrade.Status{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.status
	s.ObservedAt = time.Now()
	return s, nil
}

// Plan reports that a skippable check passes once it is skipped.
func (f *pageFake) Plan(_ context.Context, o api.CheckOptions) (api.PlanReport, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.plan
	p.Problems = slices.DeleteFunc(slices.Clone(p.Problems), func(c api.Check) bool { return slices.Contains(o.Skip, c.ID) })
	p.Ready, p.ID = len(p.Problems) == 0, p.ID+o.Rollout.Waves
	return p, f.called("plan")
}

func (f *pageFake) History(context.Context) ([]tracking.Ending, error) { return f.past, nil }

func pastRuns() []tracking.Ending {
	const day = 24 * time.Hour
	return []tracking.Ending{
		{ID: "h2", Kind: "upgrade", By: "admin", From: "0.9.0", To: "1.0.0", Started: *ago(2*day + 44*time.Second), Ended: *ago(2 * day),
			Result: "finished", Note: tracking.Note{Reason: "ticket 4711", LocalUser: "deploy"}},
		{ID: "h1", Kind: "upgrade", By: "admin", From: "0.9.0", To: "0.9.1", Started: *ago(9*day + 6*time.Second), Ended: *ago(9 * day),
			Result: "failed", Text: "failed: m2 rolled back to 0.9.0: 0.9.1 exited 3 times."},
	}
}

// setPlan sets the result of Plan and the error of Start.
func (f *pageFake) setPlan(plan api.PlanReport, no error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.plan, f.no = plan, no
}

func (f *pageFake) Start(_ context.Context, o upgrade.StartOptions) (string, error) {
	f.starts <- o
	f.mu.Lock()
	defer f.mu.Unlock()
	return "r1", f.no
}

func (f *pageFake) Restart(context.Context, api.RestartOptions) (string, error) { return "s1", nil }

// turn returns a turn with the given times, in seconds before now. 0 means not yet.
func turn(began, left, back, ended float64) *api.StatusTurn {
	at := func(s float64) time.Time {
		if s == 0 {
			return time.Time{}
		}
		return *ago(time.Duration(s * float64(time.Second)))
	}
	return &api.StatusTurn{Began: at(began), Left: at(left), Back: at(back), Ended: at(ended)}
}

// fleetState is a fleet of n in three zones, of which the first done have the new version, and the next busy are on
// trial.
func fleetState(n, done, busy int) upgrade.Status {
	s := pageStates()["working"]
	s.Product, s.Members, s.Fleet, s.Left = "shop", nil, &api.StatusFleet{CatchingUp: []string{}}, 4*time.Minute
	s.Progress = api.Progress{Done: done, Total: n}
	s.Waves = &api.Waves{Rollout: tracking.Rollout{Waves: "1,5%,25%"}, Sizes: []int{1, 50, 250, 250, 250, 198, 1}, Current: 4}
	for i := range n {
		m := upgrade.StatusMember{ID: fmt.Sprintf("m%d", i+1), Role: "member", Healthy: true, Version: "1.0.0", State: "pending",
			Zone: []string{"east", "north", "west"}[i*3/n]}
		switch {
		case i < done:
			m.Version, m.State, m.Took, m.Turn = "1.1.0", "done", 14, turn(40, 37, 36, 26)
		case i < done+busy:
			m.Version, m.State, m.Since, m.Turn = "1.1.0", "rejoining", ago(time.Second), turn(9, 6-float64(i%4)/2, 3, 0)
		}
		s.Members = append(s.Members, m)
	}
	return s
}

func ago(d time.Duration) *time.Time { return new(time.Now().Add(-d)) }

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
	lines := func(texts ...string) api.StatusTranscript {
		t := api.StatusTranscript{Total: len(texts)}
		for i, text := range texts {
			t.Lines = append(t.Lines, tracking.Line{Seq: i + 1, At: time.Now().Add(time.Duration(i-len(texts)) * 7 * time.Second), Member: text[:2], Type: "member.moved", Text: text})
		}
		return t
	}
	base := func(status string, actions ...string) upgrade.Status {
		return upgrade.Status{
			MaxArchive: 1 << 20,
			ObservedBy: "m1", Product: "raftkvd", Status: status, Actions: actions, ProgramPath: "/opt/raftkvd/raftkvd",
			Run:      &api.StatusRun{ID: "r1", Kind: "upgrade", From: "1.0.0", To: "1.1.0", StartedBy: "admin", StartedAt: ago(40 * time.Second), SignedBy: []string{"8F12"}},
			Members:  members(nil),
			Progress: api.Progress{Total: 3}, Transcript: lines("m1 started the upgrade to 1.1.0", "m2 restarts into 1.1.0", "m2 runs 1.1.0, and is well"),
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
	none.Run, none.Transcript, none.Progress = nil, api.StatusTranscript{}, api.Progress{}
	none.Members = members(func(m1, m2, m3 *upgrade.StatusMember) {
		for _, m := range []*upgrade.StatusMember{m1, m2, m3} {
			m.Version, m.Previous = "1.1.0", new("1.0.0")
		}
	})
	all["none"] = none

	left := none
	left.Rollback = &api.StatusRollback{To: "1.2.0", Members: []string{"m1"}, Cannot: []string{}, Forward: true}
	left.Product = "left"
	all["left"] = left

	migrating := none
	migrating.Actions = []string{"stage"}
	migrating.Fleet = &api.StatusFleet{Oldest: "1.2.0", Migration: "1.2.0", CatchingUp: []string{}}
	migrating.Members = slices.Clone(none.Members)
	for i := range migrating.Members {
		migrating.Members[i].NotServing = reasons.Outdated
	}
	all["migrating"] = migrating

	staged := base("staged", "start", "unstage")
	staged.Progress, staged.Transcript = api.Progress{}, lines("m1 holds 1.1.0", "m2 holds 1.1.0", "m3 holds 1.1.0")
	staged.Members = members(func(m1, m2, m3 *upgrade.StatusMember) { m1.Holds, m2.Holds, m3.Holds = true, true, true })
	all["staged"] = staged

	working := base("working", "pause", "unstage")
	working.Run.BackTo, working.Progress.Done, working.Left = new("1.0.0"), 1, 20*time.Minute
	working.Members = members(func(m1, m2, m3 *upgrade.StatusMember) {
		m1.Reason = new("LeaderGoesLast")
		m2.Version, m2.State, m2.Took, m2.Away = "1.1.0", "done", 12, 1.3
		m3.State, m3.Since, m3.Until, m3.Healthy = "restarting", ago(3*time.Second), new(time.Now().Add(12*time.Minute)), false
		m2.Turn, m3.Turn, m2.Away = turn(20, 17, 16, 6), turn(6, 3, 0, 0), 600 // allows a start to take this long
	})
	all["working"] = working

	trial := working
	trial.Left, trial.Members = 20*time.Second, slices.Clone(working.Members)
	trial.Waiting = &tracking.Waiting{Gate: "C", Reason: "Soaking", Member: "m3", Message: "m3 is healthy",
		Until: time.Now().Add(7 * time.Second)}
	trial.Members[2] = upgrade.StatusMember{ID: "m3", Role: "voter", Healthy: true, Version: "1.1.0", State: "rejoining",
		Reason: new("Soaking"), Since: ago(3 * time.Minute), PutBackAt: new(time.Now().Add(2 * time.Minute)), Turn: turn(6, 4, 3, 0)}
	trial.Members[1].Away = 0.6
	all["trial"] = trial

	unready := trial
	unready.Members = slices.Clone(trial.Members)
	unready.Waiting = &tracking.Waiting{Gate: "C", Reason: "ServerNotReady", Member: "m3", Message: "m3 is not ready: no index", Do: "look"}
	unready.Members[2].Reason, unready.Members[2].Message = new("ServerNotReady"), new("m3 is not ready: no index")
	all["unready"] = unready

	killed := trial
	killed.Members = slices.Clone(trial.Members)
	killed.Members[2].Healthy, killed.Members[2].PutBackAt, killed.Members[2].Silent = false, nil, "nothing listens there"
	all["killed"] = killed

	paused := working
	paused.Paused, paused.Actions = &api.StatusPaused{By: "admin"}, []string{"resume", "unstage"}
	all["paused"] = paused

	wave := base("working", "pause", "unstage")
	wave.Run.BackTo, wave.Progress = new("1.0.0"), api.Progress{Done: 1, Skipped: 1, Total: 5}
	wave.Waves = &api.Waves{Rollout: tracking.Rollout{Waves: "1,3"}, Sizes: []int{1, 3, 1}, Current: 2, AtOnce: 3, Failed: []string{"m4"}}
	wave.Members = append(slices.Clone(working.Members), working.Members[2], working.Members[2])
	wave.Members[3] = upgrade.StatusMember{ID: "m4", Healthy: true, Version: "1.0.0", State: "failed", Message: new("put 1.0.0 back")}
	wave.Members[4].ID = "m5"
	all["wave"] = wave

	waiting := base("working", "pause", "unstage")
	waiting.Run.BackTo, waiting.Progress.Done = new("1.0.0"), 1
	waiting.Waiting = &tracking.Waiting{Gate: "A", Reason: "MemberUnhealthy", Member: "m3", Because: []string{"m2"}, Message: "m3 may not restart while m2 does not answer",
		Since: *ago(4 * time.Minute), Until: time.Now().Add(41 * time.Minute), Owner: "the time of m3", Do: "bring m2 back"}
	waiting.Members = members(func(m1, m2, m3 *upgrade.StatusMember) {
		m1.Reason = new("LeaderGoesLast")
		m2.Version, m2.State, m2.Healthy, m2.Ill = "1.1.0", "done", false, ago(4*time.Minute)
		m2.Silent, m1.Certificate = "connection refused", new(time.Now().Add(9*24*time.Hour))
		m3.Reason, m3.Message = new("MemberUnhealthy"), new("m3 may not restart while m2 does not answer")
	})
	all["waiting"] = waiting

	hangs := base("working", "pause", "unstage")
	hangs.Run.BackTo = new("1.0.0")
	hangs.Members = members(func(m1, m2, m3 *upgrade.StatusMember) {
		m1.Reason, m3.Reason = new("LeaderGoesLast"), new("OtherInFlight")
		m2.State, m2.Since, m2.Until, m2.Healthy = "restarting", ago(45*time.Second), new(time.Now().Add(7*time.Minute)), false
		m2.Turn, m2.PutBackAt, m2.ProgramPath = turn(48, 45, 0, 0), new(time.Now().Add(75*time.Second)), "/srv/my apps/raftkvd"
	})
	hangs.Waiting = &tracking.Waiting{Reason: "NotBackYet", Member: "m2", Message: "m2 is restarting, and does not answer", Do: "look"}
	all["hangs"] = hangs

	failed := base("failed", "retry", "rollback", "unstage")
	failed.Run.BackTo, failed.Run.Result, failed.Run.Reason, failed.Run.FailedMember = new("1.0.0"), new("failed"), new("PutBack"), new("m3")
	failed.Run.Message = "1.1.0 ended 3 times on m3, and 1.0.0 was put back there"
	failed.FinalState = new("failed: " + failed.Run.Message + ". Next: stage a release without that fault, of which the log of m3 may say more. Now: m1 1.0.0, m2 1.1.0, m3 1.0.0.")
	failed.Progress.Done, failed.Versions = 1, map[string]int{"1.0.0": 2, "1.1.0": 1}
	failed.Members = members(func(m1, m2, m3 *upgrade.StatusMember) {
		m2.Version, m2.State = "1.1.0", "done"
		m3.State, m3.Reason, m3.Message = "failed", new("PutBack"), new("1.1.0 ended 3 times, and 1.0.0 was put back")
		m2.Turn, m3.Turn = turn(30, 27, 26, 16), turn(16, 13, 12, 9)
		m3.Output = []string{"panic: <b>index</b> out of range", "", "goroutine 1 [running]:", "main.open()"}
	})
	all["failed"] = failed

	finished := base("finished", "rollback", "commit", "unstage")
	finished.Run.BackTo, finished.Run.Result, finished.Progress.Done = new("1.0.0"), new("finished"), 3
	finished.FinalState = new("finished: raftkvd 1.1.0 on m2, m3, m1 in 41 s")
	finished.Members = members(func(m1, m2, m3 *upgrade.StatusMember) {
		for _, m := range []*upgrade.StatusMember{m1, m2, m3} {
			m.Version, m.State, m.Previous = "1.1.0", "done", new("1.0.0")
		}
		m1.Role, m2.Role = "voter", "leader"
	})
	all["finished"] = finished

	without := finished
	without.Progress = api.Progress{Done: 2, Skipped: 1, Total: 3}
	without.Members = slices.Clone(finished.Members)
	without.Members[2].State = "skipped"
	without.Members[2].Version = ""
	all["without"] = without

	cancelled := base("none", "stage", "rollback")
	cancelled.Run.BackTo = new("1.0.0")
	cancelled.Run.Result = new("cancelled")
	cancelled.Members[1].Version = "1.1.0"
	all["cancelled"] = cancelled
	return all
}
