package upgradecmd

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
)

// A crowd generates the documents of a large fleet in three zones. Its first member leads, and one in a hundred is
// unreachable.
type crowd struct {
	n     int
	waves string
	long  bool // IDs of 64 bytes
	sick  bool // every member that can has something wrong with it, and the server lists all members in its texts
}

func (c crowd) id(i int) string {
	if c.long {
		return fmt.Sprintf("provd-%s-%05d", strings.Repeat("x", 52), i+1)
	}
	return fmt.Sprintf("m%d", i+1)
}

func (c crowd) away(i int) bool { return i%100 == 99 }

func (c crowd) zone(i int) string {
	if c.sick {
		return fmt.Sprintf("rack-\x1b[2J-%d", i/20)
	}
	return fmt.Sprintf("eu-%d", 1+i*3/c.n)
}

// listed returns text as a server's message, which lists all members if c.sick is set.
func (c crowd) listed(text string) string {
	var b strings.Builder
	for i := 0; c.sick && i < c.n; i++ {
		b.WriteString(c.id(i) + " ")
	}
	return b.String() + text
}

// wavesAt returns the waves after done members have had their turns.
func (c crowd) wavesAt(done int) *api.Waves {
	w := &api.Waves{Rollout: tracking.Rollout{Waves: c.waves, ByZone: c.n > situation.MaxListed, MaxFailures: 5}}
	if !w.Rollout.ByZone {
		w.Rollout.MaxDown = "50%"
	}
	for left := c.n - 1; left > 0; left -= w.Sizes[len(w.Sizes)-1] {
		w.Sizes = append(w.Sizes, min(left, rollout.Size(w.Rollout, len(w.Sizes)+1, c.n)))
		if c.n-1-left <= done {
			w.Current = len(w.Sizes)
		}
		w.AtOnce = min(50, max(w.AtOnce, w.Sizes[len(w.Sizes)-1]))
	}
	w.Sizes, w.Left = append(w.Sizes, 1), time.Duration(2+(c.n-done)/max(w.AtOnce, 1))*12*time.Second
	if w.AtOnce == 50 {
		w.Notes = []string{"at most 50 at a time: a run cannot upgrade more members at once"}
	}
	return w
}

// status returns a status with done finished members and busy ones in flight. If fail is set, the 5th and the 8th have
// failed.
func (c crowd) status(state string, done, busy int, fail bool) api.Status {
	s := api.Status{Product: "provd", Status: state, ObservedAt: begun, ObservedBy: c.id(0), Versions: map[string]int{},
		Leader: &api.StatusLeader{Member: c.id(0)}, Fleet: &api.StatusFleet{}, Rollback: &api.StatusRollback{To: "4.11.2"},
		Run: &api.StatusRun{ID: "01JD7Q8Y7K3F", Kind: "upgrade", Plan: "5d1e90", From: "4.11.2", To: "4.12.0", StartedBy: "jane",
			Archive: "sha256:73cb38aaaaaaaaaaaa9ac0", SignedBy: []string{"9F2C11AB"}, BackTo: new("4.11.2")},
		Actions: map[string][]string{"none": {"stage", "rollback", "commit"}, "staged": {"start", "unstage"},
			"working": {"pause", "unstage"}, "finished": {"rollback", "commit", "unstage"},
			"failed": {"retry", "rollback", "unstage"}}[state]}
	began := !situation.Idle(s) && !situation.Staged(&s)
	if began {
		s.Waves, s.Run.StartedAt, s.Progress.Total = c.wavesAt(done), new(begun.Add(-72*time.Second)), c.n
	}
	if began && !fail {
		s.Waves.Rollout.MaxFailures = 0
	}
	if situation.Ended(&s) {
		s.Run.FinishedAt, s.Run.Result, s.Waves.Left = &begun, &state, 0
	}
	for i := range c.n {
		m := api.StatusMember{ID: c.id(i), Role: "member", Zone: c.zone(i), Healthy: !c.away(i), Version: "4.11.2", State: "pending",
			Holds: state != "staging" || i%3 == 0}
		switch turn := (i + c.n - 1) % c.n; {
		case c.away(i):
			m.Holds = false
			if state == "finished" {
				m.State, s.Progress.Skipped = "skipped", s.Progress.Skipped+1
			}
		case turn < done && fail && (turn == 4 || turn == 7 || c.sick && turn < 200):
			m.State, m.Reason = "failed", new("PutBack")
			m.Message = new("rolled back to 4.11.2: listen udp :67: bind: permission denied")
			s.Waves.Failed, s.Progress.Skipped = append(s.Waves.Failed, m.ID), s.Progress.Skipped+1
			if state == "finished" {
				m.Expected = "4.12.0"
			}
		case turn < done:
			m.State, m.Version, m.Previous, m.Took = "done", "4.12.0", new("4.11.2"), 12
			s.Rollback.Members, s.Progress.Done = append(s.Rollback.Members, m.ID), s.Progress.Done+1
		case turn < done+busy:
			m.State, m.Since = []string{"rejoining", "restarting", "prepared"}[turn%3], new(begun.Add(-time.Duration(turn%9)*time.Second))
			if m.State == "rejoining" {
				m.Version, m.Message = "4.12.0", new("healthy, and must stay healthy")
			}
			if c.sick {
				m.Healthy, m.Since = false, new(begun.Add(-time.Minute))
			}
		}
		if c.sick && state != "working" {
			c.sicken(&m, i)
		}
		s.Versions[m.Version]++
		s.Members = append(s.Members, m)
	}
	s.Members[0].Role = "leader"
	if state == "failed" {
		s.Run.Reason, s.Run.FailedMember = new("PutBack"), new(c.id(8))
		s.FinalState = new("failed: " + c.listed("4.12.0 does not start on "+c.id(8)))
	}
	if c.sick && state == "working" {
		s.Waiting = &tracking.Waiting{Reason: "TooManyDown", Message: c.listed("are down"), Since: begun, Do: "bring them back",
			Because: strings.Fields(c.listed(""))}
	}
	completeStatus(&s)
	return s
}

