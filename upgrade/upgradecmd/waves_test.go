package upgradecmd

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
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
	const again = "provd upgrade FILE --waves 1,50% --by-zone --max-failures 5 --skip-check failed-before"
	s := thirty.status("finished", 30, 0, true)
	shows(t, s, 80, "status", "Next: "+again)
	shows(t, s, 0, "status", "next "+again)
	shows(t, s, 0, "status --member m6", "next "+again, "!upgrade commit", "warning m6 runs 4.11.2")
	shows(t, s, 0, "status --member m2", "!upgrade commit")
	s.Status, s.Waves = "none", nil
	shows(t, s, 80, "status --member m2 --all", "4.11.2 is kept", "!upgrade commit")
	s.Members, s.Versions = s.Members[4:6], map[string]int{s.Members[4].Version: 1, s.Members[5].Version: 1}
	shows(t, s, 80, "status --member m5 --all", "4.11.2 is kept", "!upgrade commit")
	shows(t, thirty.status("finished", 30, 0, false), 0, "status --member m6", "next provd upgrade commit")
}

func TestCountsAgree(t *testing.T) {
	s := thirty.status("failed", 10, 0, true)
	// The second failure has ended the run.
	s.Waves.Failed, s.Waves.Rollout.MaxFailures, s.Progress.Skipped = s.Waves.Failed[:1], 1, 1
	shows(t, s, 0, "status", "done=8 skipped=0 total=30", "failed=2 rollout=", "done=8 failed=2")
	shows(t, s, 120, "status", "1 failure allowed, 2 so far")

	s = thirty.status("failed", 30, 0, false)
	s.Rollback.Members, s.Rollback.Cannot = s.Rollback.Members[1:], s.Rollback.Members[:1]
	shows(t, s, 80, "status", "# roll back to 4.11.2; m1 may not keep it")
}

func TestRunThatIsHeldUp(t *testing.T) {
	waits := func(busy int, since time.Duration) api.Status {
		s := thirty.status("working", 10, busy, false)
		s.Waiting = &tracking.Waiting{Reason: "TooManyDown", Message: "too many", Since: begun.Add(-since), Because: []string{"m20", "m21"}}
		return s
	}
	shows(t, waits(0, time.Second), 80, "status", "! left", "m20 counts as unavailable", "m21 eu-3 4.11.2 pending")
	shows(t, waits(0, time.Second), 0, "status", "left=- ", "m21 member 4.11.2 pending")
	shows(t, waits(2, time.Minute), 80, "status", "! left")
	shows(t, waits(2, time.Second), 80, "status", "s left") // as between any two turns
}

func TestUnknownWaitShowsTheServersRemedy(t *testing.T) {
	s := thirty.status("working", 10, 0, false)
	s.Waiting = &tracking.Waiting{Reason: "OfANewerServer", Message: "no licence", Since: begun, Do: "renew it"}
	shows(t, s, 80, "status", "no licence (OfANewerServer)", "Next: renew it")
}

func TestBriefPutBackNamesItsMachine(t *testing.T) {
	c := crowd{n: 120, waves: "1,5%,25%", long: true, sick: true}
	want := "provd upgrade put-back # on " + c.id(41) + ":"
	shows(t, c.status("working", 40, 30, true), 80, "status", want)
	if live := c.live(t); !strings.Contains(flat(live), want) || strings.Count(live, "Next:") != 1 {
		t.Errorf("want %q in one list of steps:\n%s", want, live)
	}
}

func TestEndedRunClaimsNoPace(t *testing.T) {
	s := thirty.status("finished", 30, 0, false)
	s.Waves.AtOnce = 1 // of what is left to do
	shows(t, s, 80, "status", "(1, 15, 13, 1) Limits")
	shows(t, s, 0, "status", "at_once=- ")
}

func TestFailedMemberIsNamedOnce(t *testing.T) {
	for _, s := range []api.Status{thirty.status("finished", 30, 0, true), crowd{n: 15, waves: "1,3"}.status("working", 10, 1, true)} {
		s.Members[5].Message = new("m6 put 4.11.2 back")
		shows(t, s, 80, "status", "m6 failed its upgrade", ": put 4.11.2 back.", "!m6 put")
	}
}

func TestUnreachableMemberIsNotListedAsStaged(t *testing.T) {
	makeArchive(t)
	s := thirty.status("none", 0, 0, false)
	s.Members[5].Healthy = false
	shows(t, s, 0, "stage ./provd-4.12.0.zip", "staged on 29 members;")
	s.Members = s.Members[4:7]
	shows(t, s, 0, "stage ./provd-4.12.0.zip", "staged on m5 m7;")
}

func TestPipeKeepsTheMiddleOfALine(t *testing.T) {
	text := strings.Repeat("so it began ", 15) + "and this is the middle " + strings.Repeat("and so it ends ", 15)
	s := thirty.status("failed", 10, 0, true)
	for _, line := range []string{"status", "start --watch"} {
		r := run(t, crowdScreen{line: line, play: func(sc *script) {
			end := becomes("1s", s, map[string]any{"type": "run.cancelling", "text": text})
			sc.Begin = end
			if line != "status" {
				sc.Begin, sc.Run = becomes("", thirty.status("staged", 0, 0, false)), []change{end}
			}
		}}.at(0))
		if !strings.Contains(r.out.String(), text) {
			t.Error(r.text())
		}
	}
}
