package metrics

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// The alert rules classify reasons as situation.Table does.
func TestRulesFollowTheTable(t *testing.T) {
	var contained, routine []string
	for name, r := range situation.Table() {
		if r.Contained {
			contained = append(contained, name)
		}
		if r.Wait == situation.Routine {
			routine = append(routine, name)
		}
	}
	// A cancelled run raises no alert, and a member that lags behind reports an empty reason.
	notCritical := append([]string{"", reasons.Cancelled}, contained...)
	missing := map[string][]string{
		"UpgradeFailed warning =~":  contained,
		"UpgradeFailed critical !~": notCritical,
		"UpgradeWaits warning !~":   append(routine, reasons.Paused),
	}
	selector := regexp.MustCompile(`(?s)^(\w+).*\breason([=!]~)"([^"]*)".*severity: (\w+)`)
	for rule := range strings.SplitSeq(read(t, rules), "- alert: ") {
		parts := selector.FindStringSubmatch(rule)
		if parts == nil {
			continue
		}
		key := parts[1] + " " + parts[4] + " " + parts[2]
		have, want := slices.Sorted(strings.SplitSeq(parts[3], "|")), slices.Sorted(slices.Values(missing[key]))
		if !slices.Equal(have, want) {
			t.Errorf("%s: the rule lists %q, and the table requires %q", key, have, want)
		}
		delete(missing, key)
	}
	for key := range missing {
		t.Errorf("there is no rule %q", key)
	}
}
