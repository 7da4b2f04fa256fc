package fleet_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A commit in place of the repetition would leave the fleet without a target that old images can reach. The running
// release could not be installed again either, since it is below the counter floor.
func TestLostRollbackIsRepeatedBeforeACommit(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	upgradeTo := func(version string) func(*Servers) { return func(f *Servers) { f.Upgrade("a", version) } }
	back := func(f *Servers) { rollBack(f, "a") }
	commit := func(f *Servers) { must(f.T, f.At("a").Commit(f.Ctx, api.CommitOptions{})) }
	first, good, bad := upgradeTo("1.1.0"), upgradeTo("1.2.0"), upgradeTo("1.3.0")
	type steps []func(*Servers)
	m := tiertest.NewMatrix(t, "only the rollback", "everything")
	for name, c := range map[string]struct{ kept, lost steps }{
		"only the rollback":        {steps{good, bad}, steps{back}},
		"everything":               {nil, steps{good, bad, back}},
		"everything, and a commit": {nil, steps{good, bad, back, commit}},
		"two upgrades":             {steps{first}, steps{good, bad, back}},
		"between two commits":      {steps{first, commit}, steps{good, bad, back, commit}},
		"since another rollback":   {steps{first, back}, steps{good, bad, back}},
	} {
		m.Run(name, bubble(func(t *testing.T) {
			f := NewSignedServers(t, nil, "a", "b")
			var restore func()
			for _, step := range slices.Concat(c.kept, steps{func(*Servers) { restore = f.Backend.Backup() }}, c.lost) {
				step(f)
				f.Rest(5 * time.Second)
			}
			lose(f, restore)

			s := status(f, "b")
			sit := situation.Of(&s, s.ObservedAt)
			wantContains(t, sit.Headline, "lost the rollback of 1.3.0")
			if len(sit.Next) == 0 || !slices.Contains(sit.Next[0].Command, "rollback") || situation.Allows(&s, "commit") {
				t.Errorf("the advice is %v, and the actions are %v", sit.Next, s.Actions)
			}
			if sit.State == situation.StateDrift {
				t.Errorf("the members run the right version, but: %+v", sit.Findings)
			}
			err := f.At("b").Commit(f.Ctx, api.CommitOptions{})
			wantContains(t, RefusedFor(t, err, reasons.NotFinished).Remedy, "rollback --to 1.2.0")

			wantRollback(f, api.RollbackOptions{To: "1.2.0"}, "1.3.0", "1.2.0", "")
			stores(f, "1.2.0")
			commit(f)
			f.Add("old", "1.0.0")
			f.Rest(20 * time.Second)
			f.Have("a 1.2.0, b 1.2.0, old 1.2.0")
		}))
	}
}

func TestNoMemberIsExpectedToRunARejectedRelease(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	scene(t, "a restored run", func(t *testing.T) {
		f := twiceUpgraded(t, nil, "a", "b")
		canary := pauseAtCanary(f, "1.3.0")
		restore := f.Backend.Backup()
		wantRollback(f, api.RollbackOptions{Now: true}, "1.3.0", "1.2.0", canary)
		if lose(f, restore); f.Status("a", canary).Expected != "" {
			t.Errorf("%s should run %s", canary, f.Status("a", canary).Expected)
		}
	})
}

func TestStatusPredictsTheEndOfALostTurn(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	m := tiertest.NewMatrix(t, "20s")
	for _, confirm := range []time.Duration{20 * time.Second, 2 * time.Minute} {
		m.Run(confirm.String(), bubble(func(t *testing.T) {
			f := NewSignedServers(t, func(_ string, c *upgrade.Config) { c.ConfirmTimeout = confirm }, "a", "b", "c", "d")
			f.Upgrade("a", "1.1.0")
			_, err := f.At("a").Rollback(f.Ctx, api.RollbackOptions{})
			must(t, err)
			lost := loseInTurn(f, "")
			f.Rest(18 * time.Second)
			var statuses []upgrade.Status
			for _, id := range []string{"a", "b", "c", "d"} {
				if id != lost {
					statuses = append(statuses, status(f, id))
				}
			}
			f.Until(func(r runstate.Run) bool { return r.Turn(lost) == nil })
			for _, s := range statuses {
				finding := situation.Of(&s, s.ObservedAt).Findings[0]
				wantContains(t, finding.Then, "the rollback stops waiting")
				for _, at := range []time.Time{finding.Deadline, s.Waiting.Until} {
					if off := time.Since(at); off.Abs() > 8*time.Second {
						t.Errorf("the turn has ended %v after the time that %s has shown", off, s.ObservedBy)
					}
				}
			}
		}))
	}
}
