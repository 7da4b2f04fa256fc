package successor_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func everyMemberServes(*Replica) (bool, error) { return true, nil }

// wantTrials follows a good release through three members, and checks the lengths of the trials of canary and leader.
func wantTrials(t *testing.T, c *Replicated, canary, leader time.Duration) {
	t.Helper()
	const tolerance = 3 * time.Second

	began := c.AwaitLine("m2", "member.rejoining").At
	if took := c.AwaitLine("m2", "member.accepted").At.Sub(began); (took - canary).Abs() > tolerance {
		t.Errorf("the canary's trial took %v, want %v", took, canary)
	}

	began = transferred(c)
	if took := c.AwaitLine("m2", "leader.accepted").At.Sub(began); (took - leader).Abs() > tolerance {
		t.Errorf("the leader's trial took %v, want %v", took, leader)
	}
	c.WantEnd("", "", AllNew)
}

func TestLongerMinHealthyNeverShortensTrials(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const s = time.Second
	for name, tc := range map[string]struct {
		edit           func(*upgrade.Config)
		canary, leader time.Duration
		plan           string
	}{
		"below the default": {minHealthy(9 * s), 9 * s, 9 * s,
			"a MinHealthy below 10s also shortens the canary's trial, to 9s"},
		"the default":    {minHealthy(10 * s), 60 * s, 60 * s, "a canary that serves clients stays on trial for 1m0s"},
		"above it":       {minHealthy(35 * s), 60 * s, 60 * s, "a canary that serves clients stays on trial for 1m0s"},
		"above a minute": {minHealthy(160 * s), 160 * s, 160 * s, "a trial takes 2m40s; failing requests prolong it"},
		"with a tight ConfirmTimeout": {func(c *upgrade.Config) {
			c.MinHealthy = 10 * s
			c.ConfirmTimeout = 20 * s
		}, 16 * s, 60 * s, "a canary that serves clients stays on trial for 16s"},
		"with a tight MemberTimeout": {func(c *upgrade.Config) {
			c.MinHealthy = 10 * s
			c.MemberTimeout = 40 * s
		}, 16 * s, 32 * s, "a trial takes 10s, or up to 16s on a member"},
	} {
		InBubble(t, name, func(t *testing.T) {
			c := NewReplicated(t, App{Request: everyMemberServes, Edit: tc.edit}, "m1", "m2", "m3")
			Stage(t, c.At("m1"), "1.1.0")
			plan, err := c.At("m1").Plan(t.Context(), upgrade.CheckOptions{})
			c.Must(err)
			if !slices.ContainsFunc(plan.Cost, func(s string) bool { return strings.Contains(s, tc.plan) }) {
				t.Errorf("the plan %q lacks %q", plan.Cost, tc.plan)
			}

			c.Start("m1", upgrade.StartOptions{})
			wantTrials(t, c, tc.canary, tc.leader)
		})
	}
}

// Members with a short MinHealthy ask for short trials in journal and baseline, as older library versions do whenever
// MinHealthy is set.
func TestRulesOfTheRunKeepTrialsLong(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	InBubble(t, "started by the only member with the default", func(t *testing.T) {
		c := NewReplicated(t, App{Request: everyMemberServes, Edit: func(c *upgrade.Config) {
			if c.Cluster.Self() != "m3" {
				c.MinHealthy = 3 * time.Second
			}
		}}, "m1", "m2", "m3")
		c.Start("m3", upgrade.StartOptions{})
		wantTrials(t, c, time.Minute, time.Minute)
	})
}
