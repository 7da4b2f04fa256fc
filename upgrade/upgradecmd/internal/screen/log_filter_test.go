package screen

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

func typesOf(lines []tracking.Line) (types []string) {
	for _, l := range lines {
		types = append(types, l.Type)
	}
	return types
}

// An event is left to the result only if the result states it.
func TestLogFilterLosesNoFailure(t *testing.T) {
	cancelled := "cancelled"
	tests := []struct {
		name   string
		edit   func(*api.Status)
		member string
		events []string
		want   []string
	}{
		{
			name:   "the result states the failure and the cut",
			member: "app",
			events: []string{"member.granted", "member.restarting", "member.cut", "member.put-back", "run.failed"},
		},
		{
			name:   "the run has failed on another member",
			member: "m3",
			events: []string{"member.put-back"},
			want:   []string{"member.put-back"},
		},
		{
			name:   "the result is a cancellation",
			edit:   func(s *api.Status) { s.Run.Result = &cancelled },
			member: "app",
			events: []string{"member.put-back"},
			want:   []string{"member.put-back"},
		},
		{
			name:   "the result lacks the cut, the warning and the alarm",
			edit:   func(s *api.Status) { s.Run.Cut = nil },
			member: "app",
			events: []string{"member.cut", "member.warning", "canary.alarm"},
			want:   []string{"member.cut", "member.warning", "canary.alarm"},
		},
		{
			name:   "the run goes on",
			member: "app",
			events: []string{"member.put-back", "member.tolerated"},
			want:   []string{"member.put-back", "member.tolerated"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			final := rolledBackAfterHang()
			if test.edit != nil {
				test.edit(&final)
			}

			var filter LogFilter
			var printed []tracking.Line
			for i, event := range test.events {
				line := tracking.Line{Seq: i + 1, Member: test.member, Type: event}
				printed = append(printed, filter.Line(&final, line)...)
			}
			printed = append(printed, filter.End(&final)...)

			if got := typesOf(printed); !slices.Equal(got, test.want) {
				t.Errorf("printed %q, want %q", got, test.want)
			}
		})
	}
}

func TestLogFilterDoesNotDelayDuringAHalt(t *testing.T) {
	at := time.Unix(1000, 0)
	later := at.Add(time.Second)
	tests := []struct {
		name        string
		waiting     tracking.Waiting
		wantPrinted bool
	}{
		{name: "a trial", waiting: tracking.Waiting{Reason: reasons.Soaking, Since: later}},
		{name: "an earlier wait", waiting: tracking.Waiting{Reason: reasons.NotBackYet, Since: at.Add(-time.Second)}},
		{name: "a new wait", waiting: tracking.Waiting{Reason: reasons.NotBackYet, Since: later}, wantPrinted: true},
	}
	for _, test := range tests {
		status := api.Status{Status: string(tracking.Working), Waiting: &test.waiting}
		var filter LogFilter
		filter.Line(&status, tracking.Line{At: at, Type: "member.failed"})

		if printed := len(filter.Status(&status)) > 0; printed != test.wantPrinted {
			t.Errorf("%s: printed is %v, want %v", test.name, printed, test.wantPrinted)
		}
	}
}

func TestWarningIsPrintedOnce(t *testing.T) {
	final := rolledBackAfterHang()
	final.Transcript.Lines = []tracking.Line{
		{Seq: 1, Member: "m1", Type: "member.warning", Text: "before the watch"},
		{Seq: 2, Member: "m2", Type: "member.warning", Text: "during the run"},
		{Seq: 3, Member: "m2", Type: "leader.hands-over"},
		{Seq: 4, Member: "m3", Type: "member.warning", Text: "at the end"},
	}

	var filter LogFilter
	var printed []tracking.Line
	for _, l := range final.Transcript.Lines[1:] {
		printed = append(printed, filter.Line(&final, l)...)
	}
	printed = append(printed, filter.End(&final)...)

	out := fmt.Sprintln(printed) + wideEnding(filter.WithoutPrinted(final))
	for _, warning := range []string{"before the watch", "during the run", "at the end"} {
		if strings.Count(out, warning) != 1 {
			t.Errorf("want %q once:\n%s", warning, out)
		}
	}
}

func TestCutThatTheResultOnlyCountsIsPrinted(t *testing.T) {
	final := rolledBackAfterHang()
	final.Run.Cut.Total++

	var filter LogFilter
	filter.Line(&final, tracking.Line{Member: "app", Type: "member.cut"})
	filter.Line(&final, tracking.Line{Member: "m9", Type: "member.cut"})

	if printed := filter.End(&final); len(printed) != 1 || printed[0].Member != "m9" {
		t.Errorf("printed %v, want only the cut on m9", printed)
	}
}
