package preview

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// The preview of a rollback accounts for every member that is not excluded.
func TestPreviewRollback(t *testing.T) {
	tests := []struct {
		name     string
		versions []string // of m1, m2 and so on
		status   string
		run      *api.StatusRun
		rollback api.StatusRollback
		want     string
	}{
		{
			name:     "all",
			versions: []string{"2", "2"},
			rollback: api.StatusRollback{To: "1", Members: []string{"m1", "m2"}},
			want:     "This rolls m1 and m2 from 2 back to 1.",
		},
		{
			name:     "some",
			versions: []string{"1", "2"},
			rollback: api.StatusRollback{To: "1", Members: []string{"m2"}},
			want:     "This rolls m2 from 2 back to 1. m1 runs 1 already.",
		},
		{
			name:     "different versions",
			versions: []string{"3", "2", "2"},
			rollback: api.StatusRollback{To: "1", Members: []string{"m1", "m2", "m3"}},
			want:     "This rolls m1 from 3 back to 1. This rolls m2 and m3 from 2 back to 1.",
		},
		{
			name:     "one cannot, and one is unknown",
			versions: []string{"2", "2", ""},
			rollback: api.StatusRollback{To: "1", Members: []string{"m1"}, Cannot: []string{"m2"}},
			want: "This rolls m1 from 2 back to 1. m2 cannot roll back to 1, and stays on 2. " +
				"m3 has not reported its version.",
		},
		{
			name:     "after a rollback that was removed",
			versions: []string{"1", "2"},
			status:   "none",
			run:      &api.StatusRun{Kind: "rollback", From: "2", To: "1"},
			rollback: api.StatusRollback{To: "2", Members: []string{"m1"}},
			want:     "This rolls m1 from 1 back to 2. That undoes the last rollback. m2 runs 2 already.",
		},
		{
			name:     "without an excluded member",
			versions: []string{"2", "2", "2"},
			status:   "failed",
			run:      &api.StatusRun{Kind: "upgrade", From: "1", To: "2", Forgotten: []string{"m3"}},
			rollback: api.StatusRollback{To: "1", Members: []string{"m1", "m2"}},
			want:     "This rolls m1 and m2 from 2 back to 1. m3 is excluded, and keeps its version.",
		},
	}
	for _, test := range tests {
		s := api.Status{Status: test.status, Run: test.run, Rollback: &test.rollback}
		for i, version := range test.versions {
			s.Members = append(s.Members, api.StatusMember{ID: fmt.Sprint("m", i+1), Version: version})
		}
		plan := Rollback(&s, Estimate(&s, &api.RollbackOptions{To: test.rollback.To}), nil)
		if diff := cmp.Diff(test.want, plan.Effects[0]); diff != "" {
			t.Errorf("%s (-want +got):\n%s", test.name, diff)
		}
	}
}

// A rollback during an upgrade waits for a member that hangs, and its preview says so.
func TestPreviewNamesTheMemberThatItWaitsFor(t *testing.T) {
	s := api.Status{Status: "working", Members: []api.StatusMember{{ID: "m1"}, {ID: "m2"}},
		Situation: &api.Situation{Next: []api.Step{{Command: []string{"put-back"}, Member: "m2"}}}}

	effects := Rollback(&s, &Decision{Action: api.RollbackQueued, To: "1"}, nil).Effects
	if len(effects) != 2 || !strings.Contains(effects[1], "until m2 is back") {
		t.Errorf("effects: %q", effects)
	}
}
