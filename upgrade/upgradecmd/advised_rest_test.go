package upgradecmd

import (
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

func stageRelease(d *drill) { d.exits(CodeOK, "stage", d.release("1.1.0")) }

// unreadyAtRest returns the entry to a scene in which 1.1.0 stops being ready after its upgrade has finished.
func unreadyAtRest(id string) func(*drill) {
	return func(d *drill) {
		d.install("1.1.0")
		d.inject(failsReady, id, "1.1.0")
		d.sleep(30 * time.Second)
	}
}

// cancelOutOfSync cancels an upgrade while the new binary of m2 cannot catch up with the cluster.
func cancelOutOfSync(d *drill) {
	d.begin("1.1.0")
	d.desync("m2")
	d.sleep(10 * time.Second)
	d.exits(CodeOK, "cancel")
}

// restScenes are those without a run in progress or a failure.
func restScenes() []adviceScene {
	return []adviceScene{
		{name: "staged", code: CodeStaged, advice: "check; start; unstage",
			enter: stageRelease},
		{name: "staged, two voters", on: clusterOfTwo, code: CodeStaged,
			advice: "check --allow-outage; start --allow-outage; unstage",
			enter:  stageRelease},
		{name: "staged with a member down", code: CodeStaged, advice: "manual; check; start; unstage",
			enter: func(d *drill) { stageRelease(d); d.kill("m3") }},
		{name: "staged fix for an unready server", on: standalone, code: CodeUnavailable,
			advice: "check --skip-check server-ready; start --skip-check server-ready; unstage",
			enter: func(d *drill) {
				d.inject(failsReady, "", "1.0.0")
				stageRelease(d)
				d.sleep(10 * time.Second)
			}},
		{name: "staged and expired", on: standalone, code: CodeStaged, advice: "FILE; unstage",
			enter: func(d *drill) {
				d.stageExpiring(time.Minute)
				d.sleep(time.Minute)
			}},
		{name: "finished", advice: "commit; rollback",
			enter: installRelease},
		{name: "finished, two voters", on: clusterOfTwo, advice: "commit; rollback --allow-outage",
			enter: func(d *drill) { d.install("1.1.0", "--allow-outage") }},
		{name: "finished with a member down", code: CodeNeedsHands, advice: "manual; rollback",
			enter: func(d *drill) { d.install("1.1.0"); d.kill("m3") }},
		{name: "finished with a member forgotten", advice: "rollback --forget m3 --allow-outage",
			enter: func(d *drill) {
				d.kill("m3")
				d.exits(CodeOK, "", d.release("1.1.0"), "--forget", "m3", "--allow-outage")
			}},
		{name: "forgotten member is back", code: CodeDrift, advice: "FILE; rollback",
			enter: func(d *drill) {
				d.kill("m3")
				d.exits(CodeOK, "", d.release("1.1.0"), "--forget", "m3", "--allow-outage")
				d.fix()
				d.next = "1.1.0"
			}},
		{name: "tolerated failure", code: CodeDrift,
			advice: "FILE --max-failures 1 --skip-check failed-before; rollback --max-failures 1",
			enter: func(d *drill) {
				failTrial("m3", "--max-failures", "1")(d)
				d.next = "1.1.0"
			}},
		{name: "drift", code: CodeDrift, advice: "FILE; rollback",
			enter: func(d *drill) {
				d.install("1.1.0")
				d.machine("m3").Put("1.0.1")
				d.restart("m3")
				d.next = "1.1.0"
			}},
		{name: "put back in a cluster", code: CodeDrift, advice: "rollback; FILE", enter: putBackAccepted("m3")},
		{name: "put back alone", on: standalone, code: CodeDrift, advice: "FILE; unstage", enter: putBackAccepted("m1")},
		{name: "cancelled", advice: "FILE; rollback",
			enter: func(d *drill) {
				d.begin("1.1.0")
				d.exits(CodeOK, "cancel")
				d.next = "1.1.0"
			}},
		{reason: reasons.CatchingUp, name: "after a cancellation", code: CodeNeedsHands, advice: "manual",
			enter: cancelOutOfSync, verify: func(d *drill) {
				k := d.check(api.CheckMembers)
				if !d.document().Members[1].OnTrial || k.Result != api.Fail || !strings.Contains(k.Fix.Text, "trial") {
					d.Errorf("status and check do not both point to the trial: %+v", k)
				}
				<-d.process("m2").Ended
				d.sleep(time.Second)
				d.cluster.Sim.SetHealthy("m2", false) // the membership notices the return of m2 late
				time.AfterFunc(2*time.Second, func() { d.cluster.Sim.SetHealthy("m2", true) })
				doc, k := d.document(), d.check(api.CheckMembers)
				if len(situation.Down(&doc)) > 0 || k.Result != api.Pass {
					d.Errorf("m2 is back; the status has %+v, and the check %+v", doc.Situation.Serving, k)
				}
				d.exits(CodeOK, "", d.release(d.next))
				d.finishesOn(d.next)
			}},
		{reason: reasons.ServerNotReady, name: "at rest", code: CodeNeedsHands, advice: "manual; rollback",
			enter: unreadyAtRest("m3")},
		{reason: reasons.ServerNotReady, name: "at rest, standalone", on: standalone, code: CodeUnavailable,
			advice: "manual; rollback",
			enter:  unreadyAtRest("m1")},
	}
}

// putBackAccepted installs a release, and has an operator put the previous one back on the member id.
func putBackAccepted(id string) func(*drill) {
	return func(d *drill) {
		d.install("1.1.0")
		d.cluster.SetDowntime(10 * time.Second)
		d.process(id).Dies()
		d.exits(CodeNeedsHands, "put-back", "--program", d.machine(id).Path)
		d.until(id+" serves again", func(s api.Status) bool {
			return s.Versions["1.0.0"] == 1 && situation.CountServing(&s).Why == ""
		})
	}
}
