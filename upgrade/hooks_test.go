package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A stuckHook ignores its context, and returns only after release or at the end of the test.
type stuckHook struct {
	calls    atomic.Int32
	released context.Context
	release  context.CancelFunc
}

func newStuckHook(t *testing.T) *stuckHook {
	h := &stuckHook{}
	h.released, h.release = context.WithCancel(t.Context())
	return h
}

func (h *stuckHook) call(context.Context) error {
	h.calls.Add(1)
	<-h.released.Done()
	return nil
}

// committedWith returns a cluster that has just committed 1.1.0, with hook as the Committed hook of one member.
func committedWith(t *testing.T, member string, hook func(context.Context) error, ids ...string) *Cluster {
	f := Upgraded(t, ids...)
	f.Sim.Lead("m1")
	f.At(member).Reconfigure(func(c *Config) { c.Committed = hook })
	f.Must(f.At("m1").Commit(t.Context(), api.CommitOptions{}))
	time.Sleep(time.Minute)
	f.Out = nil
	return f
}

func statusAt(t *testing.T, p *Proc) Status {
	t.Helper()
	s, err := p.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func wantCommitWait(t *testing.T, w *tracking.Waiting, member string) {
	t.Helper()
	if w == nil || w.Reason != reasons.Committing || w.Member != member {
		t.Fatalf("waits for %+v, want the Committed hook of %s", w, member)
	}
}

func wantRestarted(f *Cluster, want string) {
	f.T.Helper()
	if got := strings.Join(f.Out, " "); got != want {
		f.T.Fatalf("restarted %q, want %q", got, want)
	}
}

// drainWithin20Seconds repeats the request as the command does, and returns the last answer.
func drainWithin20Seconds(p *Proc) (err error) {
	for range 20 {
		time.Sleep(time.Second)
		err = p.Drain(p.Ctx, api.DrainOptions{})
		if err == nil {
			break
		}
	}
	return err
}

func TestStatusShowsARunningCommittedHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const want = "m2 is still running its Committed hook"
		hook := newStuckHook(t)
		f := committedWith(t, "m2", hook.call, "m1", "m2", "m3")
		findingsAt := func(id string) string {
			s := statusAt(t, f.At(id))
			return fmt.Sprint(situation.Of(&s, s.ObservedAt).Findings)
		}

		for _, id := range []string{"m1", "m2"} {
			if got := findingsAt(id); !strings.Contains(got, want) {
				t.Errorf("%s has the findings %s, want %q", id, got, want)
			}
		}

		hook.release()
		f.Rest()
		if got := findingsAt("m1"); strings.Contains(got, want) {
			t.Errorf("after the hook has returned, the findings are %s", got)
		}
	})
}

// The leader's loop has to go on, or the others would get no turn.
func TestUpgradeWaitsForTheCommittedHook(t *testing.T) {
	tiertest.Slow(t)
	tests := []struct {
		name       string
		members    []string
		options    StartOptions
		wantBefore string // the restarts while the hook of m1 runs
		wantAfter  string
	}{
		{name: "standalone", members: []string{"m1"}, wantBefore: "", wantAfter: "m1"},
		{name: "the leader", members: []string{"m1", "m2", "m3"}, wantBefore: "m2 m3", wantAfter: "m2 m3 m1"},
		{
			name: "although the check busy is skipped", members: []string{"m1"},
			options: StartOptions{Skip: []string{api.CheckBusy}}, wantBefore: "", wantAfter: "m1",
		},
	}
	for _, test := range tests {
		InBubble(t, test.name, func(t *testing.T) {
			hook := newStuckHook(t)
			f := committedWith(t, "m1", hook.call, test.members...)

			Stage(t, f.At("m1"), "1.2.0")
			_, err := f.At("m1").Start(t.Context(), test.options)
			f.Must(err)
			time.Sleep(10 * time.Minute)
			wantCommitWait(t, statusAt(t, f.At("m1")).Waiting, "m1")
			wantRestarted(f, test.wantBefore)

			hook.release()
			if run := f.Ends(); run.Status != tracking.Finished {
				t.Fatalf("ended %s: %s", run.Status, run.FinalState)
			}
			wantRestarted(f, test.wantAfter)
			if n := hook.calls.Load(); n != 1 {
				t.Errorf("the hook was called %d times, want once", n)
			}
		})
	}
}

func TestUpgradeThatWaitsForTheCommittedHookCanBeCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := committedWith(t, "m1", newStuckHook(t).call, "m1")
		Stage(t, f.At("m1"), "1.2.0")
		_, err := f.At("m1").Start(t.Context(), StartOptions{})
		f.Must(err)
		time.Sleep(time.Minute)

		f.Must(f.At("m1").Unstage(t.Context(), api.UnstageOptions{}))

		f.Rest()
		if s := statusAt(t, f.At("m1")); s.Status == string(tracking.Working) {
			t.Errorf("the run still waits for %+v", s.Waiting)
		}
		wantRestarted(f, "")
	})
}

func TestRestartWaitsForTheCommittedHook(t *testing.T) {
	tiertest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		hook := newStuckHook(t)
		f := committedWith(t, "m2", hook.call, "m1", "m2", "m3")

		_, err := f.At("m1").Restart(t.Context(), api.RestartOptions{Members: []string{"m2"}})
		f.Must(err)
		time.Sleep(10 * time.Minute)
		wantCommitWait(t, statusAt(t, f.At("m3")).RollingRestart.Waiting, "m2")
		wantRestarted(f, "")

		hook.release()
		time.Sleep(time.Minute)
		wantRestarted(f, "m2")
	})
}

func TestDrainWaitsForTheCommittedHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hook := newStuckHook(t)
		f := committedWith(t, "m2", hook.call, "m1", "m2", "m3")

		refusal := RefusedFor(t, drainWithin20Seconds(f.At("m2")), reasons.DrainPending)
		if !strings.Contains(refusal.Message, "Committed hook") {
			t.Errorf("the refusal says %q, want the hook as its cause", refusal.Message)
		}

		hook.release()
		f.Must(drainWithin20Seconds(f.At("m2")))
	})
}

func TestCatchUpWaitsForTheCommittedHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hook := newStuckHook(t)
		f := NewServers(t, func(id string, c *Config) {
			c.MemberTimeout = 2 * time.Minute
			if id == "c" {
				c.Committed = hook.call
			}
		}, "a", "b", "c")
		f.Upgrade("a", "1.1.0")
		if err := f.At("a").Commit(f.Ctx, api.CommitOptions{}); err != nil {
			t.Fatal(err)
		}
		f.Rest(time.Minute)

		// The member misses the next upgrade, and so is behind its fleet.
		f.Link("c").SetAway(true)
		f.Rest(time.Minute)
		f.Upgrade("a", "1.2.0")
		f.Link("c").SetAway(false)
		f.Rest(5 * time.Minute)
		f.Have("a 1.2.0, b 1.2.0, c 1.1.0")
		if got := f.Status("a", "c").Behind; !strings.Contains(got, "Committed hook") {
			t.Errorf("c is behind because %q, want its hook as the cause", got)
		}

		hook.release()
		f.Rest(5 * time.Minute)
		f.Have("a 1.2.0, b 1.2.0, c 1.2.0")
	})
}

// The restart may be the fix.
func TestFailingCommittedHookAllowsARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failsSlowly := func(ctx context.Context) error {
			<-ctx.Done()
			return errors.New("the migration has failed")
		}
		f := committedWith(t, "m2", failsSlowly, "m1", "m2", "m3")

		_, err := f.At("m1").Restart(t.Context(), api.RestartOptions{Members: []string{"m2"}})
		f.Must(err)

		time.Sleep(time.Minute)
		wantRestarted(f, "m2")
	})
}

// The machine of a drained member may be stopped at any moment.
func TestCommittedHookIsNotRetriedOnADrainedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		fails := func(context.Context) error {
			calls.Add(1)
			return errors.New("the migration has failed")
		}
		f := committedWith(t, "m2", fails, "m1", "m2", "m3")
		f.Must(drainWithin20Seconds(f.At("m2")))
		before := calls.Load()

		time.Sleep(time.Minute)
		if n := calls.Load() - before; n != 0 {
			t.Errorf("the hook was called %d times after the drain, want 0", n)
		}

		f.Must(f.At("m2").Unstage(t.Context(), api.UnstageOptions{}))
		time.Sleep(time.Minute)
		if calls.Load() == before {
			t.Error("the hook was not called again after the drain was cancelled")
		}
	})
}

func TestCommittedHookOutlastsTheNextStaging(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repaired atomic.Bool
		var successes atomic.Int32
		hook := func(context.Context) error {
			if !repaired.Load() {
				return errors.New("the migration has failed")
			}
			successes.Add(1)
			return nil
		}
		f := committedWith(t, "m2", hook, "m1", "m2", "m3")
		Stage(t, f.At("m1"), "1.2.0")
		time.Sleep(time.Minute)

		repaired.Store(true)
		time.Sleep(time.Minute)

		if n := successes.Load(); n != 1 {
			t.Errorf("the hook has succeeded %d times, want once", n)
		}
	})
}

func TestShutdownWaitsForTheCommittedHook(t *testing.T) {
	tests := []struct {
		name      string
		hookTakes time.Duration // from the start of the shutdown
		want      time.Duration
	}{
		{name: "until it returns", hookTakes: 20 * time.Second, want: 20 * time.Second},
		{name: "for at most StopTimeout", hookTakes: time.Hour, want: 30 * time.Second},
	}
	for _, test := range tests {
		InBubble(t, test.name, func(t *testing.T) {
			hook := newStuckHook(t)
			p := committedWith(t, "m1", hook.call, "m1").At("m1")
			defer time.AfterFunc(test.hookTakes, hook.release).Stop()
			began := time.Now()

			p.End()

			if took := time.Since(began); took != test.want {
				t.Errorf("Run returned after %v, want %v", took, test.want)
			}
		})
	}
}

func TestAbandonedHookIsNotCalledAgain(t *testing.T) {
	tests := []struct {
		name    string
		install func(*Config, *stuckHook)
		provoke func(*Cluster) // makes the engine need the hook
	}{
		{
			name: "Readable",
			install: func(c *Config, h *stuckHook) {
				c.Readable = func(ctx context.Context, _ string) error { return h.call(ctx) }
			},
			provoke: func(f *Cluster) { _, _ = f.At("m1").Rollback(f.T.Context(), api.RollbackOptions{}) },
		},
		{
			name:    "Startable",
			install: func(c *Config, h *stuckHook) { c.Startable = h.call },
			provoke: func(f *Cluster) { _, _ = f.At("m1").Restart(f.T.Context(), api.RestartOptions{}) },
		},
	}
	for _, test := range tests {
		InBubble(t, test.name, func(t *testing.T) {
			hook := newStuckHook(t)
			f := Upgraded(t, "m1")
			f.Machines["m1"].Edit = func(c *Config) { test.install(c, hook) }
			f.At("m1").Kill(ErrKilled) // the next process has the hook
			time.Sleep(time.Minute)

			for range 3 {
				test.provoke(f)
				time.Sleep(time.Minute)
			}

			if n := hook.calls.Load(); n != 1 {
				t.Errorf("%d calls are running, want 1", n)
			}
		})
	}
}
