package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A planScene is a cluster or a fleet in which m1 is up, and other members can be stopped.
type planScene struct {
	ids   []string
	spare int // how many members can stop while the record stays available
	m1    *Proc
	stop  func(id string)
	run   func() runstate.Run // reads the record without m1, which may restart as soon as a start is accepted
}

// newPlanScene returns a random cluster or fleet.
func newPlanScene(t *testing.T, random *rand.Rand) planScene {
	ids := []string{"m1", "m2", "m3", "m4", "m5"}[:2+random.IntN(4)]
	if random.IntN(3) == 0 {
		f := NewServers(t, nil, ids...)
		stop := func(id string) {
			f.Kill(id)
			f.Rest(20 * time.Second)
		}
		return planScene{ids: ids, spare: len(ids) - 1, m1: f.At("m1"), stop: stop, run: f.Run}
	}

	f := NewCluster(t, ids...)
	f.Sim.Lead("m1")
	stop := func(id string) { stopMember(f, id) }
	return planScene{ids: ids, spare: (len(ids) - 1) / 2, m1: f.At("m1"), stop: stop, run: f.Machines["m1"].Run}
}

// A plan is ready exactly if a start with its options and its ID is accepted, and it lists those that take part.
func TestPlanIsReadyIfStartIsAccepted(t *testing.T) {
	tiertest.Slow(t)
	outcomes := map[string]int{}
	for seed := range uint64(60) {
		InBubble(t, fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			scene := newPlanScene(t, random)

			// The last members may stop before the upload, which then excludes them, or after it.
			down := scene.ids[len(scene.ids)-random.IntN(scene.spare+1):]
			early := down[:random.IntN(len(down)+1)]
			for _, id := range early {
				scene.stop(id)
			}
			upload := strings.NewReader(string(Packed(t, "1.1.0")))
			if _, err := scene.m1.Stage(t.Context(), upload, api.StageOptions{Size: -1, Forget: early}); err != nil {
				t.Fatal(err)
			}
			for _, id := range down[len(early):] {
				scene.stop(id)
			}

			// A refused start changes nothing, so the scene serves until one is accepted.
			for range 6 {
				opt := api.CheckOptions{
					Forget:      oneOf(random, nil, nil, down, down, []string{"m2"}, []string{"m9"}),
					AllowOutage: random.IntN(3) == 0,
					Rollout:     oneOf(random, tracking.Rollout{}, tracking.Rollout{MaxDown: "1"}),
					Probe:       true,
				}
				outcome := compareStartWithPlan(t, scene, opt)
				outcomes[outcome]++
				if outcome == "started" {
					return
				}
			}
		})
	}

	for _, outcome := range []string{"started", "MemberUnhealthy", "QuorumAtRisk", "TwoVoters", "TooManyDown", "NotGone"} {
		if outcomes[outcome] == 0 {
			t.Errorf("no seed has the outcome %s: %v", outcome, outcomes)
		}
	}
	t.Log(outcomes)
}

// compareStartWithPlan plans and then starts the staged upgrade. It returns "started", or the reason of the refusal.
func compareStartWithPlan(t *testing.T, scene planScene, opt api.CheckOptions) string {
	plan, planErr := scene.m1.Plan(t.Context(), opt)
	start := StartOptions{Plan: plan.ID, Forget: opt.Forget, AllowOutage: opt.AllowOutage, Rollout: opt.Rollout}
	_, err := scene.m1.Start(t.Context(), start)
	if plan.Ready != (err == nil) {
		t.Fatalf("%+v\nplan: ready %v, %v, %+v\nstart: %v", opt, plan.Ready, planErr, plan.Problems, err)
	}
	if refusal, refused := errors.AsType[*Refusal](err); refused {
		return refusal.Reason
	}

	run := scene.run()
	if !slices.Equal(plan.Excluded, run.Forgotten) {
		t.Errorf("the plan excludes %v, and the run %v", plan.Excluded, run.Forgotten)
	}
	for _, step := range plan.Steps {
		if slices.Contains(run.Forgotten, step.Member) {
			t.Errorf("%s is excluded, but has a step", step.Member)
		}
	}
	return "started"
}

