package httpapi_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// traffic returns about 100 requests a second, of which a share fails.
func traffic(seconds, points int, failing float64, latency time.Duration) tracking.Traffic {
	t := tracking.Traffic{Seconds: seconds, Latency: latency}
	for i := range points {
		wave := 0.9 + float64(i*7%11)/50
		p := tracking.TrafficPoint{Requests: int64(100 * wave * float64(seconds) / float64(points)),
			Latency: time.Duration(float64(latency) * (2 - wave))}
		p.Failed = min(p.Requests, int64(float64(p.Requests)*failing*(0.8+float64(i*3%5)/10)))
		t.Requests, t.Failed, t.Series = t.Requests+p.Requests, t.Failed+p.Failed, append(t.Series, p)
	}
	return t
}

// canaryStates are pageStates with the evidence of each verdict.
func canaryStates() map[string]upgrade.Status {
	const ms = time.Millisecond
	with := func(state, member, verdict, text string, after tracking.Traffic) upgrade.Status {
		s := pageStates()[state]
		s.Analysis = &api.StatusAnalysis{Evidence: tracking.Analysis{Run: "r1", Member: member, Version: "1.1.0", At: at,
			Verdict: verdict, Text: text, Before: traffic(600, 12, 0.001, 12*ms), After: after}}
		return s
	}
	failed := with("failed", "m3", "failed", "has not served a request successfully for 15s", traffic(16, 16, 2, 0))
	failed.Run.Message, failed.Members[2].Output = "m3 rolled back to 1.0.0: 1.1.0 "+failed.Analysis.Evidence.Text, nil
	failed.Members[1], failed.Members[2].Turn = pageStates()["staged"].Members[1], turn(22, 20, 19, 3)
	failed.Progress.Done, failed.Versions, failed.Actions = 0, map[string]int{"1.0.0": 3}, []string{"retry", "unstage"}

	held := with("paused", "m2", "degraded", "fails 5.2% of its requests, up from 0.1%", traffic(72, 24, 0.054, 31*ms))
	held.Analysis.Alarm, held.Analysis.Held = "on m2, 1.1.0 "+held.Analysis.Evidence.Text, true
	held.Analysis.Degraded, held.Paused.By, held.Members[2] = []string{"m2"}, "canary analysis", held.Members[0]
	held.Members[2].ID, held.Members[2].Role, held.Members[2].Reason = "m3", "voter", nil

	alarm := with("finished", "m2", "degraded", "rejects <b>most</b> requests", traffic(40, 1, 0, 9*ms))
	alarm.Analysis.Evidence.After.Series, alarm.Analysis.Evidence.After.Rejected = nil, 3000
	alarm.Analysis.Alarm, alarm.Analysis.Degraded = "on m2, 1.1.0 "+alarm.Analysis.Evidence.Text, []string{"m2"}

	idle := with("finished", "m2", "not-judged", "was not judged: there was no traffic", tracking.Traffic{Seconds: 10})
	idle.Analysis.Evidence.Before = tracking.Traffic{}
	return map[string]upgrade.Status{"failed": failed, "held": held, "alarm": alarm, "idle": idle,
		"passed": with("finished", "m2", "passed", "was judged by 5,952 requests", traffic(60, 20, 0.003, 11*ms))}
}

