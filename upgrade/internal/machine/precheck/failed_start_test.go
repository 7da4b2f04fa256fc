package precheck

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// The stated outage includes the supervisor's pauses, and is a warning if they are most of it.
func TestFailedStartCountsThePauses(t *testing.T) {
	const unit = "app.service"
	tests := []struct {
		name    string
		backoff supervisor.Backoff
		want    string
		result  api.Result
	}{
		{name: "the default", backoff: supervisor.Backoff{Unit: unit, First: 100 * time.Millisecond},
			want: "up to 30s. Without", result: api.Pass},
		{name: "the manual's unit", backoff: supervisor.Backoff{Unit: unit, First: time.Second},
			want: "up to 33s.", result: api.Pass},
		{name: "a long pause", backoff: supervisor.Backoff{Unit: unit, First: 25 * time.Second},
			want: "up to 1m45s.", result: api.Fail},
		{name: "a restart by exit", backoff: supervisor.Backoff{Unit: unit, First: 5 * time.Second, ByExit: true},
			want: "up to 50s.", result: api.Pass},
		{name: "growing pauses",
			backoff: supervisor.Backoff{Unit: unit, First: 10 * time.Second, Steps: 4, Max: 160 * time.Second},
			want:    "includes 1m10s", result: api.Fail}, // 10 s, 20 s and 40 s
		{name: "pauses that have grown",
			backoff: supervisor.Backoff{Unit: unit, First: time.Second, Steps: 4, Max: time.Minute, Restarts: 9},
			want:    "includes 3m0s", result: api.Fail},
		{name: "another supervisor", want: "pauses before 3 restarts add to that", result: api.Pass},
	}
	for _, test := range tests {
		policy := func(ctx context.Context) error {
			*supervisor.BackoffIn(ctx) = test.backoff
			return nil
		}
		machine := Machine{
			Method:     restart.Method{Name: "exec", Policy: policy},
			StartLimit: 3,
			Start:      &StartLimits{Confirm: 30 * time.Second},
		}

		got := machine.failedStart(t.Context())
		if got.Result != test.result || !strings.Contains(got.Title, test.want) {
			t.Errorf("%s: want %s and %q, got %+v", test.name, test.result, test.want, got)
		}
	}
}
