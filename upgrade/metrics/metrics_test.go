package metrics

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

type source upgrade.Snapshot

func (s source) Snapshot() upgrade.Snapshot { return upgrade.Snapshot(s) }

// at returns the Unix time n.
func at(n int64) time.Time { return time.Unix(n, 0) }

// busy has a value for every metric.
var busy = Config{
	Source: source{
		Product: "kvd", Version: "1.1.0", Failing: at(7), PutBack: at(8), Previous: "1.0.0", Rejected: 2, Expected: "1.2.0",
		Bake: &api.StatusBake{Version: "1.1.0", Until: at(11), Alarm: "crashed"},
		Feed: &api.StatusFeed{Policy: api.FeedPolicy{Mode: "install"}, Latest: "1.3.0", Expires: at(12), Withdrawn: "1.1.0 was withdrawn",
			Waiting: &tracking.Waiting{Reason: "TooYoung"}, Problem: &tracking.Waiting{Reason: "FeedExpired", Since: at(13)}},
		Analysis: &tracking.Analysis{Version: "1.1.0", Verdict: tracking.VerdictDegraded,
			Before: tracking.Traffic{Seconds: 600, Requests: 1000, Failed: 1, Rejected: 20,
				Latency: 12 * time.Millisecond},
			After: tracking.Traffic{Seconds: 16, Requests: 40, Failed: 30, Rejected: 10}},
		Alarms:            []api.Alarm{{Source: "canary", Version: "1.1.0"}, {Source: "damage", Version: "1.1.0"}},
		CertificateExpiry: at(30), CertificateDue: at(6),
		MinAvailable: 2,
		RolledBack:   "1.0.5",
		Last:         &upgrade.SnapshotTurn{Took: 8200 * time.Millisecond, Away: 65 * time.Millisecond},
		Run: upgrade.SnapshotRun{
			ID: "A", Kind: tracking.KindUpgrade, Status: tracking.Working, From: "1.0.0", To: "1.1.0",
			Started: at(1), Ended: at(2), Waiting: &tracking.Waiting{Reason: "Soaking", Since: at(3)},
			MemberTimeout: time.Hour, Analyzed: true,
			Turns: []tracking.Turn{{Member: "m3", State: tracking.Rejoining, Since: at(5), Began: at(4), Confirm: time.Minute}},
		},
	},
	Certificates: func() []*x509.Certificate {
		return []*x509.Certificate{{NotBefore: at(0), NotAfter: at(20)}, nil, {NotBefore: at(0), NotAfter: at(10)}}
	},
}

// scrape returns what Prometheus would read.
func scrape(t *testing.T, c Config) string {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(New(c))
	w := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	if w.Code != 200 {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	return w.Body.String()
}

// samples strips the comments and the inactive statuses from a scrape.
func samples(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "#") && !strings.HasSuffix(line, "\"} 0\n") {
			b.WriteString(strings.TrimPrefix(line, "leaderlast_"))
		}
	}
	return b.String()
}

func TestMetrics(t *testing.T) {
	const all = `alarm_info{source="canary",version="1.1.0"} 1
alarm_info{source="damage",version="1.1.0"} 1
bake_alarm{version="1.1.0"} 1
bake_end_timestamp_seconds{version="1.1.0"} 11
canary_alarm{version="1.1.0"} 1
canary_error_ratio{period="after"} 0.75
canary_error_ratio{period="before"} 0.001
canary_latency_seconds{period="before"} 0.012
canary_period_seconds{period="after"} 16
canary_period_seconds{period="before"} 600
canary_rejected_ratio{period="after"} 0.25
canary_rejected_ratio{period="before"} 0.02
canary_requests{period="after"} 40
canary_requests{period="before"} 1000
canary_verdict_info{verdict="degraded",version="1.1.0"} 1
certificate_expiry_timestamp_seconds 10
certificate_renewal_due_timestamp_seconds 6
feed_available_info{version="1.3.0"} 1
feed_expiry_timestamp_seconds 12
feed_info{mode="install",reason="TooYoung"} 1
feed_problem_timestamp_seconds{reason="FeedExpired"} 13
feed_withdrawn 1
last_outage_duration_seconds 0.065
last_turn_duration_seconds 8.2
min_available_members 2
previous_program_info{version="1.0.0"} 1
program_info{product="kvd",version="1.1.0"} 1
record_unreachable_timestamp_seconds 7
rejected_programs 2
rolled_back_info{version="1.0.5"} 1
run_end_timestamp_seconds 2
run_info{from="1.0.0",kind="upgrade",reason="",to="1.1.0"} 1
run_start_timestamp_seconds 1
run_status{status="working"} 1
run_waiting_timestamp_seconds{reason="Soaking"} 3
serving{reason=""} 1
trial_deadline_timestamp_seconds 8
turn_deadline_timestamp_seconds{member="m3"} 3604
turn_put_back_timestamp_seconds{member="m3"} 65
turn_state_timestamp_seconds{member="m3",state="rejoining"} 5
version_drift_info{expected="1.2.0",version="1.1.0"} 1
`
	text := scrape(t, busy)
	if got := samples(text); got != all {
		t.Errorf("have\n%swant\n%s", got, all)
	}
	if n := strings.Count(text, "leaderlast_run_status{"); n != 6 {
		t.Errorf("%d statuses", n)
	}

	const quiet = `program_info{product="kvd",version="1.0.0"} 1
rejected_programs 0
run_status{status="none"} 1
`
	if got := samples(scrape(t, Config{Source: source{Product: "kvd", Version: "1.0.0"}})); got != quiet {
		t.Errorf("nothing is staged: have\n%swant\n%s", got, quiet)
	}

	s := busy.Source.(source)
	s.Run.PausedAt = at(6)
	if got := samples(scrape(t, Config{Source: s})); !strings.Contains(got, `run_waiting_timestamp_seconds{reason="Paused"} 6`) || strings.Contains(got, "Soaking") {
		t.Errorf("paused:\n%s", got)
	}
}

