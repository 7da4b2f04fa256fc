package turn_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// An unreadyTrial is a cluster of three whose member m2 has 1.1.0 on trial. That binary is not ready until the test
// sets ready.
type unreadyTrial struct {
	*Cluster
	began     time.Time    // the start of the trial
	ready     atomic.Bool  // 1.1.0 is ready
	cutOff    atomic.Bool  // 1.1.0 cannot read the record
	confirms  atomic.Int32 // calls of Method.Confirm by 1.1.0
	staleView atomic.Bool  // 1.1.0 does not hear that it was removed
	rejected  atomic.Bool  // the others refuse the certificate of 1.1.0

	leaderless atomic.Pointer[time.Time] // until when its calls on the record block, as with raft
}

const trialTime = time.Minute

// newUnreadyTrial returns once m2 has reported that it is not ready. edit configures all its processes.
func newUnreadyTrial(t *testing.T, edit func(*Config)) *unreadyTrial {
	return newUnreadyTrialWith(t, nil, edit)
}

// newUnreadyTrialWith is like newUnreadyTrial, and also configures every member with all.
func newUnreadyTrialWith(t *testing.T, all, edit func(*Config)) *unreadyTrial {
	b := &unreadyTrial{}
	b.Cluster = NewClusterWith(t, func(c *Config) {
		c.ConfirmTimeout = trialTime
		if all != nil {
			all(c)
		}
		if c.Cluster.Self() != "m2" {
			return
		}
		if c.Started.Identity.Version == "1.1.0" {
			b.injectFaults(c)
		}
		if edit != nil {
			edit(c)
		}
	}, "m1", "m2", "m3")
	b.Start("m1", StartOptions{})
	b.until(func(r tracking.Run) bool { return r.Waiting != nil && r.Waiting.Reason == "ReadyHookNotReady" })
	b.began = time.Now()
	return b
}

func (b *unreadyTrial) injectFaults(c *Config) {
	c.Ready = func(context.Context) error {
		if b.ready.Load() {
			return nil
		}
		return errors.New("answers 500")
	}
	c.Restart.Confirm = func() { b.confirms.Add(1) }
	c.Tracking = trackingtest.Faulty(c.Tracking, func(string, string) (bool, error) {
		if b.cutOff.Load() {
			return false, errors.New("no leader")
		}
		return true, nil
	})
	c.Tracking = flakyStore{c.Tracking, &b.leaderless, true}
	c.Cluster = staleMembers{c.Cluster, &b.staleView}
	c.PeerClient = &http.Client{Transport: guardedWire{c.PeerClient.Transport, &b.rejected}}
}

// guardedWire is a wire on which the others may refuse the certificate of this member.
type guardedWire struct {
	http.RoundTripper
	refuses *atomic.Bool
}

func (w guardedWire) RoundTrip(r *http.Request) (*http.Response, error) {
	if w.refuses.Load() {
		return nil, errors.New("remote error: tls: bad certificate")
	}
	return w.RoundTripper.RoundTrip(r)
}

// staleMembers goes on listing the local member after its removal, as raft may.
type staleMembers struct {
	cluster.Membership
	stale *atomic.Bool
}

func (s staleMembers) Members(ctx context.Context) ([]cluster.Member, error) {
	all, err := s.Membership.Members(ctx)
	if err == nil && s.stale.Load() && len(all) == 2 {
		all = slices.Insert(all, 1, cluster.Member{ID: s.Self(), Voter: true, Healthy: true})
	}
	return all, err
}

// until waits until ok reports true for the run, and returns the run.
func (b *unreadyTrial) until(ok func(tracking.Run) bool) tracking.Run {
	b.T.Helper()
	ctx, cancel := context.WithTimeout(b.Ctx, 10*trialTime)
	defer cancel()
	for since := tracking.Revision(""); ; {
		_, now, err := b.Record.Wait(ctx, since)
		if err != nil {
			b.T.Fatalf("the run does not come to that state:\n%s", b.Machines["m1"].Transcript())
		}
		if r := b.Machines["m1"].Run(); ok(r) {
			return r
		}
		since = now
	}
}

