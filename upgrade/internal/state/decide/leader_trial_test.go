package decide

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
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

// The last voter keeps waiting for the trial when leadership moves.
func TestTakeoverInTheLeadersTrial(t *testing.T) {
	takeOver := func(v *View, id string) {
		v.lead(id)
		leader := *v
		leader.Self = id
		leader.Boot = v.Reports[id].Boot
		v.Run = leader.Coordinate().Run
	}

	for name, c := range map[string]struct {
		elections func(*View)
		want      action // of the old leader
	}{
		"one election": {
			elections: func(v *View) { takeOver(v, "m2") },
			want:      ActNothing,
		},
		"two elections": {
			elections: func(v *View) {
				takeOver(v, "m2")
				takeOver(v, "m3")
			},
			want: ActNothing,
		},
	} {
		v := lastTurn()
		c.elections(&v)

		if got := Next(v).Do; got != c.want {
			t.Errorf("%s: m1 does %q, want %q", name, got, c.want)
		}
	}
}

// The leader never chooses a damaged replica as its successor, although each attempt goes to the next candidate.
func TestDamagedMemberIsNoSuccessor(t *testing.T) {
	refused := writesWait("m1:prepared", " "+reasons.HandOverRefused+" m1")

	for name, c := range map[string]struct {
		damaged  []string
		excluded []string
		want     outcome
	}{
		"the first is damaged":  {damaged: []string{"m2"}, want: writesTurns("m1:prepared to m3")},
		"the second is damaged": {damaged: []string{"m3"}, want: writesTurns("m1:prepared to m2")},
		"both are damaged":      {damaged: []string{"m2", "m3"}, want: refused},

		"one of those is excluded": {damaged: []string{"m2", "m3"}, excluded: []string{"m3"}, want: refused},
	} {
		v := lastTurn()
		v.Plan.Forgotten = c.excluded
		for _, id := range c.damaged {
			v.report(id, func(r *runstate.Report) {
				r.Standing = runstate.Standing{Boot: r.Boot, Damaged: "its checksum differs"}
			})
		}

		for attempts := range 3 {
			v.Local.TransferAttempts = attempts
			if got := outcomeOf(v); got != c.want {
				t.Errorf("%s, after %d attempts: got %+v, want %+v", name, attempts, got, c.want)
			}
		}
	}
}

// Damage that an earlier process has reported does not keep a member from being the successor.
func TestOutdatedDamageIsIgnored(t *testing.T) {
	v := lastTurn()
	v.report("m2", func(r *runstate.Report) {
		r.Standing = runstate.Standing{Boot: "earlier", Damaged: "its checksum differs"}
	})

	want := writesTurns("m1:prepared to m2")
	if got := outcomeOf(v); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// The plan says whether the release gets a trial as the leader, and otherwise why not.
func TestLeaderPlanDescribe(t *testing.T) {
	const (
		trial = "the last voter is upgraded only after 2 has passed"
		none  = "2 has no trial as the leader, because "
	)

	for name, c := range map[string]struct {
		plan LeaderPlan
		edit func(*View)
		want string // the beginning of the first sentence
	}{
		"this member leads":    {want: trial},
		"another member leads": {edit: func(v *View) { v.lead("m2") }, want: trial},
		"no leader":            {edit: func(v *View) { v.lead("") }, want: "no leader is known"},

		"skipped": {
			plan: LeaderPlan{Skip: []string{api.CheckCanary}},
			want: none + "canary analysis is skipped",
		},
		"only this trial skipped": {
			plan: LeaderPlan{Skip: []string{api.CheckLeaderTrial}},
			want: none + "that trial is skipped",
		},
		"fixed leadership": {
			plan: LeaderPlan{Fixed: true},
			want: none + "leadership cannot be transferred",
		},
		"no automatic rollback": {
			plan: LeaderPlan{NoRollback: true},
			want: none + "the server's start limit",
		},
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
		{
			minHealthy:    3 * time.Second,
			memberTimeout: time.Hour,
			want:          "takes 3s, or longer while it waits for client requests",
		},
		{
			minHealthy:    10 * time.Second,
			memberTimeout: time.Hour,
			want:          "takes 10s, or up to 1m0s if the old leader serves clients",
		},
		{
			minHealthy:    10 * time.Second,
			memberTimeout: 40 * time.Second,
			want:          "takes 10s, or up to 32s if the old leader serves clients",
		},
		{
			minHealthy:    160 * time.Second,
			memberTimeout: time.Hour,
			want:          "takes 2m40s",
		},
	} {
		v := watching()
		plan := LeaderPlan{Rules: tracking.Rules{MinHealthy: c.minHealthy, MemberTimeout: c.memberTimeout}}

		got := plan.Describe(&v)

		if want := "the leader's trial " + c.want; !slices.Contains(got, want) {
			t.Errorf("the plan says %q, want %q in it", got, want)
		}
	}
}
