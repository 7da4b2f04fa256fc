package situation

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

func TestLateRollbackFindings(t *testing.T) {
	degraded := &api.StatusAnalysis{Evidence: tracking.Analysis{Version: "1.1.0"}, Degraded: []string{"m1"}}
	tests := []struct {
		name      string
		members   int
		actions   []string
		analysis  *api.StatusAnalysis
		want, not string
	}{
		{name: "degraded before it rolled back", members: 1, analysis: degraded, want: "crashed", not: "is degraded"},
		{name: "nothing to unstage", members: 1, want: "until a release is staged", not: "unstage"},
		{name: "another member still runs it", members: 2, actions: []string{"unstage"},
			want: "m1 runs 1.0.0 instead of 1.1.0", not: "stay on"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			status := upgraded(test.members)
			status.RolledBack = "1.1.0"
			status.Actions = test.actions
			status.Analysis = test.analysis
			member := &status.Members[0]
			member.Version = "1.0.0"
			member.Expected = "1.1.0"
			member.Bake = &api.StatusBake{Version: "1.1.0", Alarm: "1.1.0 crashed 3 times"}

			got := fmt.Sprint(Of(&status, status.ObservedAt))

			if !strings.Contains(got, test.want) || strings.Contains(got, test.not) {
				t.Errorf("got %s, want %q and not %q", got, test.want, test.not)
			}
		})
	}
}
