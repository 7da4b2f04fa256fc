package observation

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
)

func TestOf(t *testing.T) {
	const m = time.Minute
	tests := []struct {
		name  string
		facts Facts
		want  State
	}{
		{
			name:  "during the run",
			facts: Facts{Analyzed: true},
			want:  State{Observed: true, Left: 10 * m, Phase: consequence.Run},
		},
		{
			name:  "after it",
			facts: Facts{Analyzed: true, SinceRun: 4 * m},
			want:  State{Observed: true, Left: 6 * m, Late: true, Phase: consequence.Watch},
		},
		{
			name:  "ten minutes after it",
			facts: Facts{Analyzed: true, SinceRun: 10 * m},
			want:  State{Late: true, Phase: consequence.Unobserved},
		},
		{
			name:  "in a short bake time",
			facts: Facts{Analyzed: true, BakeTime: 2 * m, SinceRun: m},
			want:  State{Observed: true, Left: 9 * m, Phase: consequence.BakeTime},
		},
		{
			name:  "in a long one",
			facts: Facts{Analyzed: true, BakeTime: 60 * m, SinceRun: 20 * m},
			want:  State{Observed: true, Left: 40 * m, Phase: consequence.BakeTime},
		},
		{
			name:  "in one, not analyzed",
			facts: Facts{BakeTime: 2 * m, SinceRun: m},
			want:  State{Observed: true, Left: m, Phase: consequence.BakeTime},
		},
		{
			name:  "after it, not analyzed",
			facts: Facts{SinceRun: 2 * m},
			want:  State{Late: true, Phase: consequence.Unobserved},
		},
		{
			name:  "its alarm lasts",
			facts: Facts{SinceRun: 90 * m, Alarmed: true},
			want:  State{Observed: true, Late: true, Phase: consequence.Watch},
		},
		{
			name:  "crashes prolong it",
			facts: Facts{Analyzed: true, SinceRun: 30 * m, Crashing: true},
			want:  State{Observed: true, Late: true, Phase: consequence.Watch},
		},
	}
	for _, tc := range tests {
		if diff := cmp.Diff(tc.want, Of(tc.facts)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tc.name, diff)
		}
	}
}
