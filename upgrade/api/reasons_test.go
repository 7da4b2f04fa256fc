package api_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

var errBroken = errors.New("broken")

func statusOf(t *testing.T, p *Proc) api.Status {
	t.Helper()
	status, err := p.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return status
}

func wantEnd(t *testing.T, p *Proc, reason string) {
	t.Helper()
	synctest.Wait()
	status := statusOf(t, p)
	if status.Run == nil || status.Run.Reason == nil {
		t.Fatalf("the run is %s and has no reason, want %s", status.Status, reason)
	}
	if *status.Run.Reason != reason {
		t.Errorf("the run has ended with %s, want %s", *status.Run.Reason, reason)
	}
}

func wantWait(t *testing.T, p *Proc, reason string) {
	t.Helper()
	time.Sleep(time.Minute)
	if waiting := statusOf(t, p).Waiting; waiting == nil || waiting.Reason != reason {
		t.Fatalf("the run waits with %+v, want %s", waiting, reason)
	}
}

func TestReasonsOfFailedRuns(t *testing.T) {
	tiertest.Slow(t)
	for _, c := range []struct {
		edit func(*upgrade.Config)
		want string
	}{
		{
			edit: func(c *upgrade.Config) { UnreadyAs(c, "1.1.0", "no database") },
			want: api.ReasonPutBack,
		},
		{
			edit: func(c *upgrade.Config) {
				c.Drain = func(context.Context) (func(), error) { return nil, errBroken }
			},
			want: api.ReasonDrainFailed,
		},
		{
			edit: func(c *upgrade.Config) {
				c.Restart.Restart = func(context.Context, string) error { return errBroken }
			},
			want: api.ReasonRestartFailed,
		},
		{
			edit: func(c *upgrade.Config) {
				c.StartLimit = -1 // no automatic rollback
				c.MemberTimeout = 3 * time.Minute
				UnreadyAs(c, "1.1.0", "no database")
			},
			want: api.ReasonMemberTimeout,
		},
	} {
		InBubble(t, c.want, func(t *testing.T) {
			f := NewClusterWith(t, c.edit, "m1")
			f.Start("m1", api.StartOptions{})
			f.Ends()
			wantEnd(t, f.At("m1"), c.want)
		})
	}

	InBubble(t, api.ReasonNoWayBack, func(t *testing.T) {
		machine := Swapped(t)
		for range 6 { // the new binary migrates the data, and crashes
			started, err := machine.Start()
			if err != nil {
				t.Fatal(err)
			}
			if err := started.NoWayBack(t.Context()); err != nil {
				t.Fatal(err)
			}
			GuardOf(started).Trial.End()
		}

		proc := machine.Boot()
		defer proc.End()
		if _, err := proc.EndOfRun(); err != nil {
			t.Fatal(err)
		}
		wantEnd(t, proc, api.ReasonNoWayBack)
	})

	InBubble(t, api.ReasonLeaderFailed, func(t *testing.T) {
		failsAsNewLeader := func(r *Replica) (sent bool, err error) {
			if r.New {
				return r.Leads, errBroken
			}
			return r.Leads, nil
		}
		f := NewReplicated(t, App{Request: failsAsNewLeader}, "m1", "m2", "m3")
		f.Start("m1", api.StartOptions{})
		if ending := f.Settles(); ending.Reason != api.ReasonLeaderFailed {
			t.Errorf("the run has ended with %q: %s", ending.Reason, ending.Text)
		}
	})
}

func TestReasonsOfRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		f := NewCluster(t, "m1")
		start := func(options api.StartOptions) error {
			_, err := f.At("m1").Start(ctx, options)
			return err
		}
		stage := func(version string) error {
			_, err := f.At("m1").Stage(ctx, bytes.NewReader(Packed(t, version)), api.StageOptions{})
			return err
		}
		rollBack := func() error {
			_, err := f.At("m1").Rollback(ctx, api.RollbackOptions{})
			return err
		}
		commit := func() error { return f.At("m1").Commit(ctx, api.CommitOptions{}) }

		RefusedFor(t, start(api.StartOptions{}), api.ReasonNothingStaged)
		RefusedFor(t, rollBack(), api.ReasonNoPrevious)
		RefusedFor(t, commit(), api.ReasonNothingToCommit)

		f.Must(stage("1.1.0"))
		RefusedFor(t, stage("1.2.0"), api.ReasonAlreadyStaged)
		RefusedFor(t, start(api.StartOptions{Plan: "another"}), api.ReasonPlanChanged)

		f.Must(start(api.StartOptions{}))
		time.Sleep(8 * time.Second) // into the trial
		RefusedFor(t, stage("1.2.0"), api.ReasonRunInProgress)

		f.Ends()
		f.Must(f.At("m1").Config.Started.NoWayBack(ctx))
		RefusedFor(t, rollBack(), api.ReasonDataNotReadable)

		f.Must(commit())
		f.Rest()
		RefusedFor(t, rollBack(), api.ReasonCommitted)
	})
}