func (b *unreadyTrial) cancel() {
	b.T.Helper()
	if err := b.At("m1").Unstage(b.Ctx, UnstageOptions{}); err != nil {
		b.T.Fatal(err)
	}
}

// after lets d pass, and waits until all members are idle.
func (b *unreadyTrial) after(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// want checks which version m2 has installed, whether 1.1.0 has raised its floor, and whether it has released the old
// process.
func (b *unreadyTrial) want(version string, accepted, confirmed bool) {
	b.T.Helper()
	m := b.Machines["m2"]
	p, err := ProgramAt(m.Path)
	if err != nil {
		b.T.Fatal(err)
	}
	j, err := journal.Load(Inner(p))
	if err != nil || m.Installed() != version || j.Floor > 0 != accepted || b.confirms.Load() > 0 != confirmed {
		b.T.Fatalf("m2 has %s and the floor %d, and has confirmed %d times (%v); want %s, accepted %v, confirmed %v\n%s",
			m.Installed(), j.Floor, b.confirms.Load(), err, version, accepted, confirmed, m.Transcript())
	}
}

// However its run ends, a binary on trial stays only if it becomes healthy.
func TestTrialOutlivesItsRun(t *testing.T) {
	for name, end := range map[string]func(*unreadyTrial){
		"cancelled": (*unreadyTrial).cancel,
		"removed":   func(b *unreadyTrial) { b.Sim.Remove("m2") },
		"removed and cut off": func(b *unreadyTrial) {
			b.cutOff.Store(true)
			b.Sim.Remove("m2")
		},
		"removed unawares": func(b *unreadyTrial) {
			b.cutOff.Store(true)
			b.staleView.Store(true)
			b.Sim.Remove("m2")
		},
		"removed and rejected": func(b *unreadyTrial) {
			never := time.Now().Add(24 * time.Hour)
			b.leaderless.Store(&never)
			b.staleView.Store(true)
			b.rejected.Store(true)
			b.Sim.Remove("m2")
		},
	} {
		for _, outcome := range []string{"is put back", "gets healthy"} {
			InBubble(t, name+" "+outcome, func(t *testing.T) {
				b := newUnreadyTrial(t, nil)
				end(b)
				if r := b.Ends(); !strings.Contains(r.FinalState, "m2 is still on trial") {
					t.Error(r.FinalState)
				}
				b.after(trialTime / 3)
				b.want("1.1.0", false, false)
				if outcome == "is put back" {
					b.after(trialTime)
					b.want("1.0.0", false, false)
					return
				}
				b.ready.Store(true)
				b.after(9 * time.Second)
				b.want("1.1.0", false, false) // MinHealthy is ten
				b.after(2 * trialTime)
				b.want("1.1.0", true, true)
			})
		}
	}
}

// If the other members have never admitted a binary, it may be at fault. It is rolled back even if it is ready.
func TestTrialOfARejectedBinary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &unreadyTrial{}
		b.ready.Store(true)
		b.cutOff.Store(true)
		b.rejected.Store(true)
		b.Cluster = NewClusterWith(t, func(c *Config) {
			c.ConfirmTimeout = trialTime
			if c.Started.Identity.Version == "1.1.0" {
				b.injectFaults(c)
			}
		}, "m1", "m2", "m3")
		b.Start("m1", StartOptions{})
		if r := b.Ends(); r.Reason != "PutBack" || !strings.Contains(r.FinalState, "is rejected by m1 m3") {
			t.Error(r.FinalState)
		}
		b.want("1.0.0", false, false)
	})
}

// A binary that first starts after its run has ended is still on trial.
func TestTrialBeginsAfterItsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Swapped(t)
		r := m.Run()
		r.Status = tracking.Failed
		r.Turns = nil
		setRun(m, r)
		m.Edit = func(c *Config) { c.Ready = func(context.Context) error { return errors.New("answers 500") } }
		m.Boot().Dies()
		for range 2 {
			p := m.Boot()
			synctest.Wait() // for what it cleans up
			p.Dies()
		}
		if _, err := m.Start(); !errors.Is(err, ErrKilled) || m.Installed() != "1.0.0" {
			t.Errorf("%s is installed after three starts that failed: %v", m.Installed(), err)
		}
	})
}

