package observation

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestOf(t *testing.T) {
	const m = time.Minute
	for name, c := range map[string]struct {
		facts Facts
		want  State
	}{
		"during the run":       {Facts{Analyzed: true}, State{Observed: true, Left: 10 * m, CrashesRollBack: true}},
		"after it":             {Facts{Analyzed: true, SinceRun: 4 * m}, State{Observed: true, Left: 6 * m, Late: true}},
		"ten minutes after it": {Facts{Analyzed: true, SinceRun: 10 * m}, State{Late: true}},
		"in a short bake time": {
			Facts{Analyzed: true, BakeTime: 2 * m, SinceRun: m}, State{Observed: true, Left: 9 * m, CrashesRollBack: true},
		},
		"in a long one": {
			Facts{Analyzed: true, BakeTime: 60 * m, SinceRun: 20 * m}, State{Observed: true, Left: 40 * m, CrashesRollBack: true},
		},
		"in one, not analyzed":   {Facts{BakeTime: 2 * m, SinceRun: m}, State{Observed: true, Left: m, CrashesRollBack: true}},
		"after it, not analyzed": {Facts{SinceRun: 2 * m}, State{Late: true}},
		"its alarm lasts":        {Facts{SinceRun: 90 * m, Alarmed: true, Vouched: true}, State{Observed: true, Late: true}},
		"crashes prolong it":     {Facts{Analyzed: true, SinceRun: 30 * m, Crashing: true}, State{Observed: true, Late: true}},
		"a hook vouches": {
			Facts{Analyzed: true, SinceRun: m, Crashing: true, Vouched: true},
			State{Observed: true, Left: 9 * m, Late: true, CrashesRollBack: true},
		},
	} {
		if diff := cmp.Diff(c.want, Of(c.facts)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
