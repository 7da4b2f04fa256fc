package upgradecmd

import (
	"strings"
	"testing"
)

// rollbackNowChanges scripts the cancellation of an upgrade, and the rollback that follows.
func rollbackNowChanges() []change {
	none := map[string]any{"total": 0, "lines": []any{}}
	cancelled := map[string]any{"goes_back": map[string]any{"run": "01JD7Q8Y8A1C", "to": "4.11.2", "by": "joe"}}
	return []change{
		{
			Status: map[string]any{"phase": "cancelling", "actions": []any{}}, Run: cancelled,
			Lines: []map[string]any{{"type": "run.cancelling", "text": "cancelling by joe; no further member is upgraded, then all roll back to 4.11.2"}},
		},
		{
			After: "10s", Status: map[string]any{"status": "failed", "final_state": "failed: cancelled by joe. Now: m1 4.11.2, m2 4.12.0, m3 4.12.0."},
			Run:     map[string]any{"finished_at": "@0s", "result": "cancelled", "reason": "Cancelled"},
			Members: map[string]map[string]any{"m3": {"state": "done", "until": nil}},
			Lines:   []map[string]any{{"type": "run.failed", "text": "failed: cancelled by joe. Now: m1 4.11.2, m2 4.12.0, m3 4.12.0."}},
		},
		{
			After: "300ms", Status: map[string]any{"status": "working", "phase": nil, "final_state": nil, "transcript": none},
			Run: map[string]any{"id": "01JD7Q8Y8A1C", "kind": "rollback", "rollback_of": "01JD7Q8Y7K3F", "from": "4.12.0", "to": "4.11.2", "archive_digest": "",
				"started_by": "joe", "started_at": "@0s", "finished_at": nil, "result": nil, "reason": nil, "goes_back": nil},
			Members: map[string]map[string]any{"m1": {"state": "skipped", "reason": nil}, "m2": {"state": "pending"}, "m3": {"state": "pending", "reason": nil}},
			Lines:   []map[string]any{{"type": "run.started", "text": "rollback of 01JD7Q8Y7K3F started by joe: 4.12.0 -> 4.11.2, plan 77c0e2"}},
		},
		{
			After: "60s", Status: map[string]any{"status": "finished", "final_state": "finished", "progress": map[string]any{"done": 2, "skipped": 1, "total": 3}, "actions": []any{"commit", "unstage"}},
			Run:     map[string]any{"finished_at": "@0s", "result": "finished"},
			Members: map[string]map[string]any{"m2": {"state": "done", "version": "4.11.2", "previous": "4.12.0"}, "m3": {"state": "done", "version": "4.11.2", "previous": "4.12.0"}},
			Lines:   []map[string]any{{"type": "run.finished", "text": "finished: provd 4.11.2 on m1 m2 m3 (rolled back from 4.12.0)"}},
		},
	}
}

func backNow(s *script) { s.Back = rollbackNowChanges(); s.Begin.Run["back_to"] = "4.11.2" }

const m3Hangs = "m3 is not responding after its restart into 4.12.0. " +
	"Unless it recovers, it rolls back to 4.11.2 at 12:03:15."

// backNowHung scripts rollback --now while a member hangs in its restart.
func backNowHung(s *script) { silentMember(s); backNow(s) }

// rollbackPending scripts a rollback --now that another operator has requested.
func rollbackPending(s *script) {
	backNow(s)
	s.AtOnce = s.Back
}

// stillCancelling keeps a rollback --now in its cancellation phase.
func stillCancelling(s *script) {
	backNow(s)
	s.Begin.Status["phase"], s.Begin.Run["goes_back"] = "cancelling", s.Back[0].Run["goes_back"]
}

// untouched is a cancellation that came before any member had its turn.
func untouched(s *script) {
	backNow(s)
	last := s.Back[3]
	last.After, last.Members = "1s", map[string]map[string]any{"m1": {"state": "skipped"}, "m2": {"state": "skipped", "version": "4.11.2"}, "m3": {"state": "skipped", "version": "4.11.2"}}
	last.Status["phase"], last.Status["progress"] = "untouched", map[string]any{"done": 0, "skipped": 3, "total": 3}
	last.Run["id"], last.Run["kind"], last.Run["to"], last.Run["goes_back"] = "01JD7Q8Y8A1C", "rollback", "4.11.2", nil
	last.Status["transcript"] = map[string]any{"total": 0, "lines": []any{}}
	s.Back = []change{s.Back[0], s.Back[1], last}
}

