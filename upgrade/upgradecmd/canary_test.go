package upgradecmd

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// analyzed returns the analysis of a member for a verdict. A degraded member has raised the alarm.
func analyzed(member, verdict string) *api.StatusAnalysis {
	a := &api.StatusAnalysis{Evidence: tracking.Analysis{Member: member, Version: "4.12.0", Verdict: verdict, At: begun,
		Before: tracking.Traffic{Seconds: 600, Requests: 61200, Failed: 58, Rejected: 300,
			Latency: 12 * time.Millisecond},
		After: tracking.Traffic{Seconds: 60, Requests: 5952, Failed: 4, Rejected: 31,
			Latency: 9400 * time.Microsecond}}}
	switch e := &a.Evidence; verdict {
	case tracking.VerdictPending:
		e.Text = "is being compared with the previous binary"
	case tracking.VerdictPassed:
		e.Text = "was judged by 5952 requests"
	case tracking.VerdictNotJudged:
		e.Text = "was not judged: there was no traffic"
		e.Before, e.After = tracking.Traffic{}, tracking.Traffic{Seconds: 10}
	case tracking.VerdictDegraded:
		e.Text, e.After.Failed, e.After.Latency = "fails 5.2% of its requests, up from 0.1%", 310, 1300*time.Millisecond
		a.Alarm, a.Degraded = "on "+member+", 4.12.0 "+e.Text, []string{member}
	case tracking.VerdictFailed:
		e.Text = "has not served a request successfully for 15s"
		e.After = tracking.Traffic{Seconds: 16, Requests: 1630, Failed: 1630}
	}
	return a
}

func withAnalysis(a *api.StatusAnalysis, first ...func(*script)) func(*script) {
	return func(s *script) {
		for _, edit := range first {
			edit(s)
		}
		s.Begin.Status["analysis"] = a
	}
}

func isHeld(s *script) {
	a := analyzed("m2", tracking.VerdictDegraded)
	a.Held = true
	withAnalysis(a, isPaused)(s)
	s.Begin.Status["paused"] = map[string]any{"by": "canary analysis", "since": "@-4s"}
	s.Begin.Run["back_to"] = "4.11.2"
}

// heldThenFinished is a run that an operator resumes after a while, and that ends with the alarm still raised.
func heldThenFinished(s *script) {
	isHeld(s)
	members := upgradedAll()
	for _, m := range members {
		m["previous"], m["state"] = "4.11.2", "done"
	}
	s.AtOnce = []change{{After: "70s", Members: members, Run: map[string]any{"finished_at": "@0s", "result": "finished"},
		Status: map[string]any{"status": "finished", "paused": nil, "phase": nil, "actions": []any{"rollback", "commit"},
			"analysis": analyzed("m2", tracking.VerdictDegraded)}}}
}

func TestGoldenCanary(t *testing.T) {
	status, watch := []string{"upgrade", "status", "--exit-code"}, []string{"upgrade", "status", "--watch"}
	failed := withAnalysis(analyzed("m3", tracking.VerdictFailed), m3RolledBack)
	few, hostile := analyzed("m2", tracking.VerdictDegraded), analyzed("m2\x1b[2J", tracking.VerdictDegraded)
	few.Alarm, few.Deferred = "", []string{"m3"}
	hostile.Alarm, hostile.Evidence.Text, hostile.Evidence.Verdict = "a\x1b[31m\"", "b\nnext  rm", "new\a"
	heldBack := func(s *script) {
		s.Begin.Status["feed"] = api.StatusFeed{Policy: api.FeedPolicy{Mode: "install", RetryRolledBack: true},
			Waiting: &tracking.Waiting{Reason: "TriedBefore", Message: "4.13.0 was rolled back, and is not tried again"}}
	}
	for _, c := range []struct {
		name, script string
		change       func(*script)
		args         []string
		code         int
	}{
		{"passed", "cluster-finished", withAnalysis(analyzed("m2", tracking.VerdictPassed)), status, CodeOK},
		{"not-judged", "alone-finished", withAnalysis(analyzed("m1", tracking.VerdictNotJudged)), status, CodeOK},
		{"failed", "cluster-retry", failed, status, CodeFailed},
		{"held", "cluster-working", isHeld, status, CodePaused},
		{"few", "cluster-working", withAnalysis(few), status, CodeWorking},
		{"dismissed", "cluster-finished", withAnalysis(hostile, isGone), status, CodeAlarm},
		{"alarm", "cluster-working", heldThenFinished, watch, CodeAlarm},
		{"held-back", "cluster", heldBack, status, CodeOK},
	} {
		t.Run(c.name, func(t *testing.T) {
			var all string
			for _, width := range []int{80, 0} {
				r := run(t, setup{script: c.script, single: c.script == "alone-finished", width: width, change: c.change,
					args: c.args})
				if all += r.text(); r.code != c.code {
					t.Errorf("exit code %d %s, want %d", r.code, ExitName(r.code), c.code)
				}
			}
			golden(t, "canary-"+c.name, all)
		})
	}
}

