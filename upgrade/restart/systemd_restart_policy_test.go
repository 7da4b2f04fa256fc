package restart

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/supervisor"
)

// systemd's Restart= setting is checked against each way in which a faulty release can exit.
func TestJudgePolicy(t *testing.T) {
	e := evidence{unit: "app.service"}
	never := func(policy string) *supervisor.PolicyError {
		return &supervisor.PolicyError{Unit: e.unit, Restart: policy}
	}
	for _, tt := range []struct {
		name  string
		props map[string]string
		want  *supervisor.PolicyError
	}{
		{"always", map[string]string{"Restart": "always"}, nil},
		{"the default", map[string]string{"Restart": "no"}, never("no")},
		{"on-failure", map[string]string{"Restart": "on-failure"}, &supervisor.PolicyError{Unit: e.unit, Restart: "on-failure", CleanOnly: true}},
		{"on-success", map[string]string{"Restart": "on-success"}, never("on-success")},
		{"on-abnormal", map[string]string{"Restart": "on-abnormal"}, never("on-abnormal")},
		{"a panic prevented", map[string]string{"Restart": "always", "RestartPreventExitStatus": "2"}, never("always")},
		{"0 forced", map[string]string{"Restart": "on-failure", "RestartForceExitStatus": "0"}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got *supervisor.PolicyError
			errors.As(judgePolicy(e, tt.props), &got)
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// A start limit that systemd may reach before the rollback causes a warning.
func TestJudgeStartLimit(t *testing.T) {
	for _, tt := range []struct {
		name, burst, interval, pause string
		starts                       int
		warns                        bool
	}{
		{"the defaults", "5", "10s", "100ms", 4, false},
		{"the defaults, and a higher StartLimit", "5", "10s", "100ms", 6, true},
		{"too few", "3", "5min", "1s", 4, true},
		{"none to spare", "4", "1min 30s", "1s", 4, true},
		{"too few for ever", "3", "infinity", "1h", 4, true},
		{"the pauses outlast the interval", "2", "10s", "5s", 4, false},
		{"no interval", "2", "0", "100ms", 4, false},
		{"no burst", "0", "10s", "100ms", 4, false},
		{"no automatic rollback", "1", "10s", "100ms", 0, false},
		{"not shown", "2", "", "", 4, false},
	} {
		props := map[string]string{"StartLimitBurst": tt.burst, "StartLimitIntervalUSec": tt.interval, "RestartUSec": tt.pause}
		err := judgeStartLimit(evidence{unit: "app.service"}, props, tt.starts)
		var policy *supervisor.PolicyError
		if warns := errors.As(err, &policy) && policy.Doubtful; warns != tt.warns || !warns && err != nil {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}

func TestReadBackoff(t *testing.T) {
	tests := []struct {
		name  string
		props map[string]string
		want  time.Duration // for three failed starts
	}{
		{name: "before RestartSteps", props: map[string]string{"RestartUSec": "1min 30s"}, want: 270 * time.Second},
		{name: "steps without a limit",
			props: map[string]string{"RestartUSec": "1s", "RestartSteps": "2", "RestartMaxDelayUSec": "infinity"},
			want:  3 * time.Second},
		{name: "steps, after one restart",
			props: map[string]string{"RestartUSec": "1s", "RestartSteps": "2", "RestartMaxDelayUSec": "16s", "NRestarts": "1"},
			want:  (4 + 16 + 16) * time.Second},
		{name: "no end", props: map[string]string{"RestartUSec": "infinity"}, want: 72 * time.Hour},
	}
	for _, test := range tests {
		var backoff supervisor.Backoff
		readBackoff(evidence{unit: "app.service"}, test.props, &backoff)
		if got := backoff.Before(3); got != test.want {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}
