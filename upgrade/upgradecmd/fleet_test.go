package upgradecmd

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func TestCommandsInAFleet(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(begun))
		f := enginetest.NewServers(t, nil, "m1", "m2", "m3", "m4")
		o := &operator{Cluster: &enginetest.Cluster{T: t}, fleet: f}
		f.Kill("m4")
		enginetest.Stage(t, f.At("m1"), "1.1.0")
		o.expect(0, "plan", "4 servers, one at a time", "2 servers serve without it", "skipped unless it is back in time")
		out := o.expect(0, "start --yes --watch", "Skipped, will catch up automatically: m4.")
		if strings.Contains(out, "start the server") || strings.Contains(out, "members back") {
			t.Errorf("the operator is sent to a member that needs nobody: %s", out)
		}

		f.Add("born", "1.1.0")
		f.Rest(time.Second)
		o.expect(CodeFailed, "rollback --yes --watch", "back from 1.1.0 to 1.0.0 on m1 m2 m3",
			"born runs 1.1.0, but should run 1.0.0", "does not keep 1.0.0", "from an image of 1.0.0")
		o.expect(CodeFailed, "rollback --yes --watch", "born runs 1.1.0, but should run 1.0.0")
		o.expect(0, "rollback --yes --watch --forget born", "")
		o.expect(0, "rollback --yes --watch --max-failures 1", "born runs 1.1.0, but should run 1.0.0")
		f.Ends(tracking.Finished)
		o.expect(CodeDrift, "status --exit-code", "It has not caught up:", "does not keep 1.0.0")

		f.Terminate("born")
		restore := f.Backend.Backup()
		o.expect(0, "unstage --yes", "")
		restore()
		f.Rest(time.Second)
		o.expect(CodePaused, "status --exit-code", "CommitsLost", "upgrade resume")
		o.expect(0, "resume", "the fleet is no longer halted")

		f.Upgrade("m1", "1.2.0")
		if err := f.At("m2").Config.Started.NoWayBack(f.Ctx); err != nil {
			t.Fatal(err)
		}
		o.expect(CodeRefused, "rollback --yes", "1.0.0 cannot read the shared data any more, according to 1.2.0")
		o.expect(CodeRefused, "rollback", "(DataNotReadable)") // before asking for confirmation
	})
}

func TestCommandsNameSkippedMembers(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(begun))
		f := enginetest.NewServers(t, func(id string, c *upgrade.Config) {
			if id == "m3" {
				enginetest.UnreadyAs(c, "1.0.0", "no cache")
			}
		}, "m1", "m2", "m3", "m4", "m5", "m6")
		o := &operator{Cluster: &enginetest.Cluster{T: t}, fleet: f}
		t.Chdir(t.TempDir())
		if err := os.WriteFile("kvd.zip", f.Release("1.1.0"), 0o600); err != nil {
			t.Fatal(err)
		}
		o.expect(0, "plan kvd.zip", "m3 1.0.0 1.1.0 fails its checks: skipped", "Cost m2 m4 m5 m6 m1,")
		f.Kill("m6") // it still looks healthy when the command begins
		o.expect(0, "stage kvd.zip", "on m1 m2 m3 m4 m5; each checked", "; not on m6")
		o.expect(0, "kvd.zip --yes", "m3: member-skipped", "will catch up automatically: m6. Not upgraded: m3.")
	})
}

func TestRollbackToRejectedRelease(t *testing.T) {
	operate(t, []string{"m1"}, func(o *operator) {
		o.site.Publish("1.1.0")
		o.expect(0, "latest --yes", "finished")
		o.expect(0, "rollback --yes --watch", "rolled back")
		o.expect(0, "unstage", "removed")
		o.expect(CodeRefused, "rollback", "1.1.0, which was rolled back", "rollback --to 1.1.0")
		o.expect(CodeRefused, "rollback --yes", "1.1.0, which was rolled back", "rollback --to 1.1.0")
		o.expect(CodeUsage, "rollback --to 1.1.0", "from 1.0.0 to 1.1.0")
		o.expect(0, "rollback --to 1.1.0 --yes --watch", "kvd 1.1.0")
	})
}

func TestSchemaUnchangedIsConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(begun))
		f := enginetest.NewServers(t, nil, "m1", "m2")
		o := &operator{Cluster: &enginetest.Cluster{T: t}, fleet: f}
		f.Begin("m1", "1.1.0")
		f.Until(enginetest.InState("m2", tracking.Rejoining))
		if err := f.At("m2").Config.Started.NoWayBack(f.Ctx); err != nil {
			t.Fatal(err)
		}
		f.Kill("m2")
		f.Rest(20 * time.Second)
		if out := o.expect(CodeUnavailable, "status", "cancel --schema-unchanged 1.1.0"); strings.Contains(out, "upgrade put-back") {
			t.Errorf("it advises what would be refused: %s", out)
		}
		o.expect(CodeUsage, "cancel --schema-unchanged 1.1.0", "(m2) may still be migrating", "--yes")
		o.expect(CodeUsage, "cancel --yes --schema-unchanged=", "needs the version")
		o.expect(CodeRefused, "cancel --yes --schema-unchanged 1.0.0", "name 1.1.0")
		o.expect(0, "cancel --yes --schema-unchanged 1.1.0 --reason index_failed", "no longer holds")
		f.Rest(time.Second)
		o.expect(0, "history", "cancelled", "index failed")
	})
}
