package health_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A server that is not ready is not upgraded. Check, plan and start all report that.
func TestUnreadyIsNotUpgraded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		m.Edit = func(c *Config) { UnreadyAs(c, "1.0.0", "no database") }
		p := m.Boot()
		defer p.End()
		Stage(t, p, "1.1.0") // staging is harmless, and the release may be the fix
		c, err := p.Check(t.Context(), api.CheckOptions{})
		if k := CheckOf(c.Checks, "m1", "server-ready"); err != nil || c.Ready || k.Result != api.Fail || !k.Skippable ||
			k.Seen != "no database" || k.Fix.Text == "" {
			t.Errorf("check: %v, ready %v, %+v", err, c.Ready, k)
		}
		plan, err := p.Plan(t.Context(), api.CheckOptions{})
		if k := CheckOf(plan.Problems, "m1", "server-ready"); err != nil || plan.Ready || k.Result != api.Fail {
			t.Errorf("plan: %v, ready %v, %+v", err, plan.Ready, k)
		}
		_, err = p.Start(t.Context(), StartOptions{})
		if no := WantRefusal(t, err, NotReady, "PrerequisiteFailed"); no.Member != "m1" || len(no.Checks) != 1 ||
			!strings.Contains(no.Message, "no database") {
			t.Errorf("%+v", no)
		}
		if c, err := p.Check(t.Context(), api.CheckOptions{Skip: []string{"server-ready"}}); err != nil || !c.Ready {
			t.Errorf("check without it: %v, %+v", err, c)
		}
	})
}

// If the server was already not ready, the new binary is neither rolled back nor marked as failed. If the new binary
// breaks readiness, it is rolled back even in such a run.
func TestUnreadyBeforeAndAfter(t *testing.T) {
	tiertest.Slow(t)
	for name, c := range map[string]struct {
		before bool // it was ready
		want   string
	}{
		"before and after": {false, "1.1.0"},
		"only after":       {true, "1.0.0"},
	} {
		InBubble(t, name, func(t *testing.T) {
			m := NewMachine(t)
			m.Edit = func(conf *Config) {
				UnreadyAs(conf, "1.1.0", "no database")
				if !c.before {
					UnreadyAs(conf, "1.0.0", "no database")
				}
			}
			p := m.Boot()
			Stage(t, p, "1.1.0")
			if _, err := p.Start(t.Context(), StartOptions{Skip: []string{"server-ready"}}); err != nil {
				t.Fatal(err)
			}
			<-p.Ended
			r := m.RunToEnd()
			if failed := r.Status == tracking.Failed; failed != c.before || m.Installed() != c.want {
				t.Errorf("%s: %s; %s is installed", r.Status, r.FinalState, m.Installed())
			}
			if noted := strings.Contains(m.Transcript(), "was already not ready: no database"); noted == c.before {
				t.Errorf("the transcript says so: %v\n%s", noted, m.Transcript())
			}
			q := m.Boot()
			defer q.End()
			if failed := len(q.Journal().Failed) > 0; failed != c.before {
				t.Errorf("remembered as bad: %+v", q.Journal().Failed)
			}
		})
	}
}

// Start and check query the readiness of every member, whichever member gets the request. That includes members without
// this check.
func TestStartAsksAllWhetherTheyAreReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		var unready atomic.Bool
		f.Machines["m3"].Edit = func(c *Config) {
			c.Ready = func(context.Context) error {
				if unready.Load() {
					return errors.New("no database")
				}
				return nil
			}
		}
		f.At("m3").Kill(ErrKilled)
		f.Rest()
		Stage(t, f.At("m2"), "1.1.0")
		unready.Store(true)
		time.Sleep(time.Second)
		before := f.Machines["m1"].Run().Rev
		_, err := f.At("m2").Start(t.Context(), StartOptions{})
		if no := WantRefusal(t, err, NotReady, "PrerequisiteFailed"); no.Member != "m3" || !strings.Contains(no.Message, "no database") {
			t.Errorf("%+v", no)
		}
		if now := f.Machines["m1"].Run().Rev; now != before {
			t.Error("something was written")
		}
		c, err := f.At("m1").Check(t.Context(), api.CheckOptions{})
		if k := CheckOf(c.Checks, "m3", "server-ready"); err != nil || c.Ready || k.Result != api.Fail {
			t.Errorf("check: %v, ready %v, %+v", err, c.Ready, k)
		}
		if k := CheckOf(c.Checks, "m2", "server-ready"); k.Result != api.Pass {
			t.Errorf("m2: %+v", k)
		}
		if _, err := f.At("m2").Start(t.Context(), StartOptions{Skip: []string{"server-ready"}}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Errorf("ended %s: %s", r.Status, r.FinalState)
		}
	})
}

