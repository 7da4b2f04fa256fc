package upgrade_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// stopM3 takes the follower m3 down for longer than a run takes.
func stopM3(f *Cluster) (awaitReturn func()) {
	const downtime = 5 * time.Minute
	f.Sim.Lead("m1")
	f.SetDowntime(downtime)
	f.At("m3").Kill(ErrKilled)
	synctest.Wait()
	f.SetDowntime(time.Second)
	return func() { time.Sleep(downtime) }
}

// reinstalledWithoutM3 returns a cluster that rolled version back, and installed it again while m3 was down. m3 has
// returned: it runs 1.0.0, and still keeps version.
func reinstalledWithoutM3(t *testing.T, version string) *Cluster {
	f := NewCluster(t, "m1", "m2", "m3")
	f.MustUpgrade(version)
	f.MustRollBackTo("1.0.0")
	awaitReturn := stopM3(f)
	_, err := f.At("m1").Stage(f.Ctx, bytes.NewReader(Packed(t, version)), api.StageOptions{Size: -1, Forget: []string{"m3"}})
	f.Must(err)
	_, err = f.At("m1").Start(f.Ctx, upgrade.StartOptions{AllowOutage: true})
	f.Must(err)
	r := f.Ends()
	if r.Status != tracking.Finished || f.Machines["m3"].Installed() != "1.0.0" {
		t.Fatalf("%s: %s", f.Versions(), r.FinalState)
	}
	awaitReturn()
	return f
}

// A member that missed an upgrade does not change the rollback target by keeping that release from an earlier attempt.
func TestRollbackAfterExcludedMemberReturns(t *testing.T) {
	tiertest.Slow(t)
	for name, c := range map[string]struct {
		version string
		then    func(*Cluster)
	}{
		"immediately":             {"1.1.0", func(*Cluster) {}},
		"a version without order": {"nightly", func(*Cluster) {}},
		"after unstage":           {"1.1.0", (*Cluster).Unstage},
		"another is staged":       {"1.1.0", func(f *Cluster) { Stage(f.T, f.At("m1"), "1.2.0") }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := reinstalledWithoutM3(t, c.version)
				c.then(f)
				for id := range f.Machines {
					s, err := f.At(id).Status(f.Ctx)
					f.Must(err)
					if s.Rollback.To != "1.0.0" {
						t.Errorf("%s offers %+v", id, s.Rollback)
					}
				}
				f.MustRollBackTo("1.0.0")
			})
		})
	}
}

// A cancelled upgrade to the previous version leaves similar binaries on the members, but the rollback undoes that upgrade.
func TestRollbackAfterPartialDowngrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		f.UpgradePartly("1.0.0", "archive-older")
		f.RollsBack("m1", api.RollbackOptions{To: "1.1.0"})
		if got := f.Versions(); got != "m1 1.1.0, m2 1.1.0, m3 1.1.0" {
			t.Errorf("the members run %s", got)
		}
	})
}

// A member that missed a rollback follows the others, even after that run has been removed.
func TestRollbackAfterMissedRollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		awaitReturn := stopM3(f)
		f.RollsBack("m1", api.RollbackOptions{Forget: []string{"m3"}, AllowOutage: true})
		awaitReturn()
		f.Unstage()
		f.MustRollBackTo("1.0.0")
	})
}
