package events_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// An endedRecorder provides an Ended hook for each member, and records the calls.
type endedRecorder struct {
	mu      sync.Mutex
	heard   []string // "member result id"
	calls   []time.Time
	refuse  int                                        // how many of the next calls fail
	respond func(ctx context.Context, id string) error // overrides the hook's result; may be nil
}

func (e *endedRecorder) hook(c *Config) {
	id := string(c.Cluster.Self())
	c.Ended = func(ctx context.Context, end Ending) error {
		e.mu.Lock()
		e.calls = append(e.calls, time.Now())
		refuse, respond := e.refuse > 0, e.respond
		e.refuse--
		e.mu.Unlock()
		if refuse {
			return errors.New("nobody answers")
		}
		if respond != nil {
			if err := respond(ctx, id); err != nil {
				return err
			}
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		e.heard = append(e.heard, fmt.Sprintf("%s %s %s", id, end.Result, end.ID))
		return nil
	}
}

func (e *endedRecorder) all() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.heard)
}

func (e *endedRecorder) want(t *testing.T, want ...string) {
	t.Helper()
	if got := e.all(); !slices.Equal(got, want) {
		t.Errorf("heard %q, want %q", got, want)
	}
}

// The coordinator delivers a run's result once. The delivery is recorded, so processes that start later do not repeat
// it.
func TestEndedIsDeliveredOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var e endedRecorder
		f := NewClusterWith(t, e.hook, "m1", "m2", "m3")
		r := f.UpgradesTo("1.1.0")
		leader := f.Leader()
		time.Sleep(time.Minute)
		synctest.Wait()
		e.want(t, leader+" finished "+r.ID)
		if notified := f.Machines["m1"].Run().Told; notified != r.ID {
			t.Errorf("the record says %q", notified)
		}
		f.Restart()
		e.want(t, leader+" finished "+r.ID)
	})
}

// While the hook fails, the current coordinator retries with backoff.
func TestEndedIsRetried(t *testing.T) {
	tiertest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		e := endedRecorder{refuse: 1 << 30}
		f := NewClusterWith(t, e.hook, "m1", "m2", "m3")
		r := f.UpgradesTo("1.1.0")
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		e.mu.Lock()
		calls := e.calls
		e.mu.Unlock()
		if len(calls) < 10 || len(calls) > 25 {
			t.Errorf("%d calls in two hours", len(calls))
		}
		for i := 2; i < len(calls); i++ {
			before, now := calls[i-1].Sub(calls[i-2]), calls[i].Sub(calls[i-1])
			if now < before || now > 10*time.Minute {
				t.Errorf("call %d comes %v after the one before, and that came after %v", i, now, before)
			}
		}
		next := "m1"
		if f.Leader() == next {
			next = "m2"
		}
		f.Sim.Lead(cluster.MemberID(next))
		time.Sleep(time.Minute) // the new coordinator tries, and fails too
		e.mu.Lock()
		e.refuse = 0
		e.mu.Unlock()
		time.Sleep(time.Hour)
		synctest.Wait()
		e.want(t, next+" finished "+r.ID)
	})
}

// If a process dies after calling the hook but before recording that, the next process delivers the same result with
// the same ID. A call that hangs times out.
func TestEndedAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var e endedRecorder
		m := NewMachine(t)
		m.Edit = e.hook
		hung := 0
		e.respond = func(ctx context.Context, id string) error {
			if hung++; hung == 1 {
				<-ctx.Done()
				return context.Cause(ctx)
			}
			if hung == 2 { // the next write records the delivery
				m.Crash, m.After = int(m.Ops.Load())+1, false
			}
			return nil
		}
		p := m.Boot()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		p = m.Boot()
		r, err := p.EndOfRun()
		if err != nil {
			t.Fatal(err)
		}
		select {
		case <-p.Ended:
		case <-time.After(time.Hour):
			t.Fatal("the end was never noted")
		}
		if m.Killed.Load() != 1 || m.Run().Told != "" {
			t.Fatalf("it has died %d times; told: %q", m.Killed.Load(), m.Run().Told)
		}
		p = m.Boot()
		time.Sleep(time.Minute)
		synctest.Wait()
		e.want(t, "m1 finished "+r.ID, "m1 finished "+r.ID)
		if notified := m.Run().Told; notified != r.ID {
			t.Errorf("the record says %q", notified)
		}
		p.End()
	})
}

// A cancelled run is removed from the record at once, but its result is still delivered.
func TestEndedCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := endedRecorder{refuse: 3}
		f := NewClusterWith(t, e.hook, "m1", "m2", "m3")
		f.UpgradePartly("1.1.0")
		before := f.Machines["m1"].Run()
		time.Sleep(time.Hour)
		synctest.Wait()
		e.want(t, "m1 cancelled "+before.ID)
		if after := f.Machines["m1"].Run(); after.Rev != before.Rev {
			t.Errorf("written after it was removed: revision %d, then %d", before.Rev, after.Rev)
		}
	})
}

// A notification is not retried once the hook returns ErrGivenUp.
func TestEndedGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var e endedRecorder
		e.respond = func(context.Context, string) error { return fmt.Errorf("gone: %w", ErrGivenUp) }
		f := NewClusterWith(t, e.hook, "m1")
		r := f.UpgradesTo("1.1.0")
		time.Sleep(time.Hour)
		synctest.Wait()
		if n := len(e.calls); n != 1 || f.Machines["m1"].Run().Told != r.ID {
			t.Errorf("%d calls, told %q", n, f.Machines["m1"].Run().Told)
		}
	})
}
