package screen

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

func putBackOnM2(final string) api.Status {
	member, reason := "m2", "PutBack"
	return api.Status{Status: "failed", FinalState: &final, Run: &api.StatusRun{FailedMember: &member, Reason: &reason},
		Members: []api.StatusMember{
			{ID: "m1", Healthy: true, Version: "1.0.0", Output: []string{"another"}},
			{ID: "m2", Healthy: true, Version: "1.0.0", Output: []string{"panic: \x1b[2Jno"}},
		}}
}

func TestOutputOfTheFailedMemberStaysText(t *testing.T) {
	got := strings.Join(outputLines(putBackOnM2("")), "\n")
	if !strings.Contains(got, "on m2:\n") || !strings.HasSuffix(got, `| panic: \x1b[2Jno`) {
		t.Error(got)
	}
}
