package screen

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

func TestHistoryGivesTheCauseOfAnAlarmOnce(t *testing.T) {
	for _, final := range []bool{false, true} {
		a := &tracking.Analysis{Version: "1.1.0", Verdict: tracking.VerdictDegraded, Final: final, Text: "rejects\x1b[2J"}
		text := strings.Join(HistoryText([]tracking.Ending{{Analysis: a}}), "\n")
		if strings.Count(text, `1.1.0 rejects\x1b[2J`) != 1 {
			t.Errorf("final %v: %q", final, text)
		}
	}
}
