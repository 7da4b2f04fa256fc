package screen

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

const hangVerdict = "has not served any request successfully for 16s"

// rolledBackAfterHang is the final status of a standalone server whose new binary has let all requests hang.
func rolledBackAfterHang() api.Status {
	member := "app"
	reason := reasons.PutBack
	return api.Status{
		Status: string(tracking.Failed),
		Run: &api.StatusRun{
			FailedMember: &member,
			Reason:       &reason,
			Message:      "app rolled back to 1.0.0: 1.1.0 " + hangVerdict,
			Cut: &tracking.CutWork{Total: 2, Lines: []tracking.Line{
				{Member: member, Text: "the restart cuts 341 requests that outlasted the drain"},
				{Member: member, Text: "the restart closed 342 connections: 341 with an HTTP request in flight"},
			}},
		},
		Members: []api.StatusMember{{ID: member, Healthy: true, Version: "1.0.0", Output: []string{
			"2027-01-04T22:26:57.154Z [WARN]  upgrade: Config.Data.Path was set after Boot",
			"2027/01/04 22:26:58 the pool is exhausted",
			`{"msg":"canary analysis found a regression","text":"` + hangVerdict + `"}`,
		}}},
		Analysis: &api.StatusAnalysis{Evidence: tracking.Analysis{
			Member:  member,
			Version: "1.1.0",
			Verdict: tracking.VerdictFailed,
			Text:    hangVerdict,
			Before:  tracking.Traffic{Seconds: 16, Requests: 320},
			After:   tracking.Traffic{Seconds: 16, Requests: 320, Failed: 320},
		}},
	}
}

func wideEnding(s *api.Status) string {
	v := term.View{Width: 200, Loc: time.UTC, Hint: func(words ...string) string { return strings.Join(words, " ") }}
	return strings.Join(EndingText(v, s), "\n")
}

func TestFailureGivesCauseStateAndNextStepOnce(t *testing.T) {
	s := rolledBackAfterHang()
	text := wideEnding(&s)

	inOrder := []string{hangVerdict, "the pool is exhausted", "0% -> 100%", "1.0.0 is running", "341", "Next:"}
	previous := -1
	for _, part := range inOrder {
		position := strings.Index(text, part)
		if strings.Count(text, part) != 1 || position < previous {
			t.Errorf("%q is missing, repeated or out of order:\n%s", part, text)
		}
		previous = position
	}
	if !strings.Contains(text, "Config.Data.Path was set after Boot") {
		t.Errorf("the library's warning is missing:\n%s", text)
	}
}

func TestAnnouncedCutStaysIfTheCountDiffers(t *testing.T) {
	s := rolledBackAfterHang()
	s.Run.Cut.Lines[1].Text = "the restart closed 2 connections: 0 with an HTTP request in flight"

	if text := wideEnding(&s); !strings.Contains(text, "341 requests") || !strings.Contains(text, "2 connections") {
		t.Errorf("a note about cut work is missing:\n%s", text)
	}
}
