package precheck

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

type unsupervisedError struct{ error }

func (unsupervisedError) Unsupervised() {}

// The title of a check that does not fail is accurate for this server.
func TestTitles(t *testing.T) {
	unsupervised := restart.Method{Policy: func(context.Context) error { return unsupervisedError{errors.New("a shell")} }}
	handOver := unsupervised
	handOver.Overlaps = true
	ready := func(context.Context) error { return nil }
	binary := prereqBinary(t, t.TempDir())
	for _, tt := range []struct {
		id     string
		p      Machine
		result api.Result
		want   string
	}{
		{"restart-policy", Machine{Method: unsupervised, Watched: func() bool { return true }}, api.Pass, "a watchdog runs"},
		{"restart-policy", Machine{Method: unsupervised, Watched: func() bool { return false }}, api.Pass, "no watchdog"},
		{"restart-policy", Machine{Method: handOver}, api.Pass, "the old process keeps running"},
		{"restart-policy", Machine{}, api.NotRun, "It is not known whether the server is restarted"},
		{ServerReady, Machine{Ready: ready}, api.Pass, "The server is ready."},
		{ServerReady, Machine{Ready: ready, NoHook: true}, api.Pass, "no readiness check"},
		{Journal, Machine{}, api.Pass, "no journal yet"},
		{"capability-method", Machine{}, api.Pass, "has no file capabilities"},
		{"no-new-privileges", Machine{}, api.Pass, "has no file capabilities"},
		{"store-space", Machine{Store: "/", Release: healthyMachine(t).Release, Staged: true}, api.Pass, "needs no more space"},
	} {
		tt.p.Program = binary
		if c := tt.p.RunOne(t.Context(), tt.id); c.Result != tt.result || !strings.Contains(c.Title, tt.want) {
			t.Errorf("%s: %s %q, want %s %q", tt.id, c.Result, c.Title, tt.result, tt.want)
		}
	}
	for _, weak := range [][]string{nil, {"/.dockerenv"}} {
		if f := judgeContainer(sysinfo.Mount{Point: "/"}, "/app", nil, weak); f.Result != api.Pass || f.Title == "" {
			t.Errorf("%v is taken for proof that there is no container: %+v", weak, f)
		}
	}
}

// The policy is judged by the StartLimit of this server.
func TestPolicyKnowsStarts(t *testing.T) {
	for limit, want := range map[int]int{3: 4, 9: 10, -5: 0} {
		p := Machine{Program: prereqBinary(t, t.TempDir()), StartLimit: limit}
		p.Method.Policy = func(ctx context.Context) error {
			if got := supervisor.Starts(ctx, -1); got != want {
				t.Errorf("StartLimit %d: %d starts, want %d", limit, got, want)
			}
			return nil
		}
		p.RunOne(t.Context(), "restart-policy")
	}
}