func (c crowd) sicken(m *api.StatusMember, i int) {
	files := []api.DataFile{{Path: "/var/lib/provd/copy", Version: "4.11.2", Size: 1e6, Written: begun}}
	m.Data = &api.StatusData{Copies: files}
	m.Certificate, m.Revoked, m.Bake = &begun, []string{"9F2C11AB"}, &api.StatusBake{Version: "4.12.0"}
	switch i % 4 {
	case 0:
		m.AtPath = api.AtPathOther
	case 1:
		m.Version, m.Expected = fmt.Sprintf("4.10.%d", i%50), "4.12.0"
	case 2:
		m.OnTrial = true
	}
}

func (c crowd) check(fails bool) *api.CheckReport {
	r := &api.CheckReport{Ready: !fails, Product: "provd", Version: "4.11.2"}
	for i := range c.n {
		id := c.id(i)
		r.Members = append(r.Members, api.MemberBrief{ID: id, Role: "member", Version: "4.11.2", Healthy: !c.away(i)})
		if c.away(i) {
			continue
		}
		r.Checks = append(r.Checks, api.Check{ID: "binary-path", Member: id, Severity: api.Blocker, Result: api.Pass, Title: "ok"})
		if fails && (i%12 == 5 || c.sick) {
			r.Checks = append(r.Checks, api.Check{ID: "dir-space", Member: id, Severity: api.Blocker, Result: api.Fail, Skippable: true,
				Title: "There is too little free space beside the binary.", Seen: fmt.Sprintf("%d MB are free, 76 MB are needed", i%70),
				Fix: api.Fix{Text: "free some space", Where: id}})
		}
		if i%25 == 3 || c.sick {
			warning := api.Check{ID: "clock-skew", Member: id, Severity: api.Warning, Result: api.Fail, Title: "The clock is 4.1s ahead."}
			if c.sick {
				warning.ID = fmt.Sprint("warning-", i%9)
			}
			r.Checks = append(r.Checks, warning)
		}
	}
	return r
}