func TestGoldenCanaryLive(t *testing.T) {
	watch := setup{script: "cluster-working", width: 80, args: []string{"upgrade", "status", "--watch"}}
	watch.change = withAnalysis(analyzed("m3", tracking.VerdictPending))
	moments(t, "canary-live-pending", watch, time.Second)
	watch.change = isHeld
	moments(t, "canary-live-held", watch, time.Second)
}

// The watch of a rollback ends at an alarm, and gives the choices once in every format.
func TestHeldRollbackGivesItsChoicesOnce(t *testing.T) {
	heldRollback := func(s *script) {
		isHeld(s)
		s.Begin.Run["kind"] = "rollback"
	}
	for _, progress := range []string{"tty", "plain", "none"} {
		r := run(t, setup{script: "cluster-working", width: 110, change: heldRollback,
			args: []string{"upgrade", "status", "--watch", "--progress", progress}})
		if r.code != CodeAlarm || strings.Count(r.text(), "upgrade resume") != 1 {
			t.Errorf("with progress %s, the exit code is %d:\n%s", progress, r.code, r.text())
		}
	}
}

func TestCanaryInTheJSONStream(t *testing.T) {
	text := run(t, setup{script: "cluster-working", change: heldThenFinished,
		args: []string{"-o", "json", "upgrade", "status", "--watch"}}).text()
	if strings.Count(text, `{"type":"analysis"`) != 2 || !strings.Contains(text, `"held":true`) {
		t.Errorf("want one object for the hold, and one for its end:\n%s", text)
	}
}

func TestCanaryInTheHistory(t *testing.T) {
	lines := screen.HistoryText([]tracking.Ending{{Analysis: &analyzed("m2", tracking.VerdictPassed).Evidence}})
	const want = "  canary passed: requests/s 102 -> 99, errors 0.1% -> 0.1%, latency 12ms -> 9.4ms"
	if got := lines[len(lines)-1]; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestFinalVerdictInTheHistory(t *testing.T) {
	a := tracking.Analysis{Verdict: tracking.VerdictDegraded, Final: true, Version: "1.1.0\x1b", Text: "could not write a snapshot"}
	lines := screen.HistoryText([]tracking.Ending{{Analysis: &a}})
	if got := lines[len(lines)-1]; !strings.HasSuffix(got, a.Text) || strings.Contains(got, "\x1b") {
		t.Errorf("%q, want the reason without control characters", got)
	}
}

func TestGoldenCanaryOfALargeFleet(t *testing.T) {
	s := crowd{n: 1000, waves: "1,5%,25%"}.status("working", 1, 0, false)
	s.Analysis = analyzed("m2", tracking.VerdictDegraded)
	s.Paused = &api.StatusPaused{By: "canary analysis", Since: begun}
	s.Analysis.Held = true
	v := term.View{Width: 80, Height: 24, Brief: true, Now: begun, Loc: time.UTC,
		Hint: func(words ...string) string { return "provd upgrade " + strings.Join(words, " ") }}
	status, live := statusOf(v, s), watchOf(v, s)
	if len(status) > 23 || len(live) > 22 {
		t.Errorf("the status has %d lines, and the live view %d", len(status), len(live))
	}
	golden(t, "canary-fleet", strings.Join(append(status, live...), "\n")+"\n")
	if _, kept := new(screen.Digest).Line(v, tracking.Line{Type: "canary.cleared"}); !kept {
		t.Error("a brief watch omits the end of the alarm")
	}
}
