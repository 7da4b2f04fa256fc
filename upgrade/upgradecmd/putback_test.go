package upgradecmd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// If no binary is on trial, put-back stops nothing, and explains where to run it. It does not suggest rollback, which
// would wait for the hung member.
func TestPutBackRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "provd")
	if err := os.WriteFile(path, []byte("a program"), 0o755); err != nil {
		t.Fatal(err)
	}
	r := run(t, setup{single: true, args: []string{"upgrade", "put-back", "--program", path, "--endpoint", "https://10.0.0.11:8092"}})
	if text := strings.Join(strings.Fields(r.text()), " "); !strings.Contains(text, "no upgrade has changed this binary") {
		t.Errorf("for a server that is alone:\n%s", text)
	}
	for name, c := range map[string]struct {
		args []string
		code int
		want string
	}{
		"accepted": {[]string{"--program", path}, CodeRefused,
			"no binary is on trial there, and no previous binary is kept (NotOnTrial). Nothing was changed. " +
				"do if another member hangs, run this command on its machine"},
		"another copy": {nil, CodeRefused, "provd upgrade put-back --program PATH"},
		"no binary":    {[]string{"--program", path + "x"}, CodeUsage, "cannot find the server's binary"},
		"a word":       {[]string{"now"}, CodeUsage, "put-back takes no arguments"},
	} {
		t.Run(name, func(t *testing.T) {
			r := run(t, setup{args: append([]string{"upgrade", "put-back"}, c.args...)})
			text := strings.Join(strings.Fields(r.text()), " ")
			if r.code != c.code || !strings.Contains(text, c.want) || strings.Contains(text, "rollback") {
				t.Errorf("exit code %d, want %d: %s\nwant %q", r.code, c.code, text, c.want)
			}
		})
	}
}

// After a long outage, the watch prints the whole put-back command, however narrow the terminal is.
func TestSilentLines(t *testing.T) {
	path := "/srv/" + strings.Repeat("a-long-name/", 10) + "provd"
	v := term.View{Width: 40, Hint: func(words ...string) string { return "provd upgrade " + strings.Join(words, " ") }}
	works := api.Status{Status: "working", Run: &api.StatusRun{From: "1.0", To: "1.1"}, Members: []api.StatusMember{{ID: "m1", Role: "single"}}, ProgramPath: path}
	want := []string{"If the server hangs on 1.1, roll back to 1.0 on its machine:", "  " + path + " upgrade put-back"}
	if got := screen.SilentLines(v, &works, time.Minute); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	tried := works
	tried.Waiting = &tracking.Waiting{Reason: reasons.LeaderOnTrial, Member: "m1"}
	if got := strings.Join(screen.SilentLines(v, &tried, time.Minute), " "); !strings.Contains(got, "that m1 runs") {
		t.Errorf("in the leader's trial: %q", got)
	}
	slow := works
	slow.StopTimeout = 10 * time.Minute
	if screen.SilentLines(v, &slow, 10*time.Minute) != nil || screen.SilentLines(v, &slow, 11*time.Minute) == nil {
		t.Error("want put-back to be advised only after StopTimeout")
	}
	if got := screen.SilentLines(v, &works, time.Second); got != nil {
		t.Errorf("after a second: %q", got)
	}
	works.ProgramPath = "" // a read-only caller does not see it
	if got := screen.SilentLines(v, &works, time.Minute); !slices.Contains(got, "  provd upgrade put-back") {
		t.Errorf("%q", got)
	}
	works.Members = []api.StatusMember{{ID: "m1", State: "done"}, {ID: "m2", State: "restarting"}}
	if got := screen.SilentLines(v, &works, time.Minute); !strings.Contains(strings.Join(got, ""), "If m2 hangs") {
		t.Errorf("%q", got)
	}
	works.Status = "finished"
	if got := screen.SilentLines(v, &works, time.Minute); got != nil {
		t.Errorf("with nothing on trial: %q", got)
	}
}

// The screen that waits for a member that has not returned suggests a local rollback.
func TestWaitingForSilentMember(t *testing.T) {
	since, before := time.Now(), "1"
	v := term.View{Now: since.Add(time.Minute), Loc: time.UTC, Width: 80, Hint: func(words ...string) string { return "provd upgrade " + strings.Join(words, " ") }}
	s := api.Status{Status: "working", Actions: []string{"pause", "unstage"},
		Run:     &api.StatusRun{ID: "r1", From: "1", To: "2", BackTo: &before},
		Waiting: &tracking.Waiting{Reason: "NotBackYet", Member: "m2"}, Members: []api.StatusMember{
			{ID: "m1", State: "done", Healthy: true, Since: &since}, {ID: "m2", State: "restarting", Since: &since}, {ID: "m3", State: "pending"},
		}}
	const want = "Next:  provd upgrade put-back # on m2: roll back immediately"
	const plain = "next  provd upgrade put-back  # on m2: roll back immediately"
	// nil: the lost member was the leader, which records waits.
	for _, waiting := range []*tracking.Waiting{s.Waiting, nil} {
		s.Waiting = waiting
		for i, lines := range [][]string{statusOf(v, s), statusOf(plainView(v), s), watchOf(v, s)} {
			text := strings.Join(lines, "\n")
			first := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, "provd upgrade") })
			if first < 0 || !slices.Equal(strings.Fields(lines[first]), strings.Fields([]string{want, plain, want}[i])) || strings.Count(text, "put-back") != 1 {
				t.Errorf("put-back is not the first command, or not once:\n%s", text)
			}
			for _, vain := range []string{"--now", "upgrade pause", "upgrade cancel", "upgrade unstage"} {
				if strings.Contains(text, vain) {
					t.Errorf("%s is offered, and does not end a hang:\n%s", vain, text)
				}
			}
		}
	}
	s.Members[1].Healthy = true
	for _, lines := range [][]string{statusOf(v, s), statusOf(plainView(v), s), watchOf(v, s)} {
		if text := strings.Join(lines, "\n"); strings.Contains(text, "put-back") {
			t.Errorf("for one that answers:\n%s", text)
		}
	}
}

// The command for a hung member uses the binary's path on that machine, and is never truncated.
func TestPutBackOnItsMachine(t *testing.T) {
	long := "/srv/" + strings.Repeat("long/", 15) + "provd"
	for path, want := range map[string]string{
		"":                "provd upgrade put-back",
		"/srv/m3/provd":   "/srv/m3/provd upgrade put-back",
		"/srv/a b/provd":  "'/srv/a b/provd' upgrade put-back",
		"/srv/m3/another": "provd upgrade put-back --program /srv/m3/another",
		long:              long + " upgrade put-back",
	} {
		hangs := func(s *script) {
			silentMember(s)
			s.Begin.Status["program_path"], s.Begin.Members["m3"]["program_path"] = "/srv/m1/provd", path
			s.AtOnce = nil
		}
		for _, args := range []string{"status", "status --watch --timeout 1s"} {
			r := run(t, setup{script: "cluster-working", width: 80, change: hangs, args: strings.Fields("upgrade " + args)})
			if !strings.Contains(r.screen.Written(), "Next:  "+want) {
				t.Errorf("want %s in\n%s", want, r.screen.Written())
			}
		}
	}
}