func TestPageShowsCanaryAnalysis(t *testing.T) {
	t.Parallel()
	f := newShown(pageStates()["none"])
	b := openPage(t, showing(t, f))
	check := axe(t, b)
	for _, c := range []struct {
		state, tone, buttons string
		bars                 int // of each chart
		wantText             []string
	}{
		{"failed", "waits", "Upload a release, Retry, Dismiss", 28,
			[]string{"On m3, 1.1.0 has not served", "0.1% → 100%", "12 ms → none", "10 min before", "16 s after"}},
		{"passed", "good", "Upload a release, Roll back, Commit, Dismiss", 32,
			[]string{"was judged by", "12 ms → 11 ms"}},
		{"idle", "good", "Upload a release, Roll back, Commit, Dismiss", 0, []string{"there was no traffic"}},
		{"alarm", "bad", "Roll back, Upload a release, End the alarm, Dismiss", 13,
			[]string{"Canary analysis raised an alarm", "rejects <b>most</b> requests", "rejected (4xx)"}},
		{"held", "bad", "Roll back now, Resume, Cancel", 36,
			[]string{"has paused the upgrade", "0.1% → 5.2%", "done, but degraded",
				"Next: cancel and roll back to 1.0.0"}},
	} {
		f.show(canaryStates()[c.state])
		b.AwaitText(c.wantText...)
		if got := strings.Join(b.Buttons(), ", "); got != c.buttons || b.Tone() != c.tone {
			t.Errorf("%s: the tone is %s with the buttons %s, want %s with %s", c.state, b.Tone(), got,
				c.tone, c.buttons)
		}
		if n := browsertest.Eval[int](b, "document.querySelectorAll('.plot > div > div').length"); n != 3*c.bars {
			t.Errorf("%s: the charts have %d bars, want 3 x %d", c.state, n, c.bars)
		}
		look(t, b, "canary-"+c.state, check)
	}
	b.Click("Resume")
	b.AwaitText("Overrule canary analysis?")
	if slices.Contains(f.seen(), "resume") {
		t.Error("the alarm was overruled without a confirmation")
	}
	b.Click("Back")
	f.show(canaryStates()["failed"])
	b.AwaitText("has failed on m3")
	b.Click("Overrule the analysis, if the release is not at fault")
	b.AwaitText("Skip the check canary-analysis")
	b.Click("Back")
	replaced := canaryStates()["alarm"]
	replaced.Analysis.Degraded, replaced.Actions = nil, append(replaced.Actions, "resume")
	f.show(replaced)
	b.AwaitText("recovery")
	b.Click("End the alarm")
	b.AwaitText("Overrule canary analysis?")
	quiet(t, b)
}

// The handler of these tests also checks each response against openapi.yaml.
func TestReadOnlyCallersGetTheEvidence(t *testing.T) {
	want := canaryStates()["held"]
	want.Analysis.Deferred, want.Feed = []string{"m3"}, &api.StatusFeed{Policy: api.FeedPolicy{RetryRolledBack: true}}
	want.Transcript.Lines[0].Type = "canary.alarm"
	f := newShown(want)
	f.past[0].Product, f.past[0].Analysis = "raftkvd", &want.Analysis.Evidence
	cfg := config(f.fake)
	cfg.Upgrader, cfg.Authorize = f, func(_ *http.Request, right httpapi.Right) error {
		return map[httpapi.Right]error{httpapi.RightRun: errors.New("read-only")}[right]
	}
	c := client(t, httpapi.ClientConfig{Servers: []string{serve(t, handler(t, cfg)).URL}, Retries: -1})
	got, err := c.Status(t.Context())
	if diff := cmp.Diff(want.Analysis, got.Analysis); err != nil || diff != "" {
		t.Fatalf("status: %v\n%s", err, diff)
	}
	if line := got.Transcript.Lines[0]; line.Text != want.Transcript.Lines[0].Text || !got.Feed.Policy.RetryRolledBack {
		t.Errorf("the alarm reads %q, and the policy is %+v", line.Text, got.Feed.Policy)
	}
	runs, err := c.History(t.Context())
	if err != nil || !cmp.Equal(runs[0].Analysis, &want.Analysis.Evidence) {
		t.Errorf("history: %+v, %v", runs, err)
	}
}

func TestWatchSeesNewEvidenceWithoutANewRevision(t *testing.T) {
	f := newShown(canaryStates()["held"])
	c := client(t, httpapi.ClientConfig{Servers: []string{serve(t, showing(t, f)).URL}, OnlyServers: true})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for e, err := range c.Watch(ctx, httpapi.WatchOptions{Wait: time.Second}) {
		if err != nil {
			t.Fatal(err)
		} else if e.Type != httpapi.EventStatus {
			continue
		} else if e.Status.Analysis.Evidence.At.After(at) {
			return
		}
		f.mu.Lock()
		f.status.Analysis = canaryStates()["held"].Analysis
		f.status.Analysis.Evidence.At = at.Add(5 * time.Second)
		f.mu.Unlock()
	}
}
