package upgradecmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
)

// Without a yes nothing is sent, whatever state the record is in.
func TestNothingIsSentWithoutConfirmation(t *testing.T) {
	for _, script := range []string{"cluster-finished", "cluster-retry", "cluster-committed", "cluster-working", "cluster-staged", "cluster", "alone-finished"} {
		for _, verb := range []string{"rollback", "commit"} {
			if script == "cluster-committed" && verb == "commit" {
				continue // nothing is lost in this case
			}
			for _, answer := range []string{"", "\n", "n\n", "of course\n"} {
				r := run(t, setup{script: script, width: 80, stdin: answer, args: []string{"upgrade", verb}})
				if len(r.server.queries) > 0 || r.code != CodeRefused && r.code != CodeUsage {
					t.Errorf("%s, %s, answered %q: exit code %d, asked for %v\n%s", script, verb, answer, r.code, r.server.queries, r.text())
				}
			}
		}
	}
}

// Every refusal of a rollback or commit suggests a command.
func TestAdvice(t *testing.T) {
	for reason, want := range map[string]string{
		"NoPrevious":        "upgrade FILE",
		"PreviousChanged":   "upgrade FILE",
		"Committed":         "upgrade FILE",
		"DataNotReadable":   "upgrade FILE",
		"RunInProgress":     "upgrade status --watch",
		"AlreadyStaged":     "upgrade unstage",
		"PreviousIsRunning": "upgrade FILE",
		"NothingToCommit":   "upgrade status",
		"NotFinished":       "upgrade status",
	} {
		for _, verb := range []string{"rollback", "commit"} {
			want := want
			if verb == "rollback" && reason == "RunInProgress" {
				want = "upgrade rollback --now"
			}
			no := httpapi.Error{Model: "system", Key: "upgrade", Type: string(upgrade.Conflict), Code: 409, Messages: []string{"so it is"}, Reason: reason}
			refuse := func(s *script) { s.Refuse = map[string]httpapi.Error{verb: no} }
			r := run(t, setup{script: "cluster-finished", width: 120, change: refuse, args: []string{"upgrade", verb, "--yes"}})
			text := r.text()
			if r.code != CodeRefused || !strings.Contains(text, "refused: so it is ("+reason+"). Nothing was changed.\n") ||
				!strings.Contains(text, ":  provd "+want+"\n") || strings.Contains(text, "  do  ") {
				t.Errorf("%s after %s: exit code %d, want %q\n%s", verb, reason, r.code, want, text)
			}
		}
	}
	away := func(s *script) {
		s.Refuse = map[string]httpapi.Error{"rollback": {Type: string(upgrade.Unavailable), Code: 503, Messages: []string{"no quorum"}, Reason: "RunInProgress"}}
	}
	r := run(t, setup{script: "cluster-finished", single: true, width: 120, change: away, args: []string{"upgrade", "rollback", "--yes"}})
	if text := r.text(); r.code != CodeUnknown || strings.Contains(text, "watch it") {
		t.Errorf("nobody knows: exit code %d\n%s", r.code, text)
	}
	unready := func(s *script) {
		s.Refuse = map[string]httpapi.Error{"rollback": {Type: string(upgrade.NotReady), Code: 409, Messages: []string{"no space"}, Reason: "PrerequisiteFailed"}}
	}
	r = run(t, setup{script: "cluster-finished", width: 120, change: unready, args: []string{"upgrade", "rollback", "--yes"}})
	if text := r.text(); !strings.Contains(text, "  do     after the fix:  provd upgrade rollback\n") {
		t.Errorf("no way on:\n%s", text)
	}
}

func TestKept(t *testing.T) {
	one, other := "1", "0"
	three := upgrade.Status{Members: []upgrade.StatusMember{{ID: "m1", Previous: &one}, {ID: "m2", Previous: &other}, {ID: "m3", Previous: &one}, {ID: "m4"}}}
	if got := screen.KeptPhrase(&three); got != "1 is kept on m1 m3, 0 on m2" {
		t.Errorf("kept: %s", got)
	}
	if got := screen.KeptList(&three, screen.KeptOn(&three), " is no longer possible", ", to ", ""); got != "1 is no longer possible on m1 m3, to 0 on m2" {
		t.Errorf("given up: %s", got)
	}
	if got := screen.KeptPhrase(&upgrade.Status{Members: make([]upgrade.StatusMember, 2)}); got != "" {
		t.Errorf("nobody keeps anything: %s", got)
	}
}

