package planning

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// The plan says whether the release gets a trial as the leader, and otherwise why not.
func TestLeaderPlanDescribe(t *testing.T) {
	const (
		trial = "the last voter is upgraded only after 2 has passed"
		none  = "2 has no trial as the leader, because "
	)

	for name, c := range map[string]struct {
		plan   LeaderPlan
		leader string
		want   string // the beginning of the first sentence
	}{
		"this member leads":    {leader: "m1", want: trial},
		"another member leads": {leader: "m2", want: trial},
		"no leader":            {leader: "", want: "no leader is known"},

		"skipped": {
			leader: "m1",
			plan:   LeaderPlan{Skip: []string{api.CheckCanary}},
			want:   none + "canary analysis is skipped",
		},
		"only this trial skipped": {
			leader: "m1",
			plan:   LeaderPlan{Skip: []string{api.CheckLeaderTrial}},
			want:   none + "that trial is skipped",
		},
		"fixed leadership": {
			leader: "m1",
			plan:   LeaderPlan{Fixed: true},
			want:   none + "leadership cannot be transferred",
		},
		"no automatic rollback": {
			leader: "m1",
			plan:   LeaderPlan{NoRollback: true},
			want:   none + "the server's start limit",
		},
	} {
		v := voters(c.leader, "m1", "m2", "m3")
		c.plan.To = "2"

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
		v := voters("m1", "m1", "m2", "m3")
		plan := LeaderPlan{Rules: tracking.Rules{MinHealthy: c.minHealthy, MemberTimeout: c.memberTimeout}}

		got := plan.Describe(&v)

		if want := "the leader's trial " + c.want; !slices.Contains(got, want) {
			t.Errorf("the plan says %q, want %q in it", got, want)
		}
	}
}
