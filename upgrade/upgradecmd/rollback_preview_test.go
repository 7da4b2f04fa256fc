package upgradecmd

import (
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// setRollbackTarget makes the scripted server report a rollback target.
func setRollbackTarget(s *script, to string, members, cannot []any) {
	s.Begin.Status["rollback"] = map[string]any{"to": to, "members": members, "cannot": cannot}
}

var everybody = []any{"m1", "m2", "m3"}

// hotfixFailed is a cluster on 4.12.0 whose upgrade to 4.12.1 has failed at the first member.
func hotfixFailed(s *script) {
	setRollbackTarget(s, "4.11.2", everybody, nil)
	s.Begin.Status["status"], s.Begin.Status["actions"] = "failed", []any{"retry", "rollback", "unstage"}
	s.Begin.Status["final_state"] = "failed: m2 put back 4.12.0, which serves: 4.12.1 died"
	s.Begin.Status["versions"] = map[string]any{"4.12.0": 3}
	maps.Copy(s.Begin.Run, map[string]any{"from": "4.12.0", "to": "4.12.1", "result": "failed", "reason": "PutBack", "failed_member": "m2"})
}

func m3Replaced(s *script) {
	setRollbackTarget(s, "4.11.2", []any{"m1", "m2"}, []any{"m3"})
	s.Begin.Members["m3"]["previous"] = nil
}

// hotfixRolledBack is a cluster on 4.12.0 after the rollback of an upgrade that stopped half-way.
func hotfixRolledBack(s *script) {
	s.Begin.Status["rollback"] = map[string]any{"to": "4.11.2", "members": everybody, "further": true}
	s.Begin.Run["id"], s.Begin.Run["kind"], s.Begin.Run["from"] = "01JD7Q8Y8A1C", "rollback", "4.12.1"
}

func m2Drifts(s *script) {
	setRollbackTarget(s, "", nil, nil)
	s.Begin.Status["actions"] = []any{}
	s.Begin.Members["m2"]["version"], s.Begin.Members["m2"]["expected_version"] = "4.11.2", "4.12.0"
}

// Screens and prompts follow the server's report of the rollback target and drift, and the request names the confirmed
// version.
func TestRollbackTargetAndDrift(t *testing.T) {
	isStaged := func(s *script) {
		hotfixFailed(s)
		s.Begin.Status["status"], s.Begin.Run["started_at"] = "staged", nil
	}
	removed := func(s *script) { isGone(s); m2Drifts(s) }
	leftOut := func(s *script) {
		setRollbackTarget(s, "", nil, nil)
		s.Begin.Members["m3"]["expected_version"] = "4.12.0"
		s.Begin.Status["actions"] = []any{"commit", "unstage"}
		s.Begin.Run["kind"], s.Begin.Run["forgotten"] = "rollback", []any{"m3"}
		s.Begin.Members["m3"]["version"], s.Begin.Members["m3"]["previous"] = "4.12.1", nil
	}
	const drift = "m2 runs 4.11.2, but should run 4.12.0."
	for _, c := range []struct {
		name, args string
		change     func(*script)
		terminal   bool
		code       int
		text       string
		query      string // of the request; "" if none is sent
	}{
		{"status after a put-back", "status", hotfixFailed, true, CodeOK, "provd upgrade rollback # roll back to 4.11.2", ""},
		{"the same in a pipe", "status", hotfixFailed, false, CodeOK, "back_to=4.11.2", ""},
		{"a run from a backup", "status", func(s *script) { hotfixFailed(s); s.Begin.Run["reason"] = "RecordRestored" },
			true, CodeFailed, "Next: verify the version of each member Then: provd upgrade unstage # dismiss this run", ""},
		{"its question", "rollback", hotfixFailed, true, CodeOK, "rolls m1, m2 and m3 from 4.12.0 back to 4.11.2.", "to=4.11.2"},
		{"--now comes too late", "rollback --now --yes", func(s *script) { hotfixFailed(s); s.Begin.Run["id"] = "01JD7Q8Y8A1C" },
			false, CodeOK, "nothing to roll back To roll back to 4.11.2: provd upgrade rollback", "now=1"},
		{"no terminal", "rollback --to 4.11.2", hotfixFailed, false, CodeUsage, "rollback --yes --to 4.11.2", ""},
		{"staged", "rollback", isStaged, true, CodeOK, "The staged archive of 4.12.1 is removed.", "to=4.11.2"},
		{"no target", "rollback", previewRefuses(m2Drifts, "NoPrevious", "", "no member keeps one"), true,
			CodeRefused, "no member keeps one", ""},

		{"replaced, status", "status", m3Replaced, false, CodeOK, "next provd upgrade rollback --forget m3", ""},
		{"replaced, refused unasked", "rollback", previewRefuses(m3Replaced, "NoPrevious", "m3", "m3 lacks it"), true,
			CodeRefused, "rollback --to 4.11.2 --forget m3", ""},
		{"replaced, left out", "rollback --forget m3", m3Replaced, true, CodeOK,
			"m3 cannot roll back to 4.11.2, and stays on 4.12.0.", "forget=m3&to=4.11.2"},
		{"replaced, the result", "status --watch", leftOut, true, CodeOK,
			"Next: provd upgrade FILE # install the release that should run everywhere MEMBER", ""},
		{"replaced, the finding", "status --watch", leftOut, true, CodeOK, "m3 runs 4.12.1, but should run 4.12.0.", ""},

		{"repeated", "rollback --yes", hotfixRolledBack, false, CodeOK, "To roll back to 4.11.2: provd upgrade rollback --to 4.11.2", "?"},
		{"further", "rollback --to 4.11.2", hotfixRolledBack, true, CodeOK, "from 4.12.0 back to 4.11.2.", "to=4.11.2"},

		{"drift in a pipe", "status --exit-code", m2Drifts, false, CodeDrift, "expected_version=4.12.0", ""},
		{"drift after unstage", "status --exit-code", removed, false, CodeDrift, "warning " + drift, ""},
		{"the same on a terminal", "status --exit-code", removed, true, CodeDrift, "! " + drift, ""},
		{"a watch says how the run ended", "status --watch", m2Drifts, false, CodeOK, "m2 runs 4.11.2", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := setup{script: "cluster-finished", change: c.change, args: append([]string{"upgrade"}, strings.Fields(c.args)...)}
			if c.terminal {
				s.width, s.stdin = 100, "y\n"
			}
			r := run(t, s)
			if text := strings.Join(strings.Fields(r.text()), " "); r.code != c.code || !strings.Contains(text, c.text) {
				t.Errorf("want %q and exit code %d:\n%s", c.text, c.code, r.text())
			}
			want := ""
			if c.query != "" {
				want = "rollback?" + strings.TrimPrefix(c.query, "?")
			}
			if got := strings.Join(r.server.queries, " "); got != want {
				t.Errorf("asked %q, want %q", got, want)
			}
		})
	}
}