// setRun replaces the run on record.
func setRun(m *Machine, r tracking.Run) {
	m.T.Helper()
	data, err := r.Encode()
	if err != nil {
		m.T.Fatal(err)
	}
	_, rev, err := m.Record.Load(m.T.Context(), tracking.KeyRun)
	if err == nil {
		_, err = m.Record.Swap(m.T.Context(), tracking.KeyRun, rev, data)
	}
	if err != nil {
		m.T.Fatal(err)
	}
}

// The next run waits for the end of the trial and reports that, whichever member has started it.
func TestNoTurnDuringATrial(t *testing.T) {
	for _, c := range []struct {
		at    string
		ready bool
	}{{"m1", false}, {"m2", false}, {"m1", true}} {
		InBubble(t, "started at "+c.at, func(t *testing.T) {
			b := newUnreadyTrial(t, nil)
			b.cancel()
			Stage(t, b.At(c.at), "1.2.0")
			if _, err := b.At(c.at).Start(b.Ctx, StartOptions{Skip: []string{"server-ready"}}); err != nil {
				t.Fatal(err)
			}
			b.after(trialTime / 2)
			s, err := b.At("m3").Status(b.Ctx)
			if w := s.Waiting; err != nil || w == nil || w.Reason != "OnTrial" || w.Member != "m2" || w.Until.Sub(b.began) > trialTime {
				t.Fatalf("waits for %+v: %v\n%s", w, err, b.Machines["m1"].Transcript())
			}
			if r := b.Machines["m1"].Run(); r.LastMember != "" || !s.Members[1].OnTrial {
				t.Fatalf("%q has had a turn; m2 is %+v", r.LastMember, s.Members[1])
			}
			// A coordinator with an older library version uses only this.
			data, _, _ := b.Record.Load(b.Ctx, tracking.MemberKey("m2"))
			if r, err := tracking.DecodeReport(data); err != nil || r.Checked != nil && r.Checked.Run == s.Run.ID {
				t.Fatalf("m2 has checked itself: %+v, %v", r.Checked, err)
			}
			b.ready.Store(c.ready)
			if r := b.Ends(); r.Status != tracking.Finished || b.Versions() != "m1 1.2.0, m2 1.2.0, m3 1.2.0" {
				t.Errorf("%s: %s", b.Versions(), r.FinalState)
			}
			from := map[bool]string{false: "1.0.0", true: "1.1.0"}[c.ready]
			b.TranscriptHas("m2 member.prepared", from+" -> 1.2.0")
		})
	}
}

// A paused run stops reporting that it waits for a trial once the trial is over.
func TestWaitForATrialEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newUnreadyTrial(t, nil)
		b.cancel()
		b.Start("m1", StartOptions{Skip: []string{"server-ready"}})
		if err := b.At("m1").Pause(b.Ctx, PauseOptions{}); err != nil {
			t.Fatal(err)
		}
		b.until(func(r tracking.Run) bool { return r.Waiting != nil && r.Waiting.Reason == "OnTrial" })
		b.ready.Store(true)
		b.until(func(r tracking.Run) bool { return r.Waiting == nil })
		b.want("1.1.0", true, true)
	})
}

