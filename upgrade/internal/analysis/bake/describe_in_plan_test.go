package bake_test

import (
	"slices"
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
	withBake := tracking.Report{Version: "1.0.0", Boot: "b", FeaturesOf: "b", Features: []string{features.Bake}}
	withoutBake := tracking.Report{Version: "1.0.0", Boot: "b"}

	tests := map[string]struct {
		plan bake.Plan
		m2   tracking.Report
		want []string // a part of each sentence
	}{
		"plain": {
			m2:   withBake,
			want: []string{"1.1.0 is monitored for 1h0m0s, and " + rolledBack},
		},
		"a negative StartLimit": {
			plan: bake.Plan{NoRollback: true},
			m2:   withoutBake,
			want: []string{alarm + ", since the server's start limit"},
		},
		"an earlier member": {
			m2:   withoutBake,
			want: []string{rolledBack, earlier},
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			plan := tc.plan
			plan.Length = time.Hour
			plan.To = "1.1.0"
			view := &decide.View{
				Self:    "m1",
				Members: []cluster.Member{{ID: "m1"}, {ID: "m2"}},
				Reports: map[string]tracking.Report{"m1": withBake, "m2": tc.m2},
			}

			got := plan.Describe(view)

			if !slices.EqualFunc(got, tc.want, strings.Contains) {
				t.Errorf("Describe() = %q, want sentences that contain %q", got, tc.want)
			}
		})
	}
}