// A member that is no longer ready when its turn comes waits, unchanged, until it is.
func TestTurnWaitsUntilReady(t *testing.T) {
	tiertest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		var unready atomic.Bool
		for _, id := range []string{"m2", "m3", "m1"} {
			f.Machines[id].Edit = func(c *Config) {
				c.Ready = func(context.Context) error {
					if unready.Load() && c.Started.Identity.Version == "1.0.0" {
						return errors.New("no database")
					}
					return nil
				}
			}
			f.At(id).Kill(ErrKilled)
			f.Rest()
		}
		// m2 leads by now, goes last, and has to coordinate while it waits itself.
		f.Once(InState("m1", tracking.Accepted), func() { unready.Store(true) })
		f.Start("m2", StartOptions{})
		for _, want := range []string{"m1 1.1.0, m2 1.0.0, m3 1.0.0", "m1 1.1.0, m2 1.0.0, m3 1.1.0"} {
			time.Sleep(5 * time.Minute)
			w := f.Machines["m1"].Run().Waiting
			if got := f.Versions(); got != want || w == nil || w.Reason != "ServerNotReady" ||
				!strings.Contains(w.Message, "no database") || w.Until.IsZero() {
				t.Fatalf("%s, waiting %+v\n%s", got, w, f.Machines["m1"].Transcript())
			}
			if want == "m1 1.1.0, m2 1.0.0, m3 1.0.0" {
				f.Once(InState("m3", tracking.Accepted), func() { unready.Store(true) })
			}
			unready.Store(false)
		}
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Errorf("ended %s: %s", r.Status, r.FinalState)
		}
	})
}

// Calls of the hook never overlap, however many callers there are.
func TestReadyOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls, most atomic.Int32
		m := NewMachine(t)
		m.Edit = func(c *Config) {
			c.Ready = func(context.Context) error {
				defer calls.Add(-1)
				most.Store(max(most.Load(), calls.Add(1)))
				time.Sleep(2 * time.Second) // longer than another member waits
				return nil
			}
		}
		p := m.Boot()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		q := m.Boot()
		defer q.End()
		synctest.Wait()
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() {
				for range 5 {
					r, err := q.PeerReport(t.Context())
					if err != nil || !r.Ready && !r.ReadyTimedOut {
						t.Errorf("%+v, %v", r, err)
					}
					if _, err := q.Check(t.Context(), api.CheckOptions{}); err != nil {
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
		if r, err := q.PeerReport(t.Context()); err != nil || !r.Ready {
			t.Errorf("a slow hook is not believed: %+v, %v", r, err)
		}
		if n := most.Load(); n != 1 {
			t.Errorf("%d calls at once", n)
		}
	})
}

// If the membership takes health from the members' own reports, a run that waives readiness does not wait for a member
// that is not ready.
func TestUnreadyInAFixedCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Fixed = true
		var all []cluster.Member
		for _, id := range []string{"m1", "m2", "m3"} {
			all = append(all, cluster.Member{ID: cluster.MemberID(id), Addr: "http://" + id, Voter: true})
		}
		for i, id := range []string{"m1", "m2", "m3"} {
			f.Machines[id].Edit = func(c *Config) {
				c.Cluster = &cluster.Static{Local: all[i], Peers: slices.Delete(slices.Clone(all), i, i+1), Probe: PeerProbe(c.PeerClient, "")}
				if id == "m3" { // m2 goes first, and cannot wait for it
					c.Ready = func(context.Context) error { return errors.New("no database") }
				}
			}
			f.At(id).Kill(ErrKilled)
			f.Rest()
		}
		Stage(t, f.At("m1"), "1.1.0")
		_, err := f.At("m1").Start(t.Context(), StartOptions{})
		if no := WantRefusal(t, err, NotReady, "PrerequisiteFailed"); no.Member != "m3" || no.Checks[0].ID != "server-ready" {
			t.Errorf("%+v", no)
		}
		if _, err := f.At("m1").Start(t.Context(), StartOptions{Skip: []string{"server-ready"}}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Errorf("ended %s: %s\n%s", r.Status, r.FinalState, f.Machines["m1"].Transcript())
		}
	})
}
