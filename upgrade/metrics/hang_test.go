package metrics

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A follower's real metrics fire the alert while another member hangs, but not while a healthy member is on trial.
func TestHangAlertsThroughAnotherMember(t *testing.T) {
	const alert = `[{exp_labels: {job: kvd, member: m2, severity: warning}, exp_annotations: {summary: ` +
		`"m2 is not healthy after its restart, and rolls back in 9m 0s. Next: upgrade status"}}]`
	tests := ""
	for away, want := range map[time.Duration]string{time.Hour: alert, time.Second: "[]"} {
		synctest.Test(t, func(t *testing.T) {
			f := enginetest.NewClusterWith(t, func(c *upgrade.Config) {
				c.MinHealthy, c.ConfirmTimeout, c.MemberTimeout = 5*time.Minute, 10*time.Minute, time.Hour
			}, "m1", "m2", "m3")
			f.SetDowntime(away)
			f.Start("m1", upgrade.StartOptions{})
			time.Sleep(time.Minute)
			synctest.Wait()
			s := f.At("m3").Snapshot()
			if len(s.Run.Turns) != 1 || s.Run.Turns[0].Member != "m2" {
				t.Fatalf("m2 has no turn: %+v", s.Run)
			}
			tests += "\n- interval: 1m\n  input_series:" + asInput(t, scrape(t, Config{Source: source(s)}), s.Run.Turns[0].Since) +
				"\n  alert_rule_test: [{eval_time: 1m, alertname: UpgradeHangs, exp_alerts: " + want + "}]"
		})
	}
	testRules(t, read(t, rules), tests)
}

// asInput returns a scrape as series for promtool, whose clock starts at zero.
func asInput(t *testing.T, scraped string, zero time.Time) (input string) {
	for line := range strings.Lines(scraped) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		series, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		value, err := strconv.ParseFloat(text, 64)
		if err != nil {
			t.Fatal(err)
		}
		name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
		if strings.HasSuffix(name, "_timestamp_seconds") {
			value -= float64(zero.UnixMilli()) / 1000
		}
		input += fmt.Sprintf("\n  - {series: '%s{job=\"kvd\",instance=\"m3\",%s}', values: '%.0f+0x2'}", name, labels, value)
	}
	return input
}
