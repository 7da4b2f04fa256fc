package bake_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/bake"
)

func TestPlanListsLimitations(t *testing.T) {
	tests := map[string]struct {
		noRollback bool
		want       string
	}{
		"plain":                 {noRollback: false, want: "1.1.0 is monitored for 1h0m0s, and rolled back once"},
		"a negative StartLimit": {noRollback: true, want: "only raises the alarm, since the server's start limit"},
	}
	for name, tc := range tests {
		plan := bake.Plan{Length: time.Hour, To: "1.1.0", NoRollback: tc.noRollback}

		if got := plan.Describe(); !strings.Contains(got, tc.want) {
			t.Errorf("%s: Describe() = %q, want %q in it", name, got, tc.want)
		}
	}
}