// The command shows the server's preview, whatever the status suggests, and escapes it.
func TestRollbackShowsThePreview(t *testing.T) {
	previews := func(s *script) {
		s.Preview = &api.RollbackPlan{
			Action:   api.RollbackStarts,
			To:       "4.9.0",
			Effects:  []string{"An effect\x1b[2J."},
			Data:     []string{"A price\x1b[2J."},
			Warnings: []string{"A risk\x1b[2J."},
			Risky:    true,
		}
	}

	r := run(t, setup{script: "cluster-finished", change: previews, width: 80, stdin: "y\ny\n", args: upgradeWords("rollback")})
	for _, want := range []string{"An effect", "A price", "A risk"} {
		if !strings.Contains(r.text(), want) {
			t.Errorf("no %q:\n%s", want, r.text())
		}
	}
	if strings.Contains(r.text(), "\x1b[2J") || strings.Join(r.server.queries, " ") != "rollback?to=4.9.0" {
		t.Errorf("asked %q:\n%q", r.server.queries, r.text())
	}

	// The risk gets a question of its own.
	r = run(t, setup{script: "cluster-finished", change: previews, width: 80, stdin: "y\nn\n", args: upgradeWords("rollback")})
	if r.code != CodeRefused || len(r.server.queries) > 0 {
		t.Errorf("asked %q:\n%s", r.server.queries, r.text())
	}
}

