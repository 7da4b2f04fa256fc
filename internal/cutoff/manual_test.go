package cutoff

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// The table of hooks in the manual states the rules that the calls follow.
func TestManualHasTheRules(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/settings.md")
	if err != nil {
		t.Fatal(err)
	}

	rows := []struct {
		hook    string
		use     Use
		setting string // names the limit, if the application configures it
	}{
		{hook: "Ready", use: Ready},
		{hook: "Startable", use: Startable},
		{hook: "Busy", use: Busy},
		{hook: "Drain", use: Drain, setting: "DrainTimeout"},
		{hook: "Stop", use: Stop, setting: "StopTimeout"},
		{hook: "Readable", use: Readable},
		{hook: "Data.Format", use: FormatOfOpenData},
		{hook: "Committed", use: Committed},
		{hook: "Checksum", use: Checksum},
		{hook: "Ended", use: Ended},
		{hook: "Notify", use: NotifyFromOutbox},
	}
	want := "|---|---|---|---|\n"
	for _, row := range rows {
		rule := row.use.rule()

		limit := fmt.Sprintf("%d s", rule.limit/time.Second)
		if rule.limit == configured {
			limit = "`" + row.setting + "`"
		}
		overdue := "abandoned"
		if rule.overdue == waitForIt {
			overdue = "awaited"
		}
		panics := "fatal"
		if rule.onPanic == panicIsError {
			panics = "caught"
		}
		want += fmt.Sprintf("| `%s` | %s | %s | %s |\n", row.hook, limit, overdue, panics)
	}

	if !strings.Contains(string(page), want+"\n") {
		t.Errorf("the table of hooks in docs/reference/settings.md must have these rows:\n%s", want)
	}
}
