package metrics

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/leaderlast/leaderlast/internal/hosttest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

type source upgrade.Snapshot

func (s source) Snapshot() upgrade.Snapshot { return upgrade.Snapshot(s) }

// at is the second n.
func at(n int64) time.Time { return time.Unix(n, 0) }

// busy knows of everything that there is a metric for.
var busy = Config{
	Source: source{
		Product: "kvd", Version: "1.1.0", Failing: at(7), PutBack: at(8), Previous: "1.0.0", Rejected: 2, Expected: "1.2.0",
		Bake: &api.StatusBake{Version: "1.1.0", Until: at(11), Alarm: "crashed"},
		Feed: &api.StatusFeed{Policy: api.FeedPolicy{Mode: "install"}, Latest: "1.3.0", Expires: at(12), Withdrawn: "1.1.0 was withdrawn",
			Waiting: &tracking.Waiting{Reason: "TooYoung"}, Problem: &tracking.Waiting{Reason: "FeedExpired", Since: at(13)}},
		Last: &tracking.LastWord{Took: 8200 * time.Millisecond, Away: 65 * time.Millisecond},
		Run: tracking.Run{
			ID: "A", Kind: tracking.KindUpgrade, Status: tracking.Working, From: "1.0.0", Archive: tracking.Archive{Version: "1.1.0"},
			Started: at(1), Ended: at(2), Waiting: &tracking.Waiting{Reason: "Soaking", Since: at(3)},
			Rules: tracking.Rules{MemberTimeout: time.Hour},
			Turns: []tracking.Turn{{Member: "m3", State: tracking.Rejoining, Since: at(5), Began: at(4)}},
		},
	},
	Certificates: func() []*x509.Certificate { return []*x509.Certificate{{NotAfter: at(20)}, nil, {NotAfter: at(10)}} },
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

// samples is a scrape without its comments and the statuses that are not.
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
	const all = `bake_alarm{version="1.1.0"} 1
bake_end_timestamp_seconds{version="1.1.0"} 11
certificate_expiry_timestamp_seconds 10
feed_available_info{version="1.3.0"} 1
feed_expiry_timestamp_seconds 12
feed_info{mode="install",reason="TooYoung"} 1
feed_problem_timestamp_seconds{reason="FeedExpired"} 13
feed_withdrawn 1
last_outage_duration_seconds 0.065
last_turn_duration_seconds 8.2
previous_program_info{version="1.0.0"} 1
program_info{product="kvd",version="1.1.0"} 1
record_unreachable_timestamp_seconds 7
rejected_programs 2
run_end_timestamp_seconds 2
run_info{from="1.0.0",kind="upgrade",reason="",to="1.1.0"} 1
run_start_timestamp_seconds 1
run_status{status="working"} 1
run_waiting_timestamp_seconds{reason="Soaking"} 3
trial_deadline_timestamp_seconds 8
turn_deadline_timestamp_seconds{member="m3"} 3604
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
	s.Run.Wish, s.Run.PausedAt = tracking.Pause, at(6)
	if got := samples(scrape(t, Config{Source: s})); !strings.Contains(got, `run_waiting_timestamp_seconds{reason="Paused"} 6`) || strings.Contains(got, "Soaking") {
		t.Errorf("paused:\n%s", got)
	}
}

// Names and reasons are text, whatever is in them: a scrape never fails over one.
func TestLabelsAreText(t *testing.T) {
	got := samples(scrape(t, Config{Source: source{Product: "k\"v\\d\n", Version: "1.0\xff=é"}}))
	if want := `program_info{product="k\"v\\d\n",version="1.0` + "\uFFFD" + `=é"} 1`; !strings.Contains(got, want) {
		t.Errorf("have\n%swant %s", got, want)
	}
}

// promtool runs the tool of Prometheus, which finds fault with names, units and rules.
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

const rules = "../../docs/leaderlast.rules.yml"

func TestRules(t *testing.T) {
	promtool(t, "", "check", "rules", rules)
	promtool(t, "", "test", "rules", "testdata/rules.test.yml", "testdata/rules-slow.test.yml")
}

// The alerts ask for nothing that no member tells, and each has its tests.
func TestRulesFitTheMetrics(t *testing.T) {
	text, err := os.ReadFile(rules)
	if err != nil {
		t.Fatal(err)
	}
	told := scrape(t, busy)
	names := regexp.MustCompile(`leaderlast_\w+`).FindAllString(string(text), -1)
	if len(names) < 10 {
		t.Fatalf("the rules ask for %q", names)
	}
	for _, name := range names {
		if !strings.Contains(told, "# TYPE "+name+" gauge\n") {
			t.Errorf("there is no %s", name)
		}
	}
	var tests []byte
	for _, file := range []string{"testdata/rules.test.yml", "testdata/rules-slow.test.yml"} {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		tests = append(tests, data...)
	}
	for _, alert := range regexp.MustCompile(`- alert: (\w+)`).FindAllSubmatch(text, -1) {
		if n := bytes.Count(tests, append([]byte("alertname: "), alert[1]...)); n < 2 {
			t.Errorf("%s has %d tests, and needs one in which it is there and one in which it is not", alert[1], n)
		}
	}
}

// The series of a wave are those of its turns, and one for the wait that tells most.
func TestMetricsOfAWave(t *testing.T) {
	s := source{Run: tracking.Run{ID: "A", Status: tracking.Working, Wave: tracking.Wave{Of: "A", Number: 3}}}
	for i := range 50 {
		turn := tracking.Turn{Member: fmt.Sprint("m", i), State: tracking.Rejoining, Since: at(5), Began: at(4),
			Waiting: &tracking.Waiting{Reason: "Soaking", Since: at(6)}}
		s.Run.Turns = append(s.Run.Turns, turn)
		s.Run.Wave.Failed = append(s.Run.Wave.Failed, tracking.Failure{Member: fmt.Sprint("f", i)})
	}
	s.Run.Turns[7].Waiting.Reason = "NotBackYet"
	got := samples(scrape(t, Config{Source: s}))
	for text, n := range map[string]int{"member=": 100, "run_waiting": 1, `{reason="NotBackYet"} 6`: 1, "run_wave 3": 1,
		"run_failed_members 50": 1} {
		if strings.Count(got, text) != n {
			t.Errorf("want %s %d times in\n%s", text, n, got)
		}
	}
	promtool(t, scrape(t, Config{Source: s}), "check", "metrics")
}
