package upgradecmd

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func TestFailureSaysHowLongClientsWereAffected(t *testing.T) {
	tiertest.Slow(t)
	cases := []struct {
		name   string
		on     topology
		config func(*drill, string, *upgrade.Config)
		enter  func(*drill)
		want   string // empty if the finding must not mention clients
	}{
		{name: "standalone", on: standalone, enter: failTrial("m1"),
			want: "Clients were affected for up to 1m2s, from the restart until 1.0.0 was back"},
		{name: "cluster", enter: failTrial("m3"), want: "Clients of m3 were affected for up to 1m2s"},
		{name: "hand-over", on: standalone, enter: failTrial("m1"),
			config: func(_ *drill, _ string, c *upgrade.Config) { c.Restart.ConfirmTimeout = drillTrial },
			want:   "Clients may not have noticed, since the old process stood by"},
		{name: "still down", want: "Clients of m2 have been affected since the restart at ",
			enter: func(d *drill) {
				d.inject(staysDown, "m2", "")
				d.install("1.1.0")
			}},
		{name: "before any restart", enter: func(d *drill) {
			d.inject(failsCheck, "m3", "")
			d.install("1.1.0")
		}},
	}

	for _, c := range cases {
		enginetest.InBubble(t, c.name, func(t *testing.T) {
			d := newDrill(t, adviceScene{on: c.on, config: c.config})
			c.enter(d)

			var details string
			for _, finding := range d.document().Situation.Findings {
				details += finding.Detail + "\n"
			}
			if !strings.Contains(details, c.want) || c.want == "" && strings.Contains(details, "Clients") {
				t.Errorf("want %q in:\n%s", c.want, details)
			}
		})
	}
}
