package health_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
)

// Many callers share one call of the hook, which is repeated when its result is old.
func TestReadyIsCheap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		var unready atomic.Bool
		m := NewMachine(t)
		m.Edit = func(c *Config) {
			c.Ready = func(ctx context.Context) error {
				calls.Add(1)
				if limit, ok := ctx.Deadline(); !ok || time.Until(limit) > limits.ReadyTimeout {
					t.Error("the hook has more than its time")
				}
				if unready.Load() {
					return errors.New("no database")
				}
				return nil
			}
		}
		p := m.Boot()
		defer p.End()
		synctest.Wait()
		for range 100 {
			r, err := p.PeerReport(t.Context())
			if err != nil || !r.Ready || r.Member != "m1" || r.Boot == "" || r.Version != "1.0.0" || r.Program == "" {
				t.Fatalf("%+v, %v", r, err)
			}
		}
		if n := calls.Load(); n != 1 {
			t.Errorf("the hook was called %d times", n)
		}
		unready.Store(true)
		time.Sleep(health.MaxAge)
		r, err := p.PeerReport(t.Context())
		if err != nil || r.Ready || r.Trouble != "no database" {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

// A hanging hook is not called again, and does not block callers.
func TestReadyHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		hang := make(chan struct{})
		m := NewMachine(t)
		m.Edit = func(c *Config) {
			c.Ready = func(context.Context) error {
				if calls.Add(1) == 1 {
					<-hang
				}
				return nil
			}
		}
		p := m.Boot()
		defer p.End()
		synctest.Wait()
		for range 3 {
			begin := time.Now()
			r, err := p.PeerReport(t.Context())
			if err != nil || r.Ready || !strings.Contains(r.Trouble, "has not answered") {
				t.Errorf("%+v, %v", r, err)
			}
			if took := time.Since(begin); took >= time.Second {
				t.Errorf("answered after %v", took)
			}
			time.Sleep(health.MaxAge)
		}
		if n := calls.Load(); n != 1 {
			t.Errorf("the hook was called %d times at once", n)
		}
		close(hang)
		synctest.Wait()
		time.Sleep(health.MaxAge) // let the stale result expire
		if r, err := p.PeerReport(t.Context()); err != nil || !r.Ready || calls.Load() != 2 {
			t.Errorf("%+v, %v, %d calls", r, err, calls.Load())
		}
	})
}

// A server whose Orchestrator is not running is not ready, regardless of the application's hook.
func TestReadyNeedsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		p := m.Boot()
		p.End()
		if r, err := p.PeerReport(t.Context()); err != nil || r.Ready || r.Trouble == "" {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

// A member reports the leader only while its observation is fresh.
func TestReportOfTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewMachine(t).Boot()
		defer p.End()
		synctest.Wait()
		if r, err := p.PeerReport(t.Context()); err != nil || r.Leader != "m1" {
			t.Errorf("%+v, %v", r, err)
		}
		time.Sleep(2 * time.Second) // the maximum age of that observation
		if r, err := p.PeerReport(t.Context()); err != nil || r.Leader != "" {
			t.Errorf("%+v, %v", r, err)
		}
	})
}
