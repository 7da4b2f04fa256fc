package downtime

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func TestCheckStatesTheCostOfAFailedStart(t *testing.T) {
	t.Parallel()
	const setHandOver = "Or set HandOver"
	matrix := tiertest.NewMatrix(t, "defaults", "a lock")
	for name, c := range map[string]struct {
		env           string
		cost          string
		suggestsOther bool
	}{
		"defaults":       {env: "MIN_HEALTHY=", cost: "out of service for up to 2m10s", suggestsOther: true},
		"ConfirmTimeout": {env: "CONFIRM=20s", cost: "out of service for up to 20s", suggestsOther: true},
		"a lock":         {env: "LOCKS=1", cost: "set ConfirmTimeout"},
		"no Startable":   {cost: "a broken configuration keeps it down", suggestsOther: true},
		"hand-over":      {env: handOver, cost: "costs no outage"},
		"with Release":   {env: "HAND_OVER=release", cost: "out of service for up to 2m0s"},
	} {
		matrix.Run(name, func(t *testing.T) {
			s := start(t, c.env)
			s.awaitWarning(c.cost) // the limit is higher until the start has been measured
			out := s.run("check", "0 fail, 0 warn")
			if strings.Contains(out, setHandOver) != c.suggestsOther {
				t.Errorf("want %q only if %v: %s", setHandOver, c.suggestsOther, out)
			}
			if c.suggestsOther && !strings.Contains(out, "fails its requests about 2s instead of 15s") {
				t.Errorf("the suggestion lacks the cost of failing requests: %s", out)
			}
		})
	}
}
