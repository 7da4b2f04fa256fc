package upgrade_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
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

// If the new binary never becomes ready, the run fails after MemberTimeout and names the reason.
func TestNeverReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		m, p := Begun(t, func(c *Config) {
			c.StartLimit = -1 // disable automatic rollback
			UnreadyAs(c, "1.1.0", "no database")
		})
		<-p.Ended
		r := m.RunToEnd()
		if r.Status != tracking.Failed || r.Reason != "MemberTimeout" || !strings.Contains(r.FinalState, "no database") {
			t.Fatalf("%s %s %s", r.Status, r.Reason, r.FinalState)
		}
		if took := time.Since(begin); took < time.Hour || took > time.Hour+time.Minute {
			t.Errorf("gave up after %v, the limit is 1h", took)
		}
	})
}

// MemberTimeout does not restart with each process.
func TestBudgetOutlivesProcesses(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		m, p := Begun(t, func(c *Config) {
			c.StartLimit = -1 // disable automatic rollback
			UnreadyAs(c, "1.1.0", "no database")
		})
		<-p.Ended
		begin := time.Now()
		for range 3 {
			p := m.Boot()
			time.Sleep(15 * time.Minute)
			p.End()
		}
		m.RunToEnd()
		if took := time.Since(begin); took < 55*time.Minute || took > 65*time.Minute {
			t.Errorf("gave up after %v, the limit is 1h", took)
		}
	})
}

// A cancellation does not wait for a binary that may never become ready, and a version that was never healthy does not
// bar older ones.
func TestCancelWhileUnhealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, p := Begun(t, func(c *Config) {
			c.StartLimit = -1 // disable automatic rollback
			UnreadyAs(c, "1.1.0", "no database")
		})
		<-p.Ended
		q := m.Boot()
		defer q.End()
		q.Until(t.Context(), func(r runstate.Run) bool { return r.Waiting != nil && r.Waiting.Reason == "ReadyHookNotReady" })
		begin := time.Now()
		if err := q.Unstage(t.Context(), api.UnstageOptions{By: "joe"}); err != nil {
			t.Fatal(err)
		}
		q.Until(t.Context(), func(r runstate.Run) bool { return r.Status == tracking.None })
		if took := time.Since(begin); took > 5*time.Second {
			t.Errorf("cancelled after %v", took)
		}
		if r := m.Run(); r.Reason != "Cancelled" || !strings.Contains(r.FinalState, "m1 1.1.0") ||
			!strings.Contains(m.Transcript(), "no database") {
			t.Errorf("final state %q\n%s", r.FinalState, m.Transcript())
		}
		if floor := q.Trust.Policy().Floor; floor != 0 {
			t.Errorf("the counter floor is %d", floor)
		}
	})
}

// The counter and signature in the record do not affect which releases a machine trusts.
func TestTrustIsLocal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		p := m.Boot()
		Stage(t, p, "1.1.0")
		data, rev, err := m.Record.Load(t.Context(), runstate.KeyRun)
		if err != nil {
			t.Fatal(err)
		}
		r, err := runstate.DecodeRun(data)
		r.Archive.Counter, r.Archive.Unsigned = 1<<60, false
		forged, err2 := r.Encode()
		_, err3 := m.Record.Swap(t.Context(), runstate.KeyRun, rev, forged)
		if err := errors.Join(err, err2, err3); err != nil {
			t.Fatal(err)
		}
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		m.RunToEnd()
		q := m.Boot()
		defer q.End()
		if p := q.Trust.Policy(); p.Floor != 1 || !p.AllowUnsigned {
			t.Errorf("floor %d, unsigned allowed %v", p.Floor, p.AllowUnsigned)
		}
	})
}

// Nothing is staged on a server whose Orchestrator does not run.
func TestNotRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		p := m.Boot()
		p.End()
		_, err := p.Stage(t.Context(), strings.NewReader(string(Packed(t, "1.1.0"))), api.StageOptions{Size: -1})
		WantRefusal(t, err, Unavailable, "NotRunning")
		_, err = p.Start(t.Context(), StartOptions{})
		WantRefusal(t, err, Unavailable, "NotRunning")
	})
}

