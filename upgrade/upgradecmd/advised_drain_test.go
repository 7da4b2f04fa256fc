package upgradecmd

import (
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
)

// drainAndStop drains m2 and stops it. The manual step starts it again.
func drainAndStop(d *drill) {
	d.exits(CodeOK, "drain m2")
	d.kill("m2")
}

// drainUntilReboot drains m2, and leaves its reboot to the manual step.
func drainUntilReboot(d *drill) {
	d.exits(CodeOK, "drain m2")
	d.onFix(func() { d.restart("m2") })
}

func drainScenes() []adviceScene {
	return []adviceScene{
		{reason: reasons.Staggering, code: CodeWaiting, advice: "status --watch; cancel",
			enter: func(d *drill) { d.exits(CodeOK, "restart --stagger 1m --watch=false") }},
		{reason: reasons.Drained, code: CodeWaiting, advice: "manual; status --watch",
			enter: drainUntilReboot, verify: (*drill).fix},
		{reason: reasons.Drained, name: "rebooting", code: CodeWaiting, advice: "status --watch",
			enter: func(d *drill) {
				d.exits(CodeOK, "drain m2")
				d.cluster.SetDowntime(time.Minute)
				d.restart("m2")
			}},
		{reason: reasons.Drained, name: "beside a member that is down", code: CodeStalled, advice: "manual; status --watch",
			enter: func(d *drill) {
				drainUntilReboot(d)
				d.kill("m3")
			},
			verify: func(d *drill) {
				if out := d.exits(CodeStalled, "status"); strings.Contains(out.text(), "reboot the machine") {
					d.Errorf("the status advises a reboot that would cost the quorum:\n%s", out.text())
				}
				d.fix()
			}},
		{reason: reasons.DrainOverdue, name: "not stopped", code: CodeWaiting, advice: "manual; status --watch",
			enter: drainUntilReboot},
		{reason: reasons.DrainOverdue, name: "down", code: CodeStalled, advice: "manual; status --watch",
			enter:  drainAndStop,
			verify: func(d *drill) { d.notified("drain.overdue", reasons.DrainOverdue) }},
		{reason: reasons.DrainLost, on: fleetOfThree, code: CodeNeedsHands, advice: "manual; status --watch",
			enter: drainAndStop,
			verify: func(d *drill) {
				d.notified("drain.overdue", reasons.DrainLost)
				d.exits(CodeNeedsHands, "drain m3")
			}},
	}
}
