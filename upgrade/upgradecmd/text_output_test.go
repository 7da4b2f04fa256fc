package upgradecmd

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard/putback"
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

func TestOnlyAutomaticPutBackIsByItself(t *testing.T) {
	for why, automatic := range map[string]bool{"died": true, putback.EndedBy + "root": false} {
		if got := whoIsBack(putBackOnM2("failed: 1.1.0 " + why)); got == "" || strings.Contains(got, "by itself") != automatic {
			t.Errorf("%s: %q", why, got)
		}
	}
}
