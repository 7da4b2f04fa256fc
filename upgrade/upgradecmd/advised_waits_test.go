package upgradecmd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

func beginUpgrade(d *drill) { d.begin("1.1.0") }

// loseMember takes m3 down during the turn of m2.
func loseMember(d *drill) {
	d.begin("1.1.0")
	d.reach(reasons.Soaking)
	d.kill("m3")
}

func loseVoter(d *drill) { d.begin("1.1.0"); removeVoter(d) }

// removeVoter removes m3 from the cluster during the turn of m2.
func removeVoter(d *drill) {
	d.reach(reasons.Soaking)
	d.cluster.Sim.Remove("m3")
	d.onFix(func() { d.cluster.Sim.Add(cluster.Member{ID: "m3", Addr: "http://m3", Voter: true, Healthy: true}) })
}

func beginUnready(d *drill) {
	d.inject(failsReady, "", "1.1.0")
	d.begin("1.1.0")
	d.sleep(drillTrial / 2)
}

func waitScenes() []adviceScene {
	return []adviceScene{
		{reason: reasons.Soaking, code: CodeWaiting, advice: "status --watch; rollback --now",
			enter: beginUpgrade},
		{reason: reasons.Soaking, name: "standalone", on: standalone, code: CodeWaiting,
			advice: "status --watch; rollback --now",
			enter:  beginUpgrade},
		{reason: reasons.Soaking, name: "two voters", on: clusterOfTwo, code: CodeWaiting,
			advice: "status --watch; rollback --now",
			enter:  func(d *drill) { d.begin("1.1.0", "--allow-outage") }},
		{reason: reasons.LeaderGoesLast, code: CodeWorking, advice: "status --watch; rollback --now",
			enter: beginUpgrade},
		{reason: reasons.OtherInFlight, code: CodeWorking, advice: "status --watch; rollback --now",
			enter: beginUpgrade},
		{reason: reasons.Stopping, code: CodeWaiting, advice: "status --watch; rollback --now", enter: beginUpgrade,
			config: func(_ *drill, _ string, c *upgrade.Config) {
				c.Stop = func(context.Context) error { time.Sleep(20 * time.Second); return nil }
			}},
		{reason: reasons.MemberBusy, on: standalone, code: CodeWaiting, watched: CodeAlarm,
			advice: "status --watch; resume; rollback --now; cancel",
			config: func(_ *drill, _ string, c *upgrade.Config) {
				c.Busy, c.BusyTimeout = func(context.Context) string { return "a backup" }, time.Minute
			},
			enter: func(d *drill) {
				d.begin("1.1.0")
				d.until("the wait", func(s api.Status) bool { return s.Waiting != nil })
			}},
		{reason: reasons.Committing, on: standalone, code: CodeWaiting,
			advice: "status --watch; rollback --now",
			config: func(d *drill, _ string, c *upgrade.Config) {
				c.Committed = func(context.Context) error {
					_ = wait.For(d.T.Context(), time.Minute)
					return nil
				}
			},
			enter: func(d *drill) {
				d.install("1.1.0")
				d.exits(CodeOK, "commit")
				d.begin("1.2.0")
				d.until("the wait", func(s api.Status) bool { return s.Waiting != nil })
			}},
		{reason: reasons.NotBackYet, code: CodeStalled, advice: "put-back; status --watch",
			enter: func(d *drill) {
				d.cluster.SetDowntime(30 * time.Second)
				d.begin("1.1.0")
				d.sleep(20 * time.Second)
				d.cluster.SetDowntime(time.Second)
			}},
		{reason: reasons.CatchingUp, code: CodeWaiting, advice: "status --watch; rollback --now",
			config: withFaultySync, watched: CodeFailed, enter: func(d *drill) {
				d.inject(failsSync, "", "1.1.0")
				d.begin("1.1.0")
			}},
		{reason: reasons.ReadyHookNotReady, code: CodeWaiting, advice: "put-back; status --watch",
			watched: CodeFailed, enter: beginUnready},
		{reason: reasons.ReadyHookNotReady, name: "standalone", on: standalone, code: CodeWaiting,
			advice:  "put-back; status --watch",
			watched: CodeFailed, enter: beginUnready},
		{reason: reasons.PuttingBack, code: CodeWaiting, advice: "put-back; status --watch",
			watched: CodeFailed, enter: func(d *drill) {
				beginUnready(d)
				d.must(d.process("m2").Guard.Journal.Seal(func(j *journal.Journal) { j.Phase = journal.PhaseReturning }))
			}},
		{reason: reasons.OnTrial, code: CodeWaiting, advice: "status --watch; rollback --now",
			enter: func(d *drill) {
				beginUnready(d)
				d.exits(CodeOK, "cancel")
				d.begin("1.2.0", "--skip-check", "server-ready")
			}},
		{name: "paused", code: CodePaused, advice: "resume; rollback --now",
			enter: func(d *drill) {
				d.begin("1.1.0")
				d.exits(CodeOK, "pause")
				d.sleep(20 * time.Second)
			}},
		{name: "paused with a member down", code: CodePaused, advice: "manual; resume; rollback --now",
			enter: func(d *drill) {
				d.begin("1.1.0")
				d.exits(CodeOK, "pause")
				d.sleep(20 * time.Second)
				d.kill("m3")
			}},
		{reason: reasons.MemberUnhealthy, code: CodeStalled,
			advice: "manual; status --watch; retry --forget m3 --allow-outage; rollback --now; cancel",
			config: withLongTimeout, enter: loseMember,
			verify: func(d *drill) { d.notified("upgrade.waiting", reasons.MemberUnhealthy) }},
		{reason: reasons.QuorumAtRisk, code: CodeWaiting, advice: "manual; status --watch; rollback --now; cancel",
			enter: loseVoter},
		{reason: reasons.QuorumAtRisk, name: "with a member forgotten", on: clusterOfFive, code: CodeWaiting,
			advice: "manual; status --watch; retry --forget m5 --allow-outage; rollback --now; cancel",
			enter: func(d *drill) {
				d.inject(staysDown, "m5", "1.0.0")
				d.restart("m5")
				d.exits(CodeOK, "stage --forget m5", d.release("1.1.0"))
				d.exits(CodeOK, "start --forget m5")
				removeVoter(d)
			}},
		{reason: reasons.HandOverRefused, code: CodeWaiting, advice: "manual; status --watch; rollback --now; cancel",
			enter: func(d *drill) {
				d.begin("1.1.0")
				d.cluster.Sim.RefuseTransfers(errors.New("no voter is in sync"))
				d.onFix(func() { d.cluster.Sim.RefuseTransfers(nil) })
			}},
		{reason: reasons.ServerNotReady, code: CodeWaiting, advice: "manual; status --watch; rollback --now; cancel",
			enter: func(d *drill) {
				d.begin("1.1.0")
				d.inject(failsReady, "m3", "")
			}},
		{reason: reasons.JournalNotWritable, code: CodeWaiting,
			advice: "manual; status --watch; rollback --now; cancel",
			config: func(d *drill, id string, c *upgrade.Config) {
				path := binfile.JournalPath(enginetest.Inner(c.Started.Program))
				if id == "m2" && c.Started.UpgradedFrom == "1.0.0" {
					d.must(errors.Join(os.Remove(path), os.MkdirAll(filepath.Join(path, "obstacle"), 0o755)))
				}
			}, enter: func(d *drill) {
				path := binfile.JournalPath(d.process("m2").Guard.Program)
				d.begin("1.1.0")
				d.onFix(func() { d.must(os.RemoveAll(path)) })
			}},
		{reason: reasons.OutOfResources, code: CodeWaiting, advice: "manual; status --watch; rollback --now",
			config: withLongTimeout, enter: func(d *drill) {
				d.begin("1.1.0")
				d.inject(fullRecord, "m1", "")
			}, verify: func(d *drill) { d.notified("upgrade.waiting", reasons.OutOfResources) }},
		{reason: reasons.NotRunning, on: standalone, advice: "manual",
			enter: func(d *drill) {
				d.inject(hangsEngine, "m1", "")
				d.restart("m1")
				d.onFix(func() { d.restart("m1") })
			}, verify: func(d *drill) { d.notified("upgrade.waiting", reasons.NotRunning) }},
		{reason: reasons.UnknownState, code: CodeNeedsHands, advice: "manual",
			enter: func(d *drill) {
				d.begin("1.1.0")
				d.exits(CodeOK, "pause")
				d.sleep(20 * time.Second)
				d.editRun(func(r *runstate.Run) { r.Status = "verifying" })
				d.onFix(func() { // as the newer release would
					d.editRun(func(r *runstate.Run) { r.Status, r.Wish = tracking.Working, tracking.Go })
				})
			}},
	}
}