// A plan counts without the members that the upload has excluded, and says what that costs.
func TestPlanStatesTheCostOfAnExclusion(t *testing.T) {
	tests := []struct {
		ids   []string
		ready bool
		want  []string
	}{
		{ids: []string{"m1", "m2", "m3"}, want: []string{"without m3, each restart of a voter stops writes"}},
		{ids: []string{"m1", "m2", "m3", "m4", "m5"}, ready: true,
			want: []string{"needs 3 voters, has 4", "no other failure is tolerated", "not upgraded: m3"}},
	}
	for _, test := range tests {
		synctest.Test(t, func(t *testing.T) {
			f := NewCluster(t, test.ids...)
			stopMember(f, "m3")
			upload := strings.NewReader(string(Packed(t, "1.1.0")))
			_, err := f.At("m1").Stage(f.Ctx, upload, api.StageOptions{Size: -1, Forget: []string{"m3"}})
			f.Must(err)

			plan, err := f.At("m1").Plan(f.Ctx, api.CheckOptions{})
			f.Must(err)
			text := fmt.Sprint(plan.Steps, plan.Cost)
			for _, want := range test.want {
				if plan.Ready != test.ready || !strings.Contains(text, want) {
					t.Errorf("want ready %v and %q: ready %v, %s", test.ready, want, plan.Ready, text)
				}
			}
		})
	}
}

// A retry that a check of any member would fail is refused, and leaves the failed run in place.
func TestRetryIsRefusedBeforeItChangesAnything(t *testing.T) {
	tiertest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		f := NewClusterWith(t, func(c *Config) { UnreadyAs(c, "1.1.0", "no cache") }, "m1", "m2", "m3")
		f.Start("m1", StartOptions{})
		failed := f.Ends()
		f.Rest()

		for _, id := range []string{"m1", "m2", "m3"} {
			_, err := f.At(id).Retry(f.Ctx, api.RetryOptions{})
			if no := RefusedFor(t, err, "PrerequisiteFailed"); no.Checks[0].ID != api.CheckFailedBefore {
				t.Errorf("at %s: %v", id, no)
			}
			if run := f.Machines["m1"].Run(); run.ID != failed.ID {
				t.Fatalf("at %s: the failed run was replaced: %s", id, run.FinalState)
			}
		}

		_, err := f.At("m1").Retry(f.Ctx, api.RetryOptions{Skip: []string{api.CheckFailedBefore}})
		f.Must(err)
	})
}

// A restart or a retry is refused beforehand if another member could not start again.
func TestAnotherMembersSettingsRefuseBeforehand(t *testing.T) {
	tiertest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		f := NewClusterWith(t, func(c *Config) { UnreadyAs(c, "1.1.0", "no cache") }, "m1", "m2", "m3")
		f.Start("m1", StartOptions{})
		failed := f.Ends()
		f.Machines["m3"].Edit = withStartable(f.Machines["m3"].Edit, func(context.Context) error {
			return errors.New("unknown key")
		})
		f.Restart()

		_, err := f.At("m1").Retry(f.Ctx, api.RetryOptions{Skip: []string{api.CheckFailedBefore}})
		if no := RefusedFor(t, err, "PrerequisiteFailed"); no.Member != "m3" {
			t.Error(no)
		}
		_, err = f.At("m1").Restart(f.Ctx, api.RestartOptions{})
		if no := RefusedFor(t, err, "PrerequisiteFailed"); no.Member != "m3" {
			t.Error(no)
		}
		if run := f.Machines["m1"].Run(); run.ID != failed.ID || run.Restart != nil {
			t.Errorf("the record has changed: %s, %+v", run.FinalState, run.Restart)
		}
	})
}

// withStartable returns edit, followed by setting the Startable hook.
func withStartable(edit func(*Config), hook func(context.Context) error) func(*Config) {
	return func(c *Config) {
		edit(c)
		c.Startable = hook
	}
}
