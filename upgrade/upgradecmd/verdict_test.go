package upgradecmd

import (
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Each member's reported state and outcome are shown accurately.
func TestGoldenVerdicts(t *testing.T) {
	for _, c := range []struct {
		name string
		s    setup
		code int
	}{
		{"check-unready-tty", setup{script: "cluster", width: 80, change: isUnready, args: []string{"upgrade", "check"}}, CodeRefused},
		{"status-none-down", setup{script: "cluster", width: 80, change: m3Away, args: []string{"upgrade", "status"}}, CodeNeedsHands},
		{"status-none-down-member", setup{script: "cluster", width: 80, change: m3Away, args: []string{"upgrade", "status", "--member", "m3"}}, CodeNeedsHands},
		{"status-kept-down", setup{script: "cluster-finished", width: 80, change: keptAway, args: []string{"upgrade", "status"}}, CodeNeedsHands},
		{"cancelled-put-back-watched", setup{script: "cluster-working", width: 80, change: cancelledThenBack, args: []string{"upgrade", "status", "--watch"}}, CodeCancelled},
		{"cancelled-put-back-by", setup{script: "cluster-working", width: 80, change: cancelledThenBack, args: []string{"upgrade", "unstage", "--yes"}}, CodeOK},
		{"start-cancelling", setup{script: "cluster-working", width: 80, change: startRefused(isCancelling), args: []string{"upgrade", "start"}}, CodeRefused},
	} {
		t.Run(c.name, func(t *testing.T) {
			makeArchive(t)
			r := run(t, c.s)
			if r.code != c.code {
				t.Errorf("exit code %d %s, want %d", r.code, ExitName(r.code), c.code)
			}
			golden(t, c.name, r.text())
		})
	}
}

// isUnready scripts a cluster in which one member was checked, and the others only reported their readiness.
func isUnready(s *script) {
	oneAsked(s)
	s.Check.Ready = false
	s.Check.Checks = append(s.Check.Checks, api.Check{
		ID: "server-ready", Member: "m2", Severity: api.Blocker, Result: api.Fail, Skippable: true, Title: "The server is not ready.",
		Seen: "api/v3/info: 401 Unauthorized", Why: "what is wrong before an upgrade would be taken for a fault of the new program",
		Fix: api.Fix{Text: "Mend what its readiness check says. If the new release is what mends it, go on without this check.", Where: "m2"},
	})
}

func m3Away(s *script) { s.Begin.Members["m3"]["healthy"] = false }

func keptAway(s *script) { isGone(s); m3Away(s) }

// isCancelling scripts a run that is being cancelled.
func isCancelling(s *script) { s.Begin.Status["phase"] = "cancelling" }

// cancelledThenBack scripts a run that is cancelled while a member hangs. The member rolls back, which fails
// the run, and then the run is removed.
func cancelledThenBack(s *script) {
	s.AtOnce = nil
	back := []change{
		{After: "1s", Status: map[string]any{"phase": "cancelling"}},
		{After: "1s", Status: map[string]any{"status": "failed", "final_state": "failed: m2 put back 4.11.2, which serves. Now: m1 4.11.2, m2 4.11.2, m3 4.11.2.", "actions": []any{}},
			Run: map[string]any{"result": "failed", "reason": "PutBack", "failed_member": "m2", "finished_at": "@0s"}},
		{After: "300ms", Status: map[string]any{"status": "none", "phase": nil, "actions": []any{"stage"}}},
	}
	s.Remove, s.AtOnce = back, back
}
