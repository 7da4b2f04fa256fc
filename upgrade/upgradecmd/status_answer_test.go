package upgradecmd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// However much is wrong with up to five members, the versions, the service and the first command are on one screen.
func TestStatusBeginsWithTheAnswerAndFits(t *testing.T) {
	v := term.View{Width: 80, Height: 24, Now: begun, Loc: time.UTC,
		Hint: func(words ...string) string { return "provd upgrade " + strings.Join(words, " ") }}

	for size := 1; size <= 5; size++ {
		for _, state := range []string{"none", "staged", "working", "finished", "failed"} {
			s := crowd{n: size, waves: "1", sick: true}.status(state, size/2, 1, false)
			s.Fleet, s.Waves, s.Waiting = nil, nil, nil
			for i := range s.Members {
				s.Members[i].Output = slices.Repeat([]string{strings.Repeat("output ", 70)}, 20)
				s.Members[i].Damaged = strings.Repeat("a long cause ", 20+i)
			}

			lines := statusOf(v, s)
			text := strings.Join(lines, "\n")
			rows := 0
			for _, line := range lines {
				rows += 1 + max(term.Width(line)-1, 0)/v.Width
			}
			first := strings.Join(lines[:2], " ")
			hasAnswer := strings.Contains(first, "provd 4.1") && strings.Contains(first, "serving")
			if rows > 23 || !hasAnswer || !strings.Contains(text, "Next:  ") {
				t.Errorf("%d members, %s: %d rows:\n%s", size, state, rows, text)
			}
			if omitted := strings.Count(text, "damaged replica") < size; omitted && !strings.Contains(text, "further findings") {
				t.Errorf("nothing says that findings are left out:\n%s", text)
			}
			if size == 1 && strings.Contains(text, "members") {
				t.Errorf("one server is called members:\n%s", text)
			}
		}
	}
}

// An operator who follows the first suggestion must not undo a good release.
func TestStatusDoesNotLeadWithAnOptionalStep(t *testing.T) {
	text := run(t, setup{script: "cluster-finished", width: 80, args: []string{"upgrade", "status"}}).text()
	if !strings.Contains(text, "Next:  no command is needed now\nLater: provd upgrade ") {
		t.Error(text)
	}
}

// What the screen omits is in --all.
func TestStatusAllHasTheDetail(t *testing.T) {
	r := run(t, setup{script: "cluster-retry", width: 80, args: []string{"upgrade", "status", "--all"}})
	golden(t, "status-all", r.text())
}

// The commands show the server's account, even if their own rules would give another.
func TestCommandsDisplayTheServersSituation(t *testing.T) {
	sent := api.Situation{
		State: "paused", Severity: "critical", Headline: "A newer server knows better",
		Serving:  api.Serving{Count: 2, Total: 3},
		Findings: []api.Finding{{Topic: "new", Severity: "critical", Headline: "A newer server knows better"}},
		Next:     []api.Step{{Text: "a new remedy", Command: []string{"resume"}}},
	}
	sends := func(s *script) { s.Begin.Status["situation"] = sent }

	for _, c := range []struct {
		args  string
		width int
		code  int
	}{
		{"status", 80, CodePaused},
		{"status", 0, CodePaused},
		{"status -o json", 0, CodePaused},
		{"status --watch --timeout 5s", 80, CodeTimeout},
		{"status --watch --timeout 5s", 0, CodeTimeout},
		{"status --watch --timeout 5s -o json", 0, CodeTimeout},
	} {
		r := run(t, setup{script: "cluster-working", width: c.width, change: sends, args: strings.Fields("upgrade " + c.args)})
		if text := r.text(); r.code != c.code || !strings.Contains(text, sent.Headline) || !strings.Contains(text, "resume") {
			t.Errorf("%s at %d columns: exit code %d, want %d:\n%s", c.args, c.width, r.code, c.code, text)
		}
	}
}

// While the old process of a hand-over has the clients, its version is the one that serves.
func TestAnswerNamesTheVersionThatHasTheClients(t *testing.T) {
	s := api.Status{Product: "provd", Members: []api.StatusMember{{ID: "m1", Healthy: true, Version: "2",
		Old: []api.OldProcess{{Version: "1", State: api.OldStandby, Accepting: true}}}}}
	if got := screen.RunningText(&s); got != "provd 1 is running" {
		t.Error(got)
	}
}
