package upgradecmd

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// servingInFleet verifies that status, check and snapshot agree on who serves. m3 does not, for that reason.
func servingInFleet(count int, reason string) func(*drill) {
	return func(d *drill) {
		serving, k, own := d.document().Situation.Serving, d.check(api.CheckServing), d.process("m3").Snapshot()
		if serving.Count != count || k.Result != api.Fail || own.NotServing != reason {
			d.Errorf("want %d serving: the status has %+v, the check %+v, and m3 %q", count, serving, k, own.NotServing)
		}
	}
}

func fleetScenes() []adviceScene {
	needTwo := func(_ *drill, _ string, c *upgrade.Config) { c.MinAvailable = "2" }
	loseOne := func(flags ...string) func(*drill) {
		return func(d *drill) {
			d.begin("1.1.0", flags...)
			d.exits(CodeOK, "pause")
			d.kill("m3")
			d.sleep(20 * time.Second)
			d.exits(CodeOK, "resume")
		}
	}
	// The members come back from an image of 1.0.0 after a migration, and cannot restart to catch up.
	outdated := func(ids ...string) func(*drill) {
		return func(d *drill) {
			d.inject(migrates, "", "1.1.0")
			d.install("1.1.0")
			d.inject(failsRestart, "", "")
			d.fleet.Replace("1.0.0", ids...)
		}
	}
	migration := func(d *drill) {
		d.inject(migrates, "", "1.1.0")
		beginUnready(d)
	}
	scenes := []adviceScene{
		{name: "fleet finished", advice: "commit; rollback",
			enter: installRelease},
		{name: "fleet without a spare member", code: CodeStaged,
			advice: "check --allow-outage; start --allow-outage; unstage",
			enter:  stageRelease, config: func(_ *drill, _ string, c *upgrade.Config) { c.MinAvailable = "3" }},
		{reason: reasons.OtherZone, code: CodeWaiting, advice: "status --watch; rollback --now",
			config: func(_ *drill, id string, c *upgrade.Config) { c.Zone = "zone-" + id }, enter: func(d *drill) {
				beginUnready(d)
				d.exits(CodeOK, "cancel")
				d.begin("1.2.0", "--by-zone", "--skip-check", "server-ready")
			}},
		{reason: reasons.TooManyDown, code: CodeStalled, advice: "manual; status --watch; rollback --now; cancel",
			enter: loseOne("--max-down", "1")},
		{reason: reasons.QuorumAtRisk, name: "fleet", code: CodeStalled,
			advice: "manual; status --watch; rollback --now; cancel",
			config: needTwo, enter: loseOne()},
		{reason: reasons.CommitsLost, code: CodePaused, advice: "manual; resume",
			enter: func(d *drill) {
				d.install("1.1.0")
				restore := d.fleet.Backend.Backup()
				d.exits(CodeOK, "unstage")
				restore()
			}},
		{reason: reasons.Vanished, code: CodeFailed, advice: "manual; retry; unstage",
			config: withLongTimeout, enter: func(d *drill) {
				d.begin("1.1.0")
				d.reach(reasons.Soaking)
				d.fleet.Kill("m2")
				d.settle()
			}},
		{reason: reasons.PutBack, name: "fleet", code: CodeFailed,
			advice: "rollback; FILE; retry --skip-check failed-before; unstage",
			enter:  failTrial("m3")},
		{name: "fleet with a tolerated failure", code: CodeDrift,
			advice: "manual; FILE --max-failures 1 --skip-check failed-before; rollback --max-failures 1",
			enter: func(d *drill) {
				failTrial("m3", "--max-failures", "1")(d)
				d.next = "1.1.0"
			}},
		{reason: reasons.Outdated, name: "one", code: CodeDrift, advice: "manual; FILE",
			enter: outdated("m3"), verify: servingInFleet(2, reasons.Outdated)},
		{reason: reasons.Outdated, name: "all", code: CodeUnavailable, advice: "manual; FILE",
			enter: outdated("m1", "m2", "m3"), verify: servingInFleet(0, reasons.Outdated)},
		{reason: reasons.ServerNotReady, name: "one of a fleet", advice: "manual; rollback",
			enter: unreadyAtRest("m3"), verify: servingInFleet(2, reasons.ServerNotReady)},
		{reason: reasons.ServerNotReady, name: "all of a fleet", code: CodeUnavailable, advice: "manual; rollback",
			enter: unreadyAtRest(""), verify: servingInFleet(0, reasons.ServerNotReady)},
		{name: "fleet below MinAvailable", code: CodeUnavailable, advice: "manual; rollback",
			config: needTwo, enter: func(d *drill) {
				d.install("1.1.0")
				d.kill("m2")
				d.kill("m3")
				d.sleep(20 * time.Second)
			}},
		{name: "migration is not ready", code: CodeUnavailable,
			advice: "FILE --skip-check server-ready; cancel --schema-unchanged 1.1.0",
			enter:  migration, verify: servingInFleet(0, reasons.Outdated)},
		{name: "migration has crashed", code: CodeUnavailable, advice: "FILE; cancel --schema-unchanged 1.1.0",
			enter: func(d *drill) {
				migration(d)
				d.kill("m2")
				d.sleep(20 * time.Second)
			}},
		{name: "migration is retracted", code: CodeFailed,
			advice: "manual; rollback; FILE --skip-check server-ready; unstage",
			enter: func(d *drill) {
				migration(d)
				d.settle()
				d.exits(CodeOK, "cancel --schema-unchanged 1.1.0")
				d.sleep(5 * time.Second)
			}},
		{name: "migration has timed out", code: CodeUnavailable,
			advice: "FILE --skip-check server-ready; cancel --schema-unchanged 1.1.0",
			enter:  func(d *drill) { migration(d); d.settle() }},
	}
	for i := range scenes {
		scenes[i].on = fleetOfThree
	}
	return scenes
}