// backBefore is like untouched, but one member was rolled back locally.
func backBefore(s *script) {
	untouched(s)
	last := s.Back[2]
	last.Status["phase"], last.Status["actions"] = nil, []any{"commit", "unstage"}
	last.Run["from"] = "4.12.0"
	for _, m := range last.Members {
		m["version"], m["previous"] = "4.11.2", "4.10.0"
	}
}

// A rollback during an upgrade takes one command, and is reported as one operation.
func TestRollbackNow(t *testing.T) {
	const one = "rolling back to 4.11.2: the upgrade to 4.12.0 is being cancelled first"
	for _, c := range []struct {
		name, stdin string
		change      func(*script)
		args        string
		code        int
		want        []string
		queries     int
	}{
		{"asked, and yes", "y\n", backNow, "rollback --now", CodeOK, []string{"is running: ", "Then the members on 4.12.0 roll back to 4.11.2", one, "rolled back: provd 4.11.2 on m1 m2 m3"}, 1},
		{"asked, and no", "n\n", backNow, "rollback --now", CodeRefused, []string{"the upgrade continues"}, 0},
		{"to the end", "", backNow, "rollback --now --watch --yes", CodeOK, []string{one, "rolled back: provd 4.11.2 on m1 m2 m3"}, 1},
		{"while a member hangs", "", backNowHung, "rollback --now --yes", CodeOK,
			[]string{one, m3Hangs, "Cancelling waits", "provd upgrade put-back # on m3"}, 1},
		{"somebody else was quicker", "", stillCancelling, "rollback --now", CodeOK, []string{one}, 1},
		{"status", "", stillCancelling, "status", CodeOK, []string{"Cancelling the upgrade, then rolling back to 4.11.2"}, 0},
		{"watched by another operator", "", rollbackPending, "status --watch", CodeCancelled, []string{"cancelling by joe; no further member is upgraded, then all roll back to 4.11.2", "rolled back: provd 4.11.2 on m1 m2 m3"}, 0},
		{"before any member was upgraded", "", untouched, "rollback --now --watch --yes", CodeOK, []string{"cancelled before anything was upgraded. provd 4.11.2 on m1 m2 m3. -- exit"}, 1},
		{"put back at the machine", "", backBefore, "rollback --now --watch --yes", CodeOK,
			[]string{"nothing left to roll back: provd 4.11.2 on m1 m2 m3. -- exit"}, 1},
		{"unstage meanwhile", "", stillCancelling, "unstage --yes", CodeRefused, []string{one, "then cancel it"}, 0},
		{"without --now", "", previewRefuses(backNow, "RunInProgress", "", "a run is installing"), "rollback --yes", CodeRefused, []string{"(RunInProgress)", "cancel it and roll back:  provd upgrade rollback --now"}, 0},
	} {
		r := run(t, setup{script: "cluster-working", width: 120, stdin: c.stdin, change: c.change, args: append([]string{"upgrade"}, strings.Fields(c.args)...)})
		text := r.text()
		if r.code != c.code || len(r.server.queries) != c.queries || c.queries > 0 && !strings.Contains(r.server.queries[0], "now=1") {
			t.Errorf("%s: exit code %d, asked for %v\n%s", c.name, r.code, r.server.queries, text)
		}
		for _, want := range c.want {
			if !strings.Contains(strings.Join(strings.Fields(text), " "), strings.Join(strings.Fields(want), " ")) {
				t.Errorf("%s: not told: %s\n%s", c.name, want, text)
			}
		}
	}
}

// Cancelling while a member hangs reports how long it will wait, and which command does not wait.
func TestCancelWhileOneHangs(t *testing.T) {
	r := run(t, setup{script: "cluster-working", change: silentMember, args: []string{"upgrade", "unstage", "--yes"}})
	text := r.text()
	if !strings.Contains(text, m3Hangs) || !strings.Contains(text, "Cancelling waits") ||
		!strings.Contains(text, "provd upgrade put-back") {
		t.Errorf("exit code %d\n%s", r.code, text)
	}
}
