package decide

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// lastTurn is a run in which the leader m1 is prepared for its turn, and waits for the trial of a successor.
func lastTurn() View {
	v := watching("m2", "m3")
	v.Run.Turns = []tracking.Turn{{
		Member: "m1", Attempt: 1, State: tracking.Prepared, Budget: time.Hour, Digest: "new", OldBoot: "b1",
		LeaderTrial: v.Run.Takeover,
	}}
	return v
}

// An older leader preserves Turn.LeaderTrial as an unknown field, and would never end the trial.
func TestTakeoverInTheLeadersTrial(t *testing.T) {
	takeOver := func(v *View, id string, released bool) {
		v.lead(id)
		leader := *v
		leader.Self, leader.Boot = id, v.Reports[id].Boot
		next := leader.Coordinate().Run
		if released {
			next.Turns = v.Run.Turns
		}
		v.Run = next
	}
	for name, c := range map[string]struct {
		m2Released, thenM3 bool
		want               action // of the old leader
	}{
		"a leader that knows the trial":           {false, false, ActNothing},
		"two leaders that know the trial":         {false, true, ActNothing},
		"an older leader":                         {true, false, ActRequestRestart},
		"a later leader does not resume the wait": {true, true, ActRequestRestart},
	} {
		v := lastTurn()
		if takeOver(&v, "m2", c.m2Released); c.thenM3 {
			takeOver(&v, "m3", false)
		}
		if got := Next(v).Do; got != c.want {
			t.Errorf("%s: m1 does %q, want %q", name, got, c.want)
		}
	}
}

func TestDamagedMemberIsNoSuccessor(t *testing.T) {
	refused := outcome{Turns: "m1:prepared", Waiting: " " + reasons.HandOverRefused + " m1"}
	for name, c := range map[string]struct {
		damaged   []string
		forgotten []string
		earlier   bool // the marks are those of earlier processes
		want      outcome
	}{
		"the first is damaged":     {damaged: []string{"m2"}, want: outcome{Turns: "m1:prepared to m3"}},
		"the second is damaged":    {damaged: []string{"m3"}, want: outcome{Turns: "m1:prepared to m2"}},
		"both are damaged":         {damaged: []string{"m2", "m3"}, want: refused},
		"one of those is excluded": {damaged: []string{"m2", "m3"}, forgotten: []string{"m3"}, want: refused},
		"the mark is outdated":     {damaged: []string{"m2"}, earlier: true, want: outcome{Turns: "m1:prepared to m2"}},
	} {
		v := lastTurn()
		v.Plan.Forgotten = c.forgotten
		c.want.Do = ActSwap
		c.want.Status = tracking.Working
		for _, id := range c.damaged {
			v.report(id, func(r *tracking.Report) {
				r.Standing = (tracking.Standing{Boot: r.Boot, Damaged: "its checksum differs"})
				if c.earlier {
					r.Standing.Boot = "earlier"
				}
			})
		}
		tries := 3 // each goes to the next candidate
		if c.earlier {
			tries = 1
		}
		for v.Local.TransferAttempts = range tries {
			if got := outcomeOf(v); got != c.want {
				t.Errorf("%s, try %d: %+v, want %+v", name, v.Local.TransferAttempts+1, got, c.want)
			}
		}
	}
}

func TestLeaderPlanDescribe(t *testing.T) {
	const trial, none = "the last voter is upgraded only after 2 has passed", "2 has no trial as the leader, because "
	released := func(id string) func(*View) {
		return func(v *View) {
			v.lead(id)
			v.report(id, func(r *tracking.Report) { r.Features = nil })
		}
	}
	for name, c := range map[string]struct {
		plan LeaderPlan
		edit func(*View)
		want string
	}{
		"this member leads":       {want: trial},
		"another member leads":    {edit: func(v *View) { v.lead("m2") }, want: trial},
		"no own report yet":       {edit: released("m1"), want: trial},
		"an older leader":         {edit: released("m2"), want: none + "the leader m2 has an earlier version"},
		"no leader":               {edit: func(v *View) { v.lead("") }, want: "no leader is known"},
		"skipped":                 {plan: LeaderPlan{Skip: []string{api.CheckCanary}}, want: none + "canary analysis is skipped"},
		"only this trial skipped": {plan: LeaderPlan{Skip: []string{api.CheckLeaderTrial}}, want: none + "that trial is skipped"},
		"fixed leadership":        {plan: LeaderPlan{Fixed: true}, want: none + "leadership cannot be transferred"},
		"no automatic rollback":   {plan: LeaderPlan{NoRollback: true}, want: none + "the server's start limit"},
		"an older target":         {plan: LeaderPlan{Earlier: true}, want: none + "it has an earlier version"},
	} {
		v := watching()
		c.plan.To = "2"
		if c.edit != nil {
			c.edit(&v)
		}
		if got := c.plan.Describe(&v)[0]; !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %q, want %q at its beginning", name, got, c.want)
		}
	}
}

func TestPlanStatesTheLengthOfTheLeadersTrial(t *testing.T) {
	for _, c := range []struct {
		minHealthy, memberTimeout time.Duration
		want                      string
	}{
		{3 * time.Second, time.Hour, "takes 3s, or longer while it waits for client requests"},
		{10 * time.Second, time.Hour, "takes 10s, or up to 1m0s if the old leader serves clients"},
		{10 * time.Second, 40 * time.Second, "takes 10s, or up to 32s if the old leader serves clients"},
		{160 * time.Second, time.Hour, "takes 2m40s"},
	} {
		v := watching()
		plan := LeaderPlan{Rules: tracking.Rules{MinHealthy: c.minHealthy, MemberTimeout: c.memberTimeout}}
		if got := plan.Describe(&v); !slices.Contains(got, "the leader's trial "+c.want) {
			t.Errorf("%q lacks %q", got, c.want)
		}
	}
}

// After an election, the last voter may have an older library version, which would not wait for a trial.
func TestOlderLastVoterIsReported(t *testing.T) {
	for _, released := range []bool{false, true} {
		v := watching("m1", "m2")
		if released {
			v.report("m3", func(r *tracking.Report) { r.Features = nil })
		}
		r := v.Draft()
		v.grantTo(&r, "m3", 2, 3)
		warned := slices.ContainsFunc(r.Log, func(l tracking.Line) bool {
			return l.Type == LineWarning && l.Member == "m3"
		})
		if trial := r.Turn("m3").LeaderTrial != 0; trial == released || warned != released {
			t.Errorf("released %v: trial %v, warning %v", released, trial, warned)
		}
	}
}
