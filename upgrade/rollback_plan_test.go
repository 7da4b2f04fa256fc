package upgrade_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// pastsOfRollback bring a new cluster into the states in which an operator may ask for a rollback.
var pastsOfRollback = map[string]func(f *Cluster){
	"never upgraded": func(*Cluster) {},
	"upgraded":       func(f *Cluster) { f.MustUpgrade("1.1.0") },
	"half-way": func(f *Cluster) {
		f.MustUpgrade("1.1.0")
		f.UpgradePartly("1.2.0")
	},
	"staged": func(f *Cluster) {
		f.MustUpgrade("1.1.0")
		Stage(f.T, f.At("m1"), "1.2.0")
	},
	"paused": func(f *Cluster) {
		f.Start("m1", StartOptions{PauseAfter: 1})
		time.Sleep(2 * time.Minute)
	},
	"rolled back": func(f *Cluster) {
		f.MustUpgrade("1.1.0")
		f.MustRollBackTo("1.0.0")
	},
	"committed": func(f *Cluster) {
		f.MustUpgrade("1.1.0")
		f.Must(f.At("m1").Commit(f.Ctx, api.CommitOptions{}))
	},
	"rolled back and committed": func(f *Cluster) {
		f.MustUpgrade("1.1.0")
		f.MustRollBackTo("1.0.0")
		f.Must(f.At("m1").Commit(f.Ctx, api.CommitOptions{}))
	},
	"a member is down": func(f *Cluster) {
		f.MustUpgrade("1.1.0")
		stopMember(f, "m3")
	},
	"a binary was changed": func(f *Cluster) {
		f.MustUpgrade("1.1.0")
		f.Machines["m3"].ReplaceFile(".kvd.previous", "#!/bin/sh\n")
	},
}

// stopMember kills the member id for good, and waits until the others have noticed.
func stopMember(f *Cluster, id string) {
	f.SetDowntime(24 * time.Hour)
	f.Sim.SetHealthy(cluster.MemberID(id), false)
	f.At(id).Kill(ErrKilled)
	synctest.Wait()
	f.SetDowntime(time.Second)
	f.Rest()
}

// oneOf returns a random one of choices.
func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// installedVersions returns the version at the path of each member.
func installedVersions(f *Cluster) map[string]string {
	versions := map[string]string{}
	for id, machine := range f.Machines {
		versions[id] = machine.Installed()
	}
	return versions
}

// rollbackState describes what a preview must not change: the run, and each member's rollback target.
func rollbackState(f *Cluster) string {
	run := f.Machines["m1"].Run()
	state := fmt.Sprintln(run.ID, run.Status, run.Wish, run.Back.Run, run.Restart.InProgress())
	for _, id := range []string{"m1", "m2"} {
		saved := f.At(id).Journal()
		if target := saved.Target(); target != nil {
			state += fmt.Sprintln(id, "returns to", target.OldVersion)
		}
	}
	return state
}

// A preview changes nothing, and gets the refusal of the request, or names the members that then change their version.
func TestRollbackPlanIsWhatHappens(t *testing.T) {
	tiertest.Slow(t)
	for i, name := range slices.Sorted(maps.Keys(pastsOfRollback)) {
		for seed := range uint64(2) {
			InBubble(t, fmt.Sprint(name, "/", seed), func(t *testing.T) {
				f := NewCluster(t, "m1", "m2", "m3")
				pastsOfRollback[name](f)
				f.Rest()

				// A refused request changes nothing either, so one cluster serves until a rollback has begun.
				random := rand.New(rand.NewPCG(seed, uint64(i)))
				for range 12 {
					opt := api.RollbackOptions{
						To:          oneOf(random, "", "", "1.0.0", "1.1.0", "1.2.0"),
						Forget:      oneOf(random, nil, []string{"m3"}),
						Now:         oneOf(random, false, true),
						AllowOutage: oneOf(random, false, true),
						RestoreData: random.IntN(6) == 0,
					}
					if began := compareRollbackWithPlan(t, f, opt); began {
						return
					}
				}
			})
		}
	}
}

// compareRollbackWithPlan previews and then requests the rollback opt, and reports whether that has begun.
func compareRollbackWithPlan(t *testing.T, f *Cluster, opt api.RollbackOptions) (began bool) {
	before := rollbackState(f)
	plan, planErr := f.At("m2").PlanRollback(f.Ctx, opt)
	synctest.Wait()
	if diff := cmp.Diff(before, rollbackState(f)); diff != "" {
		t.Fatalf("the preview of %+v has changed the state:\n%s", opt, diff)
	}

	want := installedVersions(f)
	id, err := f.At("m2").Rollback(f.Ctx, opt)
	if fmt.Sprint(err) != fmt.Sprint(planErr) {
		t.Fatalf("%+v\npreview: %v\nrequest: %v", opt, planErr, err)
	}
	if refusal, refused := errors.AsType[*Refusal](err); refused {
		t.Log(refusal.Reason)
		return false
	}
	t.Log(plan.Action, plan.Effects)
	if plan.Action == api.RollbackRepeats {
		if diff := cmp.Diff(before, rollbackState(f)); diff != "" {
			t.Fatalf("%+v was to change nothing:\n%s", opt, diff)
		}
		return false
	}

	for _, move := range plan.Moves {
		for _, member := range move.Members {
			want[member] = move.To
		}
	}
	time.Sleep(5 * time.Minute)
	run := f.Machines["m1"].Run()
	if run.ID != id || run.Status != tracking.Finished || run.Archive.Version != plan.To {
		t.Errorf("%+v was to reach %s: %s", opt, plan.To, run.FinalState)
	}
	if diff := cmp.Diff(want, installedVersions(f)); diff != "" {
		t.Errorf("%+v: %s (-preview +result):\n%s", opt, plan.Effects, diff)
	}
	return true
}

// The preview of a return to a release that was rolled back does not make that the target of a local rollback.
func TestRollbackPlanKeepsThePreviousBinary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		f.MustRollBackTo("1.0.0")
		f.UpgradePartly("1.2.0") // m2 would return to 1.0.0, and also keeps 1.1.0
		f.Rest()

		before := rollbackState(f)
		plan, err := f.At("m2").PlanRollback(f.Ctx, api.RollbackOptions{To: "1.1.0"})
		if err != nil || plan.To != "1.1.0" {
			t.Fatalf("%+v, %v", plan, err)
		}
		if diff := cmp.Diff(before, rollbackState(f)); diff != "" {
			t.Error(diff)
		}
	})
}

// A rollback cancels a rolling restart. Its preview only says so.
func TestRollbackPlanLeavesARestartAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		time.Sleep(time.Hour) // the observation ends
		_, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{Stagger: time.Hour})
		f.Must(err)
		time.Sleep(time.Minute)

		plan, err := f.At("m1").PlanRollback(f.Ctx, api.RollbackOptions{})
		if err != nil || plan.To != "1.0.0" || !strings.Contains(fmt.Sprint(plan.Effects), "is cancelled first") {
			t.Errorf("%+v, %v", plan, err)
		}
		if restart := f.Machines["m1"].Run().Restart; !restart.InProgress() || restart.Wish == tracking.Cancel {
			t.Errorf("the preview has ended the restart: %+v", restart)
		}
	})
}
