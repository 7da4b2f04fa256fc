package screen

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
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
	got := strings.Join(outputLines(term.View{}, new(putBackOnM2("")), true), "\n")
	if !strings.Contains(got, "on m2:\n") || !strings.HasSuffix(got, `| panic: \x1b[2Jno`) {
		t.Error(got)
	}
}

func TestResultRepeatsEachWarningOnce(t *testing.T) {
	s := putBackOnM2("")
	s.Transcript.Lines = []tracking.Line{
		{Type: "member.warning", Member: "m1", Text: "leaves out \x1b[2Jkvctl"},
		{Type: "member.note", Member: "m1", Text: "keeps a copy"},
		{Type: "member.warning", Member: "m2", Text: "leaves out \x1b[2Jkvctl"},
	}
	v := term.View{Width: 80, Hint: func(words ...string) string { return strings.Join(words, " ") }}
	got := strings.Join(EndingText(v, &s), "\n")
	if strings.Count(got, "kvctl") != 1 || !strings.Contains(got, `m1 m2: leaves out \x1b[2Jkvctl`) ||
		strings.Contains(got, "keeps a copy") {
		t.Error(got)
	}
}