func (c crowd) plan(fails bool) *api.PlanReport {
	w := c.wavesAt(0)
	p := &api.PlanReport{ID: "5d1e90", Product: "provd", From: "4.11.2", To: "4.12.0", Voters: c.n, Quorum: 1, Fleet: true, Ready: !fails,
		Limits: api.PlanLimits{Member: time.Hour, MinHealthy: 10 * time.Second}, Waves: w, Problems: screen.Problems(c.check(fails).Checks),
		Cost: []string{c.listed(fmt.Sprintf("%d members, up to %d at a time: a member's API is unavailable while it restarts (exec)",
			c.n, w.AtOnce))},
		Data: []string{"the server keeps no copy of its data"}, WayBack: "4.11.2 is kept next to the binary on every member"}
	for turn := range c.n {
		i := (turn + 1) % c.n
		step := api.PlanStep{Member: c.id(i), Zone: c.zone(i), From: "4.11.2", To: "4.12.0", Because: "not leading"}
		switch {
		case i == 0:
			step.Because = "is the leader, so it goes last"
		case c.away(i):
			step.Because = "does not answer: skipped unless it is back in time"
		case c.sick:
			step.From = fmt.Sprintf("4.10.%d", i%50)
		}
		p.Steps = append(p.Steps, step)
	}
	w.Current = 0
	return p
}

// becomes returns a script change that replaces the status with s.
func becomes(after string, s api.Status, lines ...map[string]any) change {
	c := change{After: after, Lines: lines}
	members := s.Members
	s.Members = nil
	data, _ := json.Marshal(s)
	_ = json.Unmarshal(data, &c.Status)
	delete(c.Status, "transcript")
	c.Status["members"] = members
	return c
}

// run scripts an upgrade with the given number of steps, in which two members fail.
func (c crowd) run(steps int, end string) (all []change) {
	before := 0
	for step := range steps {
		done := c.n * step / steps
		s, lines := c.status("working", done, min(c.wavesAt(done).AtOnce, max(done, 1)), true), []map[string]any(nil)
		for _, m := range s.Members[before+1 : done+1] {
			if m.State == "failed" {
				lines = append(lines, map[string]any{"member": m.ID, "type": "member.tolerated",
					"text": "failure 1 of 5 tolerated; the run goes on without it: " + *m.Message})
			} else if len(lines) < 48 {
				lines = append(lines, map[string]any{"member": m.ID, "type": "member.done", "text": "4.12.0 in 12s"})
			}
		}
		all, before = append(all, becomes("12s", s, lines...)), done
	}
	return append(all, becomes("12s", c.status(end, c.n, 0, true)))
}

// A crowdScreen is a command and its server's responses.
type crowdScreen struct {
	name, line, stdin string
	play              func(*script)
}

func (c crowd) screens(steps int) []crowdScreen {
	is := func(state string, done, busy int, fail bool) func(*script) {
		return func(s *script) { s.Begin = becomes("", c.status(state, done, busy, fail)) }
	}
	checks := func(fails bool) func(*script) {
		return func(s *script) { s.Check, s.Plan = c.check(fails), c.plan(fails) }
	}
	third, flags := c.n/3, " --waves "+c.waves
	working, finished := is("working", third, c.wavesAt(third).AtOnce, true), is("finished", c.n, 0, false)
	return []crowdScreen{
		{"idle", "status", "", is("none", c.n, 0, false)},
		{"staging", "status", "", is("staging", 0, 0, false)},
		{"working", "status", "", working},
		{"finished", "status", "", finished},
		{"tolerated", "status", "", is("finished", c.n, 0, true)},
		{"failed", "status", "", is("failed", third, 0, true)},
		{"plan", "plan" + flags, "", checks(false)},
		{"plan-refused", "plan" + flags, "", checks(true)},
		{"check", "check", "", checks(false)},
		{"check-refused", "check", "", checks(true)},
		{"file-refused", "./provd-4.12.0.zip", "", func(s *script) { checks(true)(s); is("none", 0, 0, false)(s) }},
		{"pause", "pause", "", working},
		{"unstage", "unstage", "n\n", working},
		{"rollback-now", "rollback --now", "n\n", working},
		{"rollback", "rollback" + flags, "n\n", finished},
		{"commit", "commit", "n\n", finished},
		{"run", "start --watch" + flags, "", func(s *script) { is("staged", 0, 0, false)(s); s.Run = c.run(steps, "finished") }},
	}
}