// Only a decision against the rollback stops the command, and no other failure of the preview.
func TestRollbackWithoutAPreview(t *testing.T) {
	for _, code := range []int{http.StatusForbidden, http.StatusNotFound, http.StatusInternalServerError} {
		proxy := func(s *script) {
			hotfixFailed(s)
			s.Refuse = map[string]httpapi.Error{"rollback/plan": {Code: code}}
		}
		r := run(t, setup{script: "cluster-finished", change: proxy, args: upgradeWords("rollback --yes")})
		if r.code != CodeOK {
			t.Errorf("after %d:\n%s", code, r.text())
		}
	}
}

// The previous version may be one that was rolled back. No screen suggests returning to it.
func TestNoAdviceLeadsForward(t *testing.T) {
	keeps := func(version string, changes ...func(*script)) func(*script) {
		return func(s *script) {
			for _, change := range changes {
				change(s)
			}
			s.Begin.Status["rollback"].(map[string]any)["to"] = version
		}
	}
	isStaged := func(s *script) { s.Begin.Status["status"], s.Begin.Run["started_at"] = "staged", nil }
	downgraded := func(s *script) { setRollbackTarget(s, "", everybody, nil); s.Begin.Run["from"] = "4.13.0" }
	for name, c := range map[string]struct {
		change  func(*script)
		advised bool
	}{
		"after another rollback":  {keeps("4.13.0", hotfixRolledBack), false},
		"versions without order":  {keeps("blue", hotfixRolledBack), false},
		"the rollback is removed": {keeps("4.12.1", hotfixRolledBack, isGone), false},
		"after a failed canary":   {keeps("4.13.0", hotfixFailed), false},
		"while another is staged": {keeps("4.13.0", hotfixFailed, isStaged), false},
		"further back":            {hotfixRolledBack, true},
		"after a downgrade":       {keeps("4.13.0", downgraded), true},
	} {
		for _, width := range []int{0, 80} {
			r := run(t, setup{script: "cluster-finished", change: c.change, width: width, args: upgradeWords("status")})
			if strings.Contains(r.text(), "upgrade rollback") != c.advised {
				t.Errorf("%s:\n%s", name, r.text())
			}
		}
	}
	forward := setup{script: "cluster-finished", change: keeps("4.13.0", hotfixRolledBack), args: upgradeWords("rollback --yes")}
	if r := run(t, forward); strings.Contains(r.text(), "--to") {
		t.Error(r.text())
	}
	forward.args, forward.width, forward.stdin = upgradeWords("rollback --to 4.13.0"), 100, "n\n"
	if r := run(t, forward); !strings.Contains(r.text(), "4.13.0 may be a release that was rolled back") {
		t.Error(r.text())
	}
}

// The command to roll back later is the one that the operator has declined to run now.
func TestDeclinedRollbackKeepsItsFlags(t *testing.T) {
	r := run(t, setup{script: "cluster-finished", width: 200, stdin: "n\n",
		args: []string{"upgrade", "rollback", "--restore-data", "--forget", "m3"}})
	if !strings.Contains(r.text(), "later:  provd upgrade rollback --forget m3 --restore-data") {
		t.Error(r.text())
	}
}

// A server of library version 0.7.0 has no preview. What its status rules out is still refused before the question.
func TestRollbackWithoutAPreviewIsRefusedUnasked(t *testing.T) {
	committed := func(s *script) { s.Begin.Run["committed_at"] = "@-4s" }
	noTarget := func(s *script) { setRollbackTarget(s, "", nil, nil) }
	m3Cannot := func(s *script) { setRollbackTarget(s, "4.11.2", []any{"m1", "m2"}, []any{"m3"}) }

	for _, c := range []struct {
		script, flags, reason string
		change                func(*script)
	}{
		{"cluster-working", "", reasons.RunInProgress, nil},
		{"cluster-finished", "", reasons.Committed, committed},
		{"cluster-finished", "", reasons.NoPrevious, noTarget},
		{"cluster-finished", "", reasons.NoPrevious, m3Cannot},
		{"cluster-finished", "--to 3.0.0", reasons.OtherTarget, nil},
	} {
		r := run(t, setup{script: c.script, change: c.change, args: strings.Fields("upgrade rollback " + c.flags)})
		if r.code != CodeRefused || !strings.Contains(r.text(), "("+c.reason+")") {
			t.Errorf("want the refusal %s:\n%s", c.reason, r.text())
		}
	}
}
