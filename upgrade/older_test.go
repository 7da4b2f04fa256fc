package upgrade_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/internal/reasons"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// An older release is refused unless the operator skips that check, even on a machine that was never upgraded.
func TestOlderRelease(t *testing.T) {
	for version, older := range map[string]bool{"1.1.0": true, "1.2.0": false, "1.3.0": false} {
		InBubble(t, version, func(t *testing.T) {
			m := NewMachine(t)
			if err := os.WriteFile(m.Path, []byte(Script("1.2.0")), 0o755); err != nil {
				t.Fatal(err)
			}
			p := m.Boot()
			defer p.End()
			Stage(t, p, version)
			report, err := p.Check(t.Context(), api.CheckOptions{})
			if err != nil || report.Ready == older {
				t.Fatalf("%+v, %v", report, err)
			}
			plan, err := p.Plan(t.Context(), api.CheckOptions{})
			if err != nil {
				t.Fatal(err)
			}
			for what, checks := range map[string][]api.Check{"check": report.Checks, "plan": plan.Problems} {
				i := slices.IndexFunc(checks, func(c api.Check) bool { return c.ID == "archive-older" })
				if i < 0 != !older || older && !strings.Contains(checks[i].Title, "1.1.0 is older than 1.2.0") {
					t.Errorf("%s: %+v", what, checks)
				}
			}
			opt := api.CheckOptions{Skip: []string{"archive-older"}}
			if report, err = p.Check(t.Context(), opt); err != nil || older &&
				CheckOf(report.Checks, "m1", "archive-older").Result != api.Skipped {
				t.Errorf("skipped: %+v, %v", report.Checks, err)
			}
			if older {
				_, err := p.Start(t.Context(), StartOptions{})
				if refusal := RefusedFor(t, err, reasons.PrerequisiteFailed); refusal.Checks[0].ID != "archive-older" {
					t.Errorf("start: %v", err)
				}
			}
			if _, err := p.Start(t.Context(), StartOptions{Skip: opt.Skip}); err != nil {
				t.Errorf("start with the check skipped: %v", err)
			}
			synctest.Wait()
		})
	}
}
