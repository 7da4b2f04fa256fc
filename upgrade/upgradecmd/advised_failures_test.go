package upgradecmd

import (
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// failOn returns the entry to a scene in which a fault on a machine fails the run.
func failOn(id string, kind faultKind) func(*drill) {
	return func(d *drill) {
		d.inject(kind, id, "")
		d.install("1.1.0")
	}
}

// failTrial returns the entry to a scene in which 1.1.0 has failed once on a member.
func failTrial(id string, flags ...string) func(*drill) {
	return func(d *drill) {
		d.inject(failsReady, id, "1.1.0")
		d.install("1.1.0", flags...)
		d.clearFaults()
	}
}

func failureScenes() []adviceScene {
	return []adviceScene{
		{reason: reasons.PutBack, code: CodeFailed, advice: "rollback; FILE; retry --skip-check failed-before; unstage",
			enter: failTrial("m3")},
		{reason: reasons.PutBack, name: "standalone", on: standalone, code: CodeFailed,
			advice: "FILE; retry --skip-check failed-before; unstage",
			enter:  failTrial("m1")},
		{reason: reasons.PutBack, name: "two voters", on: clusterOfTwo, code: CodeFailed,
			advice: "rollback --allow-outage; FILE --allow-outage; retry --skip-check failed-before --allow-outage; " +
				"unstage",
			enter: failTrial("m1", "--allow-outage")},
		{reason: reasons.PutBack, name: "with a member down", code: CodeNeedsHands,
			advice: "manual; FILE; retry --skip-check failed-before; " +
				"retry --skip-check failed-before --forget m3 --allow-outage; unstage",
			enter: func(d *drill) {
				failTrial("m2")(d)
				d.kill("m3")
			}},
		{reason: reasons.PutBack, name: "crashed, then expired", on: standalone, code: CodeFailed,
			advice: "FILE; unstage",
			enter: func(d *drill) {
				d.stageExpiring(time.Minute)
				d.exits(CodeOK, "start")
				d.reach(reasons.Soaking)
				for range 3 {
					d.restart("m1")
				}
				d.sleep(time.Minute)
			}},
		{reason: reasons.PrerequisiteFailed, code: CodeFailed, advice: "manual; check; retry; unstage",
			enter: func(d *drill) {
				d.cluster.Once(func(r runstate.Run) bool { return r.Status == tracking.Working },
					func() { d.inject(failsCheck, "m3", "") })
				d.install("1.1.0")
			}},
		{reason: reasons.PrepareFailed, code: CodeFailed, advice: "manual; retry; rollback; unstage",
			config: withFaultyPrepare(syscall.EIO), enter: failOn("m3", failsPrepare)},
		{reason: reasons.NoSpace, on: standalone, code: CodeFailed, advice: "manual; retry; unstage",
			config: withFaultyPrepare(syscall.ENOSPC), enter: failOn("m1", failsPrepare)},
		{reason: reasons.DrainFailed, on: standalone, code: CodeFailed, advice: "manual; retry; unstage",
			enter: failOn("m1", failsDrain)},
		{reason: reasons.RestartFailed, code: CodeFailed, advice: "manual; retry; rollback; unstage",
			enter: failOn("m3", failsRestart)},
		{reason: reasons.WrongDigest, code: CodeFailed, advice: "manual; retry; rollback; unstage",
			enter: func(d *drill) {
				d.begin("1.1.0")
				<-d.process("m2").Ended
				d.machine("m2").Put("1.0.1")
				d.settle()
			}},
		{reason: reasons.MemberTimeout, code: CodeFailed, advice: "manual; retry; rollback; unstage",
			enter: func(d *drill) {
				d.begin("1.1.0")
				d.inject(failsReady, "m3", "")
				d.settle()
			}},
		{reason: reasons.MemberUnhealthy, name: "timed out", code: CodeNeedsHands,
			advice: "manual; retry; retry --forget m3 --allow-outage; rollback; unstage",
			enter:  func(d *drill) { loseMember(d); d.settle() }},
		{reason: reasons.QuorumAtRisk, name: "timed out", code: CodeFailed,
			advice: "manual; retry --allow-outage; rollback --allow-outage; unstage",
			enter:  func(d *drill) { loseVoter(d); d.settle() }},
		{reason: reasons.RemovedByTheCluster, code: CodeFailed, advice: "retry --allow-outage; unstage",
			enter: func(d *drill) {
				d.begin("1.1.0")
				d.reach(reasons.Soaking)
				d.cluster.Sim.Remove("m2")
				d.settle()
			}},
		{reason: reasons.ArchiveLost, on: standalone, code: CodeFailed, advice: "FILE; unstage",
			enter: func(d *drill) {
				d.exits(CodeOK, "stage", d.release("1.1.0"))
				d.must(d.machine("m1").Blobs.Delete(d.Context(), archive.Digest(d.document().Run.Archive)))
				d.restart("m1")
				d.next = "1.1.0"
			}},
		{reason: reasons.RecordRestored, code: CodeFailed, advice: "manual; unstage",
			enter: func(d *drill) {
				d.begin("1.1.0")
				backup := d.cluster.BackUp()
				d.settle()
				d.cluster.Restore(backup)
			}},
	}
}

// trustScenes are those in which a member rejects an archive that m1 has accepted.
func trustScenes(t *testing.T) []adviceScene {
	other, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	signedBy := func(keys ...archive.PrivateKey) func(*drill) {
		return func(d *drill) {
			d.signers, d.next = keys, "1.1.0"
			d.try("stage", d.release(d.next))
			d.onFix(func() { d.signers = append(keys, d.site.Key) })
		}
	}
	return []adviceScene{
		{reason: reasons.Unsigned, code: CodeFailed, advice: "manual; FILE; unstage",
			enter:  signedBy(),
			config: func(_ *drill, id string, c *upgrade.Config) { c.AllowUnsigned = id != "m3" }},
		{reason: reasons.UnknownKey, code: CodeFailed, advice: "manual; FILE; unstage",
			enter: signedBy(other), config: func(_ *drill, id string, c *upgrade.Config) {
				if id != "m3" {
					c.Keys = append(c.Keys, other.Public())
				}
			}},
		{reason: reasons.ThresholdUnmet, code: CodeFailed, advice: "manual; FILE; unstage",
			enter: signedBy(other), config: func(_ *drill, id string, c *upgrade.Config) {
				c.Keys = append(c.Keys, other.Public())
				if id == "m3" {
					c.Threshold = 2
				}
			}},
		{reason: reasons.RolledBack, code: CodeFailed, advice: "FILE; unstage",
			enter: func(d *drill) {
				d.must(d.process("m3").EditJournal(func(j *journal.Journal) { j.Floor = 4 }))
				d.try("stage", d.release("1.1.0"))
			}},
		{reason: reasons.Expired, code: CodeFailed, advice: "FILE; unstage",
			enter: func(d *drill) {
				d.stageExpiring(time.Second)
				d.cluster.Once(func(r runstate.Run) bool { return r.Status == tracking.Working },
					func() { time.Sleep(2 * time.Second) })
				d.exits(CodeOK, "start")
				d.settle()
			}},
		{reason: reasons.NotYetValid, code: CodeFailed, advice: "manual; retry; rollback; unstage",
			enter: func(d *drill) {
				latest := time.Now().Add(24 * time.Hour) // the clock skew that is tolerated
				d.exits(CodeOK, "stage", d.pack(archive.Manifest{Version: "1.1.0", Created: latest}))
				d.exits(CodeOK, "start")
				// All members share one clock here, so the record gets the start time that a slow clock would write.
				// m3 judges the archive again by that time.
				d.must(d.process("m3").EditJournal(func(j *journal.Journal) { j.Admitted = false }))
				d.editRun(func(r *runstate.Run) { r.Started = r.Started.Add(-time.Hour) })
				d.settle()
			}},
	}
}
