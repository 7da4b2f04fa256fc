package successor_test

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func everyMemberServes(*Replica) (bool, error) { return true, nil }

// wantTrials follows a good release through three members, and checks the lengths of the trials of canary and leader.
func wantTrials(t *testing.T, c *Replicated, canary, leader time.Duration) {
	t.Helper()
	const tolerance = 3 * time.Second

	restarted := c.AwaitLine("m2", "member.rejoining").At
	canaryTook := c.AwaitLine("m2", "member.accepted").At.Sub(restarted)
	if (canaryTook - canary).Abs() > tolerance {
		t.Errorf("the canary's trial took %v, want %v", canaryTook, canary)
	}

	transferred := awaitTransfer(c)
	leaderTook := c.AwaitLine("m2", "leader.accepted").At.Sub(transferred)
	if (leaderTook - leader).Abs() > tolerance {
		t.Errorf("the leader's trial took %v, want %v", leaderTook, leader)
	}

	c.WantEnd("", "", AllNew)
}

func TestLongerMinHealthyNeverShortensTrials(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	tests := map[string]struct {
		edit       func(*upgrade.Config)
		wantCanary time.Duration
		wantLeader time.Duration
		wantPlan   string
	}{
		"below the default": {
			edit:       minHealthy(9 * time.Second),
			wantCanary: 9 * time.Second,
			wantLeader: 9 * time.Second,
			wantPlan:   "a MinHealthy below 10s also shortens the canary's trial, to 9s",
		},
		"the default": {
			edit:       minHealthy(10 * time.Second),
			wantCanary: time.Minute,
			wantLeader: time.Minute,
			wantPlan:   "a canary that serves clients stays on trial for 1m0s",
		},
		"above it": {
			edit:       minHealthy(35 * time.Second),
			wantCanary: time.Minute,
			wantLeader: time.Minute,
			wantPlan:   "a canary that serves clients stays on trial for 1m0s",
		},
		"above a minute": {
			edit:       minHealthy(160 * time.Second),
			wantCanary: 160 * time.Second,
			wantLeader: 160 * time.Second,
			wantPlan:   "a trial takes 2m40s; failing requests prolong it",
		},
		"with a tight ConfirmTimeout": {
			edit: func(c *upgrade.Config) {
				c.MinHealthy = 10 * time.Second
				c.ConfirmTimeout = 20 * time.Second
			},
			wantCanary: 16 * time.Second,
			wantLeader: time.Minute,
			wantPlan:   "a canary that serves clients stays on trial for 16s",
		},
		"with a tight MemberTimeout": {
			edit: func(c *upgrade.Config) {
				c.MinHealthy = 10 * time.Second
				c.MemberTimeout = 40 * time.Second
			},
			wantCanary: 16 * time.Second,
			wantLeader: 32 * time.Second,
			wantPlan:   "a trial takes 10s, or up to 16s on a member",
		},
	}
	for name, tc := range tests {
		InBubble(t, name, func(t *testing.T) {
			c := NewReplicated(t, App{Request: everyMemberServes, Edit: tc.edit}, "m1", "m2", "m3")
			Stage(t, c.At("m1"), "1.1.0")
			wantInPlan(c, api.CheckOptions{}, tc.wantPlan)

			c.Start("m1", upgrade.StartOptions{})
			wantTrials(t, c, tc.wantCanary, tc.wantLeader)
		})
	}
}
