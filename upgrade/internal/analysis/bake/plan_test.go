package bake_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/bake"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

func TestPlanListsLimitations(t *testing.T) {
	const (
		rolledBack = "rolled back once"
		alarm      = "only raises the alarm"
		earlier    = "earlier version of the library, m2 cannot"
	)
	current := tracking.Report{Version: "1.0.0", Boot: "b", FeaturesOf: "b", Features: []string{features.Bake}}
	released := tracking.Report{Version: "1.0.0", Boot: "b"}
	for name, c := range map[string]struct {
		plan bake.Plan
		m2   tracking.Report
		want []string // a part of each sentence
	}{
		"plain":                        {bake.Plan{Copies: true}, current, []string{"1.1.0 is monitored for 1h0m0s, and " + rolledBack}},
		"to an earlier library":        {bake.Plan{OlderLibrary: true}, current, []string{"is not monitored"}},
		"a negative StartLimit":        {bake.Plan{NoRollback: true}, released, []string{alarm + ", since the server's start limit"}},
		"an earlier member":            {bake.Plan{}, released, []string{rolledBack, earlier}},
		"an earlier member and copies": {bake.Plan{Copies: true}, released, []string{rolledBack, earlier, alarm}},
	} {
		c.plan.Length = time.Hour
		c.plan.To = "1.1.0"
		got := c.plan.Describe(&decide.View{Self: "m1", Members: []cluster.Member{{ID: "m1"}, {ID: "m2"}},
			Reports: map[string]tracking.Report{"m1": current, "m2": c.m2}})
		ok := len(got) == len(c.want)
		for i := 0; ok && i < len(got); i++ {
			ok = strings.Contains(got[i], c.want[i])
		}
		if !ok {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