// MinHealthy starts over whenever the new binary is unhealthy.
func TestFlapping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var healthy atomic.Bool
		m, p := Begun(t, func(c *Config) {
			c.Ready = func(context.Context) error {
				if c.Started.Identity.Version == "1.1.0" && !healthy.Load() {
					return errors.New("overloaded")
				}
				return nil
			}
		})
		<-p.Ended
		healthy.Store(true)
		begin := time.Now()
		q := m.Boot()
		defer q.End()
		time.Sleep(9 * time.Second)
		healthy.Store(false)
		time.Sleep(time.Second)
		healthy.Store(true)
		if r, err := q.EndOfRun(); err != nil || r.Status != tracking.Finished {
			t.Fatalf("%s %v", r.Status, err)
		}
		if took := time.Since(begin); took < 20*time.Second || took > 21*time.Second {
			t.Errorf("accepted after %v: 9s, then a second of trouble, then 10s", took)
		}
	})
}

// A cancellation in any state of the turn leaves one complete binary and no other files, and reports which binary.
func TestCancel(t *testing.T) {
	for _, state := range []tracking.State{tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting, tracking.Rejoining} {
		t.Run(string(state), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := NewMachine(t)
				order := []tracking.State{tracking.Granted, tracking.Claimed, tracking.Prepared, tracking.Restarting, tracking.Rejoining, tracking.Accepted}
				cancel := func(p *Proc) { // as an operator does, at another moment each time
					p.Until(p.Ctx, func(r runstate.Run) bool {
						turn := r.Turn("m1")
						return turn != nil && slices.Index(order, turn.State) >= slices.Index(order, state) ||
							r.Status == tracking.Finished || r.Status == tracking.Failed
					})
					p.Unstage(p.Ctx, api.UnstageOptions{By: "joe"})
				}
				p := m.Boot()
				Stage(t, p, "1.1.0")
				go cancel(p)
				if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
					t.Fatal(err)
				}
				for begin := time.Now(); m.Run().Status != tracking.None; {
					if time.Since(begin) > time.Hour {
						t.Fatalf("not gone after an hour:\n%s", m.Transcript())
					}
					select {
					case <-p.Ended:
						p = m.Boot()
						go cancel(p)
					case <-time.After(time.Second):
					}
				}
				synctest.Wait()
				r := m.Run()
				version := m.Installed()
				if !strings.Contains(r.FinalState, "m1 "+version) && r.Reason == "Cancelled" {
					t.Errorf("%s is installed, but the final state is %q", version, r.FinalState)
				}
				if left := m.Leftovers(); len(left) > 0 {
					t.Errorf("left over: %v", left)
				}
				for info := range m.Blobs.List(t.Context()) {
					t.Errorf("left in the store: %v", info)
				}
				p.End()
			})
		})
	}
}

// If the staged release is already running, nothing is replaced, and the result reports that.
func TestSameAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		p := m.Boot()
		defer p.End()
		Stage(t, p, "1.0.0")
		if same, err := p.Installed(t.Context()); err != nil || !same {
			t.Errorf("Installed: %v, %v", same, err)
		}
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		r, err := p.EndOfRun()
		if err != nil || r.Status != tracking.Finished || m.Execs != 0 || !strings.Contains(r.FinalState, "already") {
			t.Errorf("%s with %d restarts: %v", r.FinalState, m.Execs, err)
		}
		if s, err := p.Status(t.Context()); err != nil || s.Progress.Skipped != 1 {
			t.Errorf("progress %+v, %v", s.Progress, err)
		}
	})
}

func TestStatusDocument(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		p := m.Boot()
		s, err := p.Status(t.Context())
		if err != nil || s.Status != "none" || s.Run != nil || !slices.Equal(s.Actions, []string{"stage"}) {
			t.Fatalf("at first: %+v, %v", s, err)
		}
		if rep, _, _ := m.Record.Load(t.Context(), runstate.KeyMember+"m1"); rep != nil {
			t.Errorf("something was written while nothing is staged: %s", rep)
		}
		Stage(t, p, "1.1.0")
		plan, err := p.Plan(t.Context(), api.CheckOptions{})
		if err != nil || plan.From != "1.0.0" || plan.To != "1.1.0" || len(plan.Steps) != 1 {
			t.Fatalf("plan %+v, %v", plan, err)
		}
		if _, err := p.Start(t.Context(), StartOptions{Plan: plan.ID, By: "jane"}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		m.RunToEnd()
		p = m.Boot()
		defer p.End()
		s, err = p.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if s.Status != "finished" || s.Run.Plan != plan.ID || s.Run.StartedBy != "jane" || *s.Run.Result != "finished" || s.Members[0].Version != "1.1.0" {
			t.Errorf("at last: %+v %+v", s, s.Run)
		}
		if s.Members[0].Previous == nil || *s.Members[0].Previous != "1.0.0" {
			t.Errorf("the previous version is not told: %+v", s.Members[0])
		}
	})
}
