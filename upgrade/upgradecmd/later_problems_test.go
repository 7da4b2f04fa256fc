package upgradecmd

import "testing"

// Problems that arose after a run are reported before the operator commits it.
func TestGoldenProblemsAfterARun(t *testing.T) {
	status, watch, commit := []string{"upgrade", "status"}, []string{"upgrade", "status", "--watch"}, []string{"upgrade", "commit"}
	for _, c := range []struct {
		name string
		s    setup
		code int
	}{
		{"problems-status", setup{script: "cluster-finished", width: 80, change: hasLaterProblems, args: status}, CodeNeedsHands},
		{"problems-status-plain", setup{script: "cluster-finished", change: hasLaterProblems, args: status}, CodeNeedsHands},
		{"problems-status-none", setup{script: "cluster-finished", width: 80, args: status,
			change: func(s *script) { isGone(s); m2Replaced(s) }}, CodeOK},
		{"problems-end", setup{script: "cluster-working", width: 80, change: endsWithProblems, args: watch}, CodeOK},
		{"problems-end-plain", setup{script: "cluster-working", change: endsWithProblems, args: watch}, CodeOK},
		{"problems-other-version", setup{script: "cluster-finished", width: 80, change: m2Back, args: status}, CodeOK},
		{"problems-commit", setup{script: "cluster-finished", width: 80, change: hasLaterProblems, args: commit, stdin: "n\n"}, CodeRefused},
		{"problems-committed", setup{script: "cluster-finished", change: hasLaterProblems, args: append(commit, "--yes")}, CodeOK},
		{"problems-alone", setup{script: "alone-finished", single: true, width: 80, change: standaloneGone, args: status}, CodeNeedsHands},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := run(t, c.s)
			if r.code != c.code {
				t.Errorf("exit code %d %s, want %d", r.code, ExitName(r.code), c.code)
			}
			golden(t, c.name, r.text())
		})
	}
}

func m2Replaced(s *script) { s.Begin.Members["m2"]["at_path"] = "other" }

func m2Back(s *script) {
	s.Begin.Members["m2"]["version"] = "4.11.2"
	s.Begin.Members["m2"]["expected_version"] = "4.12.0"
}

// hasLaterProblems sets up a cluster in which, after a run, one member's binary was replaced and another member went
// down.
func hasLaterProblems(s *script) {
	m2Replaced(s)
	m3Away(s)
}

func endsWithProblems(s *script) {
	now := upgradedAll()
	now["m2"]["at_path"], now["m3"]["healthy"] = "other", false
	for _, m := range now {
		m["previous"], m["state"] = "4.11.2", "done"
	}
	s.AtOnce = []change{{After: "1s", Members: now, Status: map[string]any{"status": "finished", "actions": []any{"rollback", "commit", "unstage"}},
		Run: map[string]any{"finished_at": "@0s", "result": "finished"}}}
}

func standaloneGone(s *script) {
	for _, m := range s.Begin.Members {
		m["at_path"] = "none"
	}
}
