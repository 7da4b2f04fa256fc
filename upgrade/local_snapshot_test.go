package upgrade_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A snapshot is available before Run, follows the record, and includes the result of this member's turn.
func TestSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		if s := f.At("m2").Snapshot(); s.Product != "kvd" || s.Version != "1.0.0" || s.Run.ID != "" || s.Last != nil || s.Previous != "" {
			t.Errorf("nothing is staged: %+v", s)
		}
		f.MustUpgrade("1.1.0")
		run := f.Machines["m1"].Run()
		for id := range f.Machines {
			s := f.At(id).Snapshot()
			if s.Version != "1.1.0" || s.Run.ID != run.ID || s.Run.Status != tracking.Finished || s.Previous != "1.0.0" || s.Rejected != 0 || !s.Failing.IsZero() || !s.PutBack.IsZero() {
				t.Errorf("%s after the run: %+v", id, s)
			}
			if s.Last == nil || s.Last.Run != run.ID || s.Last.State != tracking.Done || s.Last.Took <= 0 {
				t.Errorf("%s tells of its last turn: %+v", id, s.Last)
			}
		}
	})
}

// unhealthyAs1_1 makes version 1.1.0 unhealthy, so that it is rolled back at its deadline.
func unhealthyAs1_1(c *Config) {
	c.ConfirmTimeout = 10 * time.Minute
	if c.Started.Identity.Version == "1.1.0" {
		c.Ready = func(context.Context) error { return errors.New("the port is taken") }
	}
}

// Every member reports the rollback deadline of a binary on trial to the second, and the rollback happens then.
func TestRollbackDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewClusterWith(t, unhealthyAs1_1, "m1", "m2", "m3")
		f.Start("m1", StartOptions{})
		time.Sleep(3 * time.Minute)
		synctest.Wait()
		due := f.At("m2").Snapshot().PutBack
		if left := time.Until(due); left < 7*time.Minute || left > 8*time.Minute {
			t.Fatalf("m2 is put back in %v", left)
		}
		for id := range f.Machines {
			s, err := f.At(id).Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range s.Members {
				if on := m.ID == "m2"; on != (m.PutBackAt != nil) || on && !m.PutBackAt.Equal(due.Truncate(time.Second)) {
					t.Errorf("%s says that %s is put back at %v, want %v", id, m.ID, m.PutBackAt, due)
				}
			}
			if id != "m2" && !f.At(id).Snapshot().PutBack.IsZero() {
				t.Errorf("%s is not on trial", id)
			}
		}
		time.Sleep(time.Until(due) - time.Second)
		synctest.Wait()
		if got := f.Machines["m2"].Installed(); got != "1.1.0" {
			t.Errorf("m2 has %s a second before", got)
		}
		f.Ends()
		synctest.Wait()
		if since := time.Since(due); since > 10*time.Second {
			t.Errorf("the run has ended %v after that", since)
		}
		if s := f.At("m2").Snapshot(); s.Version != "1.0.0" || s.Rejected != 1 || !s.PutBack.IsZero() {
			t.Errorf("m2 is back: %+v", s)
		}
	})
}

// Each call of StillStarting extends the deadline. Other members learn of it at most once a minute.
func TestStillStartingExtendsRollbackDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewClusterWith(t, unhealthyAs1_1, "m1", "m2", "m3")
		f.Start("m1", StartOptions{})
		time.Sleep(time.Minute)
		synctest.Wait()
		rev := func() tracking.Revision {
			_, rev, err := f.Record.Load(t.Context(), runstate.MemberKey("m2"))
			if err != nil {
				t.Fatal(err)
			}
			return rev
		}
		writes, last := 0, rev()
		for range 5 * 60 {
			f.At("m2").Guard.StillStarting()
			time.Sleep(time.Second)
			synctest.Wait()
			if now := rev(); now != last {
				writes, last = writes+1, now
			}
		}
		if writes < 4 || writes > 5 {
			t.Errorf("%d writes in five minutes", writes)
		}
		s, err := f.At("m1").Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		own := time.Until(f.At("m2").Snapshot().PutBack)
		if reported := time.Until(*s.Members[1].PutBackAt); own < 9*time.Minute || reported < own-time.Minute || reported > own {
			t.Errorf("m2 is put back in %v, and m1 says in %v", own, reported)
		}
	})
}

// An unreachable record does not block Snapshot, and is reported in it.
func TestSnapshotOutOfReach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Bool
		m := NewMachine(t)
		m.Edit = func(c *Config) { c.Tracking = hanging{c.Tracking, &hangs} }
		p := m.Boot()
		defer p.End()
		Stage(t, p, "1.1.0")
		synctest.Wait()
		hangs.Store(true)
		begin := time.Now()
		p.Wake()
		time.Sleep(time.Minute)
		synctest.Wait()
		asked := time.Now()
		s := p.Snapshot()
		if took := time.Since(asked); took > 0 {
			t.Errorf("it took %v", took)
		}
		if s.Run.Status != tracking.Staged || s.Failing.Sub(begin) != hangTime {
			t.Errorf("status %q, out of reach %v after it was", s.Run.Status, s.Failing.Sub(begin))
		}
		hangs.Store(false)
		time.Sleep(time.Minute)
		synctest.Wait()
		if s := p.Snapshot(); !s.Failing.IsZero() {
			t.Errorf("out of reach since %v", s.Failing)
		}
	})
}

// hangTime is how long a hanging store takes to fail.
const hangTime = 3 * time.Second

type hanging struct {
	tracking.Store
	hangs *atomic.Bool
}

func (h hanging) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	if h.hangs.Load() {
		select {
		case <-time.After(hangTime):
			return nil, "", errors.New("no leader")
		case <-ctx.Done():
			return nil, "", context.Cause(ctx)
		}
	}
	return h.Store.Load(ctx, key)
}