// A rollback is suggested only if it would change something and the server offers it.
func TestRollbackIsOffered(t *testing.T) {
	const hint = "provd upgrade rollback"
	none := func(s *script) {
		setRollbackTarget(s, "", nil, nil)
		s.Begin.Members["m2"]["version"] = "4.11.2"
		s.Begin.Members["m2"]["state"] = "pending"
	}
	old := func(s *script) { s.Begin.Status["actions"] = []any{"retry", "unstage"} }
	oldFinished := func(s *script) { s.Begin.Status["actions"] = []any{"unstage"} }
	cancelled := func(s *script) {
		s.Remove[len(s.Remove)-1].Status["actions"] = []any{"stage", "rollback"}
	}
	for _, c := range []struct {
		name, script string
		change       func(*script)
		args         []string
		want         bool
	}{
		{"failed", "cluster-retry", nil, []string{"status"}, true},
		{"failed, and nobody runs the new version", "cluster-retry", none, []string{"status"}, false},
		{"failed, on a server that cannot", "cluster-retry", old, []string{"status"}, false},
		{"finished, on a server that cannot", "cluster-finished", oldFinished, []string{"status"}, false},
		{"cancelled half-way", "cluster-working", cancelled, []string{"unstage", "--yes"}, true},
		{"cancelled, on a server that cannot", "cluster-working", nil, []string{"unstage", "--yes"}, false},
	} {
		r := run(t, setup{script: c.script, width: 80, change: c.change, args: append([]string{"upgrade"}, c.args...)})
		if text := r.text(); strings.Contains(text, hint) != c.want || strings.Contains(text, "Not committed") {
			t.Errorf("%s: want %v\n%s", c.name, c.want, text)
		}
	}
}

// A watch whose run is rolled back by another operator reports that, and fails.
func TestRolledBackMeanwhile(t *testing.T) {
	back := func(s *script) {
		s.Begin.Run["retry_of"] = "01JD7Q8Y6H2A"
		s.AtOnce = []change{{After: "2s", Run: map[string]any{
			"id": "01JD7Q8Y8A1C", "kind": "rollback", "rollback_of": "01JD7Q8Y6H2A", "retry_of": nil, "started_by": "joe"}}}
	}
	r := run(t, setup{script: "cluster-working", width: 80, change: back, args: []string{"upgrade", "status", "--watch"}})
	if text := r.text(); r.code != CodeFailed || !strings.Contains(text, "rolled back: run 7K3F, as run 8A1C by joe.\n") {
		t.Errorf("exit code %d\n%s", r.code, text)
	}
}

// A run that is replaced by an unrelated one counts as cancelled.
func TestReplacedMeanwhile(t *testing.T) {
	for name, kind := range map[string]string{"cluster-working": "upgrade", "cluster-rollback": "rollback"} {
		other := func(s *script) {
			s.AtOnce = []change{{After: "2s", Run: map[string]any{"id": "01JD7Q8Y9ZZZ", "kind": kind, "rollback_of": "01JD7Q8Y6H2A"}}}
		}
		r := run(t, setup{script: name, width: 80, change: other, args: []string{"upgrade", "status", "--watch"}})
		if text := r.text(); r.code != CodeCancelled || strings.Contains(text, "rolled back") {
			t.Errorf("%s: exit code %d\n%s", name, r.code, text)
		}
	}
}

// A rollback has no archive that could be removed.
func TestUnstageAfterRollback(t *testing.T) {
	back := func(s *script) { s.Begin.Run["kind"], s.Begin.Run["archive_digest"] = "rollback", "" }
	r := run(t, setup{script: "cluster-committed", width: 80, change: back, args: []string{"upgrade", "unstage"}})
	if text := r.text(); r.code != CodeOK || !strings.Contains(text, "removed   the record, on m1 m2 m3\n") {
		t.Errorf("exit code %d\n%s", r.code, text)
	}
}

// The server may restart right after accepting a rollback, and the record may hold no earlier run.
func TestRollbackThroughARestart(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	away := func(s *script) {
		s.Back = append(slices.Clone(s.Back[:1]), append([]change{{After: "1ms", Down: []string{"m1"}}, {After: "3s", Up: []string{"m1"}}}, s.Back[1:]...)...)
	}
	bare := func(s *script) {
		away(s)
		s.Begin.Status["status"], s.Begin.Run = "none", nil
	}
	for _, change := range []func(*script){away, bare} {
		r := run(t, setup{script: "cluster-finished", single: true, width: 80, change: change, args: []string{"upgrade", "rollback", "--watch", "--yes"}})
		if text := r.text(); r.code != CodeOK || strings.Count(text, "started   run 8A1C by jane, plan 77c0e2, rollback of 7K3F") != 1 || !strings.Contains(text, "rolled back: provd 4.11.2") {
			t.Errorf("exit code %d\n%s", r.code, text)
		}
	}
	retried := func(s *script) { s.Begin.Run["retry_of"] = "01JD7Q8Y6H2A" }
	removed := func(s *script) { s.Begin.Status["status"] = "none" }
	for _, change := range []func(*script){bare, removed, retried} { // the record names the run being undone
		r := run(t, setup{script: "cluster-finished", width: 80, change: change, args: upgradeWords("rollback --yes --watch=false")})
		if text := r.text(); r.code != CodeOK || !strings.Contains(text, "started   run 8A1C, back from 4.12.0 to 4.11.2 on m1 m2 m3\n") {
			t.Errorf("exit code %d\n%s", r.code, text)
		}
	}
	r := run(t, setup{script: "cluster-finished", width: 80, change: bare, args: []string{"upgrade", "commit", "--yes"}})
	if text := r.text(); r.code != CodeOK || !strings.Contains(text, "committed: rollback to 4.11.2 is no longer possible on m1 m2 m3\n") {
		t.Errorf("exit code %d\n%s", r.code, text)
	}
}