func TestReasonsOfWaits(t *testing.T) {
	InBubble(t, "a busy member delays a run", func(t *testing.T) {
		f := NewClusterWith(t, alwaysBusy, "m1")
		f.Start("m1", api.StartOptions{})
		wantWait(t, f.At("m1"), api.ReasonMemberBusy)

		f.Must(f.At("m1").Unstage(t.Context(), api.UnstageOptions{}))
		f.Rest()
		history, err := f.At("m1").History(t.Context())
		f.Must(err)
		if len(history) != 1 || history[0].Reason != api.ReasonCancelled {
			t.Errorf("the history is %+v, want one run with %s", history, api.ReasonCancelled)
		}
	})

	InBubble(t, "a busy member delays its drain", func(t *testing.T) {
		f := NewClusterWith(t, alwaysBusy, "m1", "m2", "m3")
		RefusedFor(t, f.At("m2").Drain(t.Context(), api.DrainOptions{Member: "m2"}), api.ReasonDrainPending)
	})

	InBubble(t, "a member is not ready", func(t *testing.T) {
		var unready atomic.Bool
		f := NewClusterWith(t, func(c *upgrade.Config) {
			c.Ready = func(context.Context) error {
				if unready.Load() && c.Started.Identity.Version == "1.0.0" {
					return errBroken
				}
				return nil
			}
		}, "m1", "m2", "m3")
		f.Once(InState("m2", tracking.Accepted), func() { unready.Store(true) })
		f.Start("m1", api.StartOptions{})
		wantWait(t, f.At("m1"), api.ReasonServerNotReady)
	})

	InBubble(t, "a member is lost", func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Once(InState("m2", tracking.Accepted), func() {
			f.SetDowntime(24 * time.Hour)
			f.At("m3").Kill(ErrKilled)
		})
		f.Start("m1", api.StartOptions{})
		wantWait(t, f.At("m1"), api.ReasonMemberUnhealthy)

		_, err := f.At("m1").Retry(t.Context(), api.RetryOptions{Forget: []string{"m3"}})
		f.Must(err)
		wantWait(t, f.At("m1"), api.ReasonQuorumAtRisk)
	})

	InBubble(t, "the database loses commits", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		f.Begin("a", "1.1.0")
		f.Until(InState("b", tracking.Rejoining))
		restore := f.Backend.Backup()
		f.Until(InState("c", tracking.Rejoining))
		restore()
		wantWait(t, f.At("a"), api.ReasonCommitsLost)
	})
}

func alwaysBusy(c *upgrade.Config) {
	c.Busy = func(context.Context) string { return "a backup is running" }
}

// A refusal names the failed check by its constant, and the same constant skips it.
func TestSkipFailedCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewClusterWith(t, func(c *upgrade.Config) { UnreadyAs(c, "1.0.0", "no database") }, "m1")
		Stage(t, f.At("m1"), "1.1.0")

		_, err := f.At("m1").Start(t.Context(), api.StartOptions{})
		refusal := RefusedFor(t, err, api.ReasonPrerequisiteFailed)
		if !slices.ContainsFunc(refusal.Checks, func(c api.Check) bool { return c.ID == api.CheckServerReady }) {
			t.Errorf("the failed checks are %+v, want %s", refusal.Checks, api.CheckServerReady)
		}

		// The ID of a check that does not exist, or cannot be skipped, would be refused.
		skip := []string{
			api.CheckServerReady,
			api.CheckFailedBefore,
			api.CheckWithdrawn,
			api.CheckRestartPolicy,
			api.CheckNextUpgrade,
		}
		_, err = f.At("m1").Start(t.Context(), api.StartOptions{Skip: skip})
		f.Must(err)
		if run := f.Ends(); run.Status != tracking.Finished {
			t.Errorf("the run is %s: %s", run.Status, run.FinalState)
		}
	})
}
