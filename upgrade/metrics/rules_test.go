package metrics

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

const rules = "../../docs/leaderlast.rules.yml"

var ruleTests = []string{"testdata/rules.test.yml", "testdata/rules-slow.test.yml", "testdata/rules-fleet.test.yml",
	"testdata/rules-canary.test.yml"}

func read(t *testing.T, files ...string) (all string) {
	t.Helper()
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all += string(data)
	}
	return all
}

func TestRules(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	promtool(t, "", "check", "rules", rules)
	promtool(t, "", append([]string{"test", "rules"}, ruleTests...)...)
}

func TestEachRuleFiresAndIsQuiet(t *testing.T) {
	text, tests := read(t, rules), read(t, ruleTests...)
	all := regexp.MustCompile(`(?s)- alert: (\w+).*?severity: (\w+)`).FindAllStringSubmatch(text, -1)
	if len(all) == 0 || len(all) != strings.Count(text, "alert:") {
		t.Fatalf("%d rules were understood", len(all))
	}
	for _, rule := range all {
		if !regexp.MustCompile(`alertname: ` + rule[1] + `\s+exp_alerts:\s+- exp_labels: .*severity: ` + rule[2]).MatchString(tests) {
			t.Errorf("%s never fires as %s", rule[1], rule[2])
		}
		if !strings.Contains(tests, "alertname: "+rule[1]+", exp_alerts: []") {
			t.Errorf("%s is never quiet", rule[1])
		}
	}
}

// shapes returns the metric and label names of each series in text, without the two labels that Prometheus adds.
func shapes(text string) (all []string) {
	label := regexp.MustCompile(`(\w+)="`)
	for _, series := range regexp.MustCompile(`(?m)(?:^|series: ')(leaderlast_\w+)(\{.*?"\})?`).FindAllStringSubmatch(text, -1) {
		var names []string
		for _, l := range label.FindAllStringSubmatch(series[2], -1) {
			if l[1] != "job" && l[1] != "instance" {
				names = append(names, l[1])
			}
		}
		slices.Sort(names)
		all = append(all, fmt.Sprint(series[1], names))
	}
	return all
}

// The alerts use only exported metrics, and their tests use series of the exported shape.
func TestRulesFitTheMetrics(t *testing.T) {
	exported := scrape(t, busy)
	names, tested := regexp.MustCompile(`leaderlast_\w+`).FindAllString(read(t, rules), -1), shapes(read(t, ruleTests...))
	if len(names) < 10 || len(tested) < 10 {
		t.Fatalf("the rules ask for %q, and are tested with %q", names, tested)
	}
	for _, name := range names {
		if !strings.Contains(exported, "# TYPE "+name+" gauge\n") {
			t.Errorf("there is no %s", name)
		}
	}
	for _, shape := range tested {
		if !slices.Contains(shapes(exported), shape) {
			t.Errorf("no member exports %s", shape)
		}
	}
}

// testRules has promtool run tests, a list in YAML, on the rules in text.
func testRules(t *testing.T, text, tests string) {
	t.Helper()
	dir := t.TempDir()
	for name, content := range map[string]string{"rules.yml": text, "test.yml": "rule_files: [rules.yml]\ntests:" + tests} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	promtool(t, "", "test", "rules", filepath.Join(dir, "test.yml"))
}

// The addition at the top of the rules mutes a standalone server in its turn, but neither a turn that hangs nor a
// paused run.
func TestAdviceOnInstancesThatAreDown(t *testing.T) {
	advice := regexp.MustCompile(`(?m)^#\s+(unless .*)`).FindStringSubmatch(read(t, rules))
	if advice == nil {
		t.Fatal("there is no advice")
	}
	testRules(t, "groups: [{name: own, rules: [{alert: Down, expr: 'up == 0 "+advice[1]+"'}]}]", `
- interval: 1m
  input_series:
  - {series: 'up{job="single"}', values: 1 1 0x9}
  - {series: 'leaderlast_turn_state_timestamp_seconds{job="single",member="m1",state="prepared"}', values: _ 60 stale}
  - {series: 'up{job="hangs"}', values: 1 1 0x9}
  - {series: 'leaderlast_turn_state_timestamp_seconds{job="hangs",member="m2",state="restarting"}', values: _ 60x9}
  - {series: 'up{job="paused"}', values: 0x9}
  - {series: 'leaderlast_run_status{job="paused",status="working"}', values: 1x9}
  alert_rule_test:
  - {eval_time: 2m, alertname: Down, exp_alerts: [{exp_labels: {job: paused}}]}
  - {eval_time: 5m, alertname: Down, exp_alerts: [{exp_labels: {job: paused}}, {exp_labels: {job: single}}, {exp_labels: {job: hangs}}]}
`)
}