func TestCanaryWithoutTraffic(t *testing.T) {
	got := scrape(t, Config{Source: source{Analysis: &tracking.Analysis{Verdict: tracking.VerdictNotJudged},
		Run: upgrade.SnapshotRun{ID: "B"}}})
	if !strings.Contains(got, `verdict="not-judged"`) || strings.Contains(got, "_ratio") ||
		strings.Contains(got, "alarm") {
		t.Errorf("want a verdict, but no ratio and no alarm:\n%s", got)
	}
}

func TestMemberThatDoesNotServe(t *testing.T) {
	got := scrape(t, Config{Source: source{MinAvailable: 1, NotServing: "Outdated"}})
	const want = `leaderlast_serving{reason="Outdated"} 0`
	if !strings.Contains(got, want+"\n") || strings.Count(got, "leaderlast_serving{") != 1 {
		t.Errorf("have\n%swant only %s", got, want)
	}
}

// Names and reasons are text, whatever is in them: a scrape never fails over one.
func TestLabelsAreText(t *testing.T) {
	got := samples(scrape(t, Config{Source: source{Product: "k\"v\\d", Version: "1.0\xff\n\x00\x1b\u009b\u202e=é"}}))
	if want := `program_info{product="k\"v\\d",version="1.0` + strings.Repeat("\uFFFD", 6) + `=é"} 1`; !strings.Contains(got, want) {
		t.Errorf("have\n%swant %s", got, want)
	}
}

// promtool runs Prometheus's linter for names, units and rules.
func promtool(t *testing.T, stdin string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), hosttest.Tool(t, "promtool"), args...)
	cmd.Stdin = strings.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil || bytes.Contains(out, []byte("FAILED")) {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func TestNamesAreConventional(t *testing.T) {
	promtool(t, scrape(t, busy), "check", "metrics")
}

// A wave exports series for each turn, and one for the most significant wait.
func TestMetricsOfAWave(t *testing.T) {
	s := source{Run: upgrade.SnapshotRun{Status: tracking.Working, Wave: &upgrade.SnapshotWave{Number: 3, Failed: 50}}}
	for i := range 50 {
		turn := tracking.Turn{Member: fmt.Sprint("m", i), State: tracking.Rejoining, Since: at(5), Began: at(4), Confirm: time.Minute,
			Waiting: &tracking.Waiting{Reason: "Soaking", Since: at(6)}}
		s.Run.Turns = append(s.Run.Turns, turn)
	}
	s.Run.Turns[7].Waiting.Reason = "NotBackYet"
	s.Run.Waiting = s.Run.Turns[7].Waiting
	got := samples(scrape(t, Config{Source: s}))
	for text, n := range map[string]int{"member=": 101, `put_back_timestamp_seconds{member="m7"}`: 1,
		"run_waiting": 1, `{reason="NotBackYet"} 6`: 1, "run_wave 3": 1,
		"run_failed_members 50": 1} {
		if strings.Count(got, text) != n {
			t.Errorf("want %s %d times in\n%s", text, n, got)
		}
	}
	promtool(t, scrape(t, Config{Source: s}), "check", "metrics")
}
