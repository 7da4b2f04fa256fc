package upgradecmd

import (
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade"
)

// reboot stops a member on request, and waits for its next process.
func (d *drill) reboot(id string) {
	process := d.process(id)
	process.Terminate()
	process.End()
	d.sleep(2 * time.Second)
}

const brokenPatch faultKind = "a broken patch"

// withPatchableClients sends each process four requests a second, which fail if it has started with a brokenPatch.
func withPatchableClients(d *drill, id string, c *upgrade.Config) {
	meter := traffic.New()
	c.Restart.Traffic = meter
	result := d.faultOf(brokenPatch, id, "")
	go func() {
		for wait.For(d.Context(), time.Second/4) == nil {
			meter.Request("get")(result)
		}
	}()
}

// rebootIntoBrokenPatch drains and reboots m2, which then fails all requests. The manual step undoes the patch.
func rebootIntoBrokenPatch(d *drill) {
	d.sleep(10 * time.Second)
	d.inject(brokenPatch, "m2", "")
	d.exits(CodeOK, "drain m2")
	d.reboot("m2")
}

// drainAndStop drains m2 and stops it. The manual step starts it again.
func drainAndStop(d *drill) {
	d.exits(CodeOK, "drain m2")
	if d.fleet != nil {
		d.fleet.Terminate("m2")
		d.onFix(func() { d.fleet.Start("m2") })
		return
	}
	d.inject(staysDown, "m2", "")
	d.reboot("m2")
}

// drainUntilReboot drains m2, and leaves its reboot to the manual step.
func drainUntilReboot(d *drill) {
	d.exits(CodeOK, "drain m2")
	d.onFix(func() { d.reboot("m2") })
}

// raiseAlarm installs a release that then crashes, though not often enough for a rollback.
func raiseAlarm(d *drill) {
	d.install("1.1.0")
	d.crash("m2", 2)
	d.crash("m3", 2)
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
				d.reboot("m2")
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
		{name: "alarm during a drain", on: clusterOfFive, code: CodeAlarm, advice: "rollback; manual; status --watch",
			enter: func(d *drill) {
				raiseAlarm(d)
				drainUntilReboot(d)
			}},
		{name: "alarm during a drain that the rollback must wait for", code: CodeAlarm, advice: "rollback; status --watch",
			enter: func(d *drill) {
				raiseAlarm(d)
				d.exits(CodeOK, "drain m2")
				d.cluster.SetDowntime(30 * time.Second)
				d.reboot("m2")
			}},
		{name: "alarm during a rolling restart", code: CodeAlarm, advice: "rollback; status --watch; cancel",
			enter: func(d *drill) {
				raiseAlarm(d)
				d.exits(CodeOK, "restart --stagger 1m --watch=false")
			}},
		{reason: reasons.RequestsFail, code: CodeWaiting, advice: "manual; restart m2; resume",
			config: withPatchableClients, enter: rebootIntoBrokenPatch,
			verify: func(d *drill) {
				d.fix()
				d.exits(CodeOK, "", d.release("1.1.0")) // a fix does not wait for the drain
				d.finishesOn("1.1.0")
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