// Repeating a request whose run has already started reports that nothing was started, without a prompt.
func TestRetryOrRollbackAlreadyStarted(t *testing.T) {
	again := func(s *script) {
		s.Retry = nil
		s.Begin.Run["id"], s.Begin.Run["retry_of"] = "01JD7Q8Y8A1C", "01JD7Q8Y7K3F"
	}
	still := func(s *script) { s.AtOnce, s.Back = nil, nil }
	over := func(s *script) {
		again(s)
		s.Begin.Status["status"] = "finished"
	}
	backHome := func(s *script) {
		setRollbackTarget(s, "", nil, nil)
		still(s)
		s.Begin.Status["status"] = "finished"
	}
	for _, c := range []struct {
		script, verb string
		change       func(*script)
		want         string
	}{
		{"cluster-working", "retry", again, " run 8A1C is in progress; nothing was started\nWatch it:  provd upgrade status --watch\n"},
		{"cluster-working", "retry", over, " finished already; nothing to start\n"},
		{"cluster-rollback", "rollback", backHome, " unchanged: the rollback to 4.11.2 has already finished\n"},
		{"cluster-rollback", "rollback", still, " run 8A1C is in progress; nothing was started\nWatch it:  provd upgrade status --watch\n"},
	} {
		r := run(t, setup{script: c.script, change: c.change, args: []string{"upgrade", c.verb, "--watch=false"}})
		if text := r.text(); r.code != CodeOK || !strings.Contains(text, c.want) {
			t.Errorf("%s: exit code %d, want %q\n%s", c.verb, r.code, c.want, text)
		}
	}
	on := func(s *script) { s.Back = nil } // and it goes on
	r := run(t, setup{script: "cluster-rollback", width: 80, change: on, args: []string{"upgrade", "rollback", "--watch"}})
	if text := r.text(); r.code != CodeOK || !strings.Contains(text, "running   run 8A1C is in progress; nothing was started\n") ||
		strings.Contains(text, "started   run") || !strings.Contains(text, "rolled back: provd 4.11.2") {
		t.Errorf("exit code %d\n%s", r.code, text)
	}
}

// Excluded members, and those that a rollback left on another version, are not listed as done.
func TestMembersListedAsDone(t *testing.T) {
	gone := func(s *script) {
		isForgotten(s)
		s.Begin.Status["actions"] = []any{"unstage"}
	}
	astray := func(s *script) {
		s.Begin.Members["m2"]["expected_version"] = "4.11.2"
		s.Begin.Run["kind"], s.Begin.Run["to"] = "rollback", "4.11.2"
		s.Begin.Members["m1"]["version"], s.Begin.Members["m2"]["version"], s.Begin.Members["m3"]["version"] = "4.11.2", "4.11.9", "4.11.2"
	}
	for _, c := range []struct {
		name   string
		change func(*script)
		want   string
	}{
		{"given up", gone, " on m1 m2 in 2m6s, without m3."},
		{"elsewhere", astray, "rolled back: provd 4.11.2 on m1 m3 in 2m6s. Leader: m2."},
		{"elsewhere, the finding", astray, "! m2 runs 4.11.9, but should run 4.11.2.\n"},
		{"elsewhere, the steps", astray, "Next:  provd upgrade FILE      # install the release that should run everywhere\n" +
			"       provd upgrade rollback  #"},
	} {
		finishes := func(s *script) {
			c.change(s)
			s.Begin.Status["status"] = "working"
			s.AtOnce = []change{{After: "1s", Status: map[string]any{"status": "finished"}}}
		}
		r := run(t, setup{script: "cluster-finished", width: 200, change: finishes, args: []string{"upgrade", "status", "--watch"}})
		if text := r.text(); !strings.Contains(text, c.want) {
			t.Errorf("%s: %q is missing:\n%s", c.name, c.want, text)
		}
	}
}
