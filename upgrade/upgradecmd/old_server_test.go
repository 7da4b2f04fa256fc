package upgradecmd

import (
	"slices"
	"strings"
	"testing"
)

// A server whose library is too old is given no new work, but an operator can still inspect it, stop it and roll back.
func TestOldServer(t *testing.T) {
	makeArchive(t)
	tests := []struct {
		script, line string
		oldMember    string // the commands talk to m1
		wantRefused  bool
	}{
		{script: "cluster", line: "./provd-4.12.0.zip", oldMember: "m1", wantRefused: true},
		{script: "cluster", line: "stage ./provd-4.12.0.zip", oldMember: "m1", wantRefused: true},
		{script: "cluster", line: "check ./provd-4.12.0.zip", oldMember: "m1", wantRefused: true},
		{script: "cluster-staged", line: "plan", oldMember: "m1", wantRefused: true},
		{script: "cluster", line: "latest", oldMember: "m1", wantRefused: true},
		{script: "cluster-staged", line: "start", oldMember: "m1", wantRefused: true},
		{script: "cluster-retry", line: "retry", oldMember: "m1", wantRefused: true},
		{script: "cluster", line: "restart --yes", oldMember: "m1", wantRefused: true},
		{script: "cluster", line: "drain --yes m2", oldMember: "m1", wantRefused: true},
		{script: "cluster", line: "auto install", oldMember: "m1", wantRefused: true},

		{script: "cluster-staged", line: "start", oldMember: "m2"}, // the server decides about other members
		{script: "cluster-working", line: "status", oldMember: "m1"},
		{script: "cluster-finished", line: "history", oldMember: "m1"},
		{script: "cluster-finished", line: "rollback --yes", oldMember: "m1"},
		{script: "cluster-working", line: "cancel --yes", oldMember: "m1"},
	}
	for _, test := range tests {
		makeOld := func(s *script) { s.OldMember = test.oldMember }
		r := run(t, setup{script: test.script, change: makeOld, args: upgradeWords(test.line)})
		if !test.wantRefused {
			if r.code != CodeOK {
				t.Errorf("%s: exit code %d\n%s", test.line, r.code, r.text())
			}
			continue
		}

		const want = "was built with a leaderlast older than 0.7.0; install a release built with 0.7.0 first"
		writes := func(request string) bool { return !strings.HasPrefix(request, "GET ") }
		if r.code != CodeRefused || !strings.Contains(flat(r.text()), want) || slices.ContainsFunc(r.server.asked, writes) {
			t.Errorf("%s: exit code %d after %q\n%s", test.line, r.code, r.server.asked, r.text())
		}
	}
}

func TestOldServerIsAskedToStopOrUndo(t *testing.T) {
	makeOld := func(s *script) {
		s.OldMember = "m1"
		s.Begin.Run["kind"] = "rollback"
		s.Begin.Status["feed"] = map[string]any{}
	}
	for line, want := range map[string]string{"auto off": "/auto", "retry --watch=false": "/retry"} {
		r := run(t, setup{script: "cluster-retry", change: makeOld, args: upgradeWords(line)})
		sent := slices.ContainsFunc(r.server.asked, func(request string) bool { return strings.HasSuffix(request, want) })
		if r.code != CodeOK || !sent {
			t.Errorf("%s: exit code %d after %q\n%s", line, r.code, r.server.asked, r.text())
		}
	}
}
