package upgradecmd

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// shows runs a command against a server with the status s. Its output has all of want but those that begin with "!".
func shows(t *testing.T, s api.Status, width int, line string, want ...string) {
	t.Helper()
	r := run(t, crowdScreen{line: line, play: func(sc *script) { sc.Begin = becomes("", s) }}.at(width))
	text := strings.Join(strings.Fields(strings.ReplaceAll(r.text(), "\\\n", "")), " ")
	for _, w := range want {
		if part, not := strings.CutPrefix(w, "!"); strings.Contains(text, part) == not {
			t.Errorf("want %q:\n%s", w, r.text())
		}
	}
}

var thirty = crowd{n: 30, waves: "1,50%"}

func TestAdviceAfterToleratedFailuresCanBePasted(t *testing.T) {
	const again = "provd upgrade FILE --skip-check failed-before --waves 1,50% --by-zone --max-failures 5"
	s := thirty.status("finished", 30, 0, true)
	shows(t, s, 80, "status", "Again: "+again)
	shows(t, s, 0, "status", "next "+again)
	shows(t, s, 0, "status --member m6", "next "+again, "!upgrade commit", "warning m6 runs 4.11.2")
	shows(t, s, 0, "status --member m2", "!upgrade commit")
	s.Status, s.Waves = "none", nil
	shows(t, s, 80, "status --member m2", "Not committed", "!upgrade commit")
	shows(t, thirty.status("finished", 30, 0, false), 0, "status --member m6", "next provd upgrade commit")
}

func TestCountsAgree(t *testing.T) {
	s := thirty.status("failed", 10, 0, true)
	s.Waves.Failed, s.Waves.Rollout.MaxFailures, s.Progress.Skipped = s.Waves.Failed[:1], 1, 1 // the second has ended the run
	shows(t, s, 0, "status", "done=8 skipped=0 total=30", "failed=2 rollout=", "done=8 failed=2")
	shows(t, s, 120, "status", "1 failure allowed, 2 so far")

	s = thirty.status("failed", 30, 0, false)
	s.Rollback.Members, s.Rollback.Cannot = s.Rollback.Members[1:], s.Rollback.Members[:1]
	shows(t, s, 80, "status", "29 members back to 4.11.2; m1 may not keep it")
}