// A rollback does not wait for a trial, and does not accept the binary on trial.
func TestRollbackEndsATrial(t *testing.T) {
	for name, c := range map[string]struct {
		at         string
		now, ready bool
	}{
		"after the run": {at: "m1"}, "asked on trial": {at: "m2"},
		"now": {at: "m1", now: true}, "now, of a healthy binary": {at: "m1", now: true, ready: true},
	} {
		InBubble(t, name, func(t *testing.T) {
			b := newUnreadyTrial(t, nil)
			if b.ready.Store(c.ready); c.ready {
				b.until(func(r tracking.Run) bool { return r.Waiting != nil && r.Waiting.Reason == "Soaking" })
			}
			if !c.now {
				b.cancel()
			}
			asked := time.Now()
			if _, err := b.At(c.at).Rollback(b.Ctx, RollbackOptions{Now: c.now}); err != nil {
				t.Fatal(err)
			}
			b.until(func(r tracking.Run) bool { return r.Kind == tracking.KindRollback && r.LastMember == "m2" })
			if took := time.Since(asked); took > 2*time.Second {
				t.Errorf("m2 gets its turn after %v", took)
			}
			if r := b.Ends(); r.Status != tracking.Finished {
				t.Error(r.FinalState)
			}
			b.want("1.0.0", false, true)
		})
	}
}

// A rollback also ends the trial of a hotfix whose previous binary is not the rollback target.
func TestRollbackPastATrial(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, at := range []string{"m1", "m2"} {
		InBubble(t, at, func(t *testing.T) {
			b := newUnreadyTrial(t, func(c *Config) {
				if c.Started.Identity.Version == "1.2.0" {
					c.Ready = func(context.Context) error { return errors.New("is worse") }
				}
			})
			b.cancel()
			b.ready.Store(true)
			Stage(t, b.At("m1"), "1.2.0")
			if _, err := b.At("m1").Start(b.Ctx, StartOptions{Skip: []string{"server-ready"}}); err != nil {
				t.Fatal(err)
			}
			b.until(InState("m2", tracking.Rejoining))
			b.after(time.Second)
			if err := b.At("m1").Unstage(b.Ctx, UnstageOptions{}); err != nil {
				t.Fatal(err)
			}
			if _, err := b.At(at).Rollback(b.Ctx, RollbackOptions{}); err != nil {
				t.Fatal(err)
			}
			if r := b.Ends(); r.Status != tracking.Finished || b.Versions() != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
				t.Errorf("%s: %s", b.Versions(), r.FinalState)
			}
		})
	}
}

// A rollback that the member on trial refuses leaves its trial alone.
func TestRefusedRollbackEndsNoTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newUnreadyTrial(t, func(c *Config) {
			c.Readable = func(context.Context, string) error { return errors.New("unknown column") }
		})
		b.cancel()
		refusesBack(b.Cluster, RollbackOptions{}, "DataNotReadable", "m2", "newer release")
		b.want("1.1.0", false, false)
	})
}

// A trial that cannot roll back ends when its time is up, so that a fix can be installed.
func TestTrialWithoutRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, edit := range map[string]func(*Config){
		"no guard": func(c *Config) { c.StartLimit = -1 },
		"closed": func(c *Config) {
			if c.Started.Identity.Version == "1.1.0" {
				_ = c.Started.NoWayBack(context.Background()) // on error it is rolled back, and the test fails
			}
		},
	} {
		InBubble(t, name, func(t *testing.T) {
			b := newUnreadyTrial(t, edit)
			b.cancel()
			b.after(trialTime / 2)
			b.want("1.1.0", false, false)
			b.after(trialTime)
			b.want("1.1.0", false, true)
			Stage(t, b.At("m1"), "1.2.0")
			if _, err := b.At("m1").Start(b.Ctx, StartOptions{Skip: []string{"server-ready"}}); err != nil {
				t.Fatal(err)
			}
			if r := b.Ends(); r.Status != tracking.Finished {
				t.Error(r.FinalState)
			}
		})
	}
}

// A commit does not delete the previous binary while a trial may need it.
func TestNoCommitDuringATrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, p := UnhealthyOnTrial(t, new(atomic.Bool))
		defer p.Dies()
		if err := p.Unstage(t.Context(), UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if no := WantRefusal(t, p.Commit(t.Context(), CommitOptions{}), Conflict,
			"NotFinished"); !strings.Contains(no.Message, "on trial") {
			t.Errorf("%s\n%s", no.Message, m.Transcript())
		}
	})
}
