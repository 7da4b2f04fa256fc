package events_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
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

// A receiver is behind both hooks of all members.
type receiver struct {
	mu    sync.Mutex
	err   error // its answer
	calls int
	taken []string // type and reason
	texts []string
	ids   []string
}

func (r *receiver) hooks(c *Config) {
	c.Ended = func(_ context.Context, e Ending) error { return r.take(e.ID, e.Kind+" "+e.Result, e.Text) }
	c.Notify = func(_ context.Context, n Notice) error {
		return r.take(n.ID, strings.TrimSpace(n.Type+" "+n.Reason), n.Text)
	}
}

func (r *receiver) take(id, what, text string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls++
	if r.err == nil {
		r.taken, r.texts, r.ids = append(r.taken, what), append(r.texts, text), append(r.ids, id)
	}
	return r.err
}

// answer sets the answer, and returns how many calls there were so far.
func (r *receiver) answer(err error) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = err
	return r.calls
}

// want waits, checks the delivered notifications, and returns their texts.
func (r *receiver) want(t *testing.T, after time.Duration, want ...string) string {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.taken, want) || len(slices.Compact(slices.Sorted(slices.Values(r.ids)))) != len(want) {
		t.Errorf("taken %q with the IDs %q, want %q", r.taken, r.ids, want)
	}
	return strings.Join(r.texts, "\n")
}

func TestNoMessageIsLost(t *testing.T) {
	tiertest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		r := receiver{err: errors.New("away")}
		f := NewClusterWith(t, r.hooks, "m1", "m2", "m3")
		f.MustUpgrade("1.1.0")
		f.MustRollBackTo("1.0.0")
		f.Unstage()
		f.UpgradePartly("1.2.0")
		f.Restart()
		f.Sim.Lead("m3")
		time.Sleep(time.Minute)
		r.answer(nil)
		all := []string{"upgrade.started", "upgrade finished", "upgrade.started", "rollback finished",
			"upgrade.started", "upgrade cancelled"}
		if texts := r.want(t, 11*time.Minute, all...); !strings.Contains(texts, "\ncancelled") || strings.Contains(texts, "failed") {
			t.Error(texts)
		}
		f.Restart()
		r.want(t, time.Minute, all...)
	})
}

// The coordinator has no hook, so only the member that removes the run can queue its result.
func TestRemovingARunQueuesItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r receiver
		f := NewClusterWith(t, func(c *Config) {
			if r.hooks(c); c.Cluster.Self() != "m1" {
				c.Ended = nil
			}
			c.Notify = nil
		}, "m1", "m2", "m3")
		f.MustUpgrade("1.1.0") // m1 was the leader, and has transferred leadership
		f.Unstage()
		r.want(t, time.Minute)
		f.Sim.Lead("m1")
		r.want(t, time.Minute, "upgrade finished")
	})
}

func TestNewHookGetsNoFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r receiver
		f := NewCluster(t, "m1")
		f.MustUpgrade("1.1.0")
		f.MustUpgrade("1.2.0")
		if data, _, _ := f.Record.Load(f.Ctx, "outbox"); len(data) > 0 {
			t.Errorf("written without a hook: %s", data)
		}
		f.Machines["m1"].Edit = r.hooks
		f.Restart()
		r.want(t, time.Minute, "upgrade finished")
	})
}

// A result that the run records as delivered is not sent again.
func TestDeliveredResultLeavesOutbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := receiver{err: errors.New("away")}
		f := NewClusterWith(t, r.hooks, "m1")
		f.MustUpgrade("1.1.0")
		data, rev, err := f.Record.Load(f.Ctx, runstate.KeyRun)
		f.Must(err)
		notified := fmt.Appendf(nil, `{"told":%q,`, f.Machines["m1"].Run().ID)
		_, err = f.Record.Swap(f.Ctx, runstate.KeyRun, rev, bytes.Replace(data, []byte("{"), notified, 1))
		f.Must(err)
		synctest.Wait()
		r.answer(nil)
		r.want(t, time.Minute, "upgrade.started")
	})
}

func TestNotifiesOfManualIntervention(t *testing.T) {
	tiertest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		var r receiver
		f := NewClusterWith(t, r.hooks, "m1", "m2", "m3")
		f.Start("m1", StartOptions{By: "jane", PauseAfter: 1, Note: tracking.Note{Reason: "CHG-1"}})
		want := []string{"upgrade.started", "upgrade.waiting Paused"}
		if texts := r.want(t, time.Minute, want...); !strings.Contains(texts, "upgrade from 1.0.0 to 1.1.0 started by jane (CHG-1)") {
			t.Error(texts)
		}
		f.Sim.Lead("m3")
		r.want(t, time.Minute, want...)

		f.Sim.SetHealthy("m2", false)
		f.Must(f.At("m1").Resume(f.Ctx, api.PauseOptions{}))
		r.want(t, time.Minute, want...) // it may only be restarting
		want = append(want, "upgrade.waiting MemberUnhealthy")
		r.want(t, 2*time.Minute, want...)

		f.Must(f.At("m1").Pause(f.Ctx, api.PauseOptions{}))
		r.want(t, time.Minute, append(want, "upgrade.waiting Paused")...)
	})
}

func TestFailedProbeIsNotified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r receiver
		f := NewClusterWith(t, r.hooks, "m1", "m2", "m3")
		r.answer(errors.New("away"))
		bad := PackedAs(t, "1.1.0", "#!/bin/sh\necho password=hunter2 >&2\nexit 3\n")
		_, err := f.At("m2").Stage(f.Ctx, bytes.NewReader(bad), api.StageOptions{Size: -1})
		f.Must(err)
		for _, id := range []string{"m2", "m3"} { // neither coordinates
			if _, err := f.At(id).Start(f.Ctx, StartOptions{}); err == nil {
				t.Fatal("it was started")
			}
		}
		r.want(t, time.Hour)
		if calls := r.answer(nil); calls > 15 {
			t.Errorf("%d calls in an hour", calls)
		}
		text := r.want(t, time.Hour, "upgrade.refused PrerequisiteFailed")
		if !strings.Contains(text, "on m2") || strings.Contains(text, "hunter2") {
			t.Error(text)
		}
	})
}

type slowDown time.Duration

func (slowDown) Error() string               { return "429" }
func (s slowDown) RetryAfter() time.Duration { return time.Duration(s) }

func TestRetryAfterHoldsAllMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := receiver{err: slowDown(24 * time.Hour)}
		f := NewClusterWith(t, r.hooks, "m1")
		f.MustUpgrade("1.1.0")
		r.answer(nil)
		Stage(t, f.At("m1"), "1.2.0") // without the requested delay, this change would cause a retry
		r.want(t, 55*time.Minute)
		r.want(t, 10*time.Minute, "upgrade.started", "upgrade finished")
	})
}
