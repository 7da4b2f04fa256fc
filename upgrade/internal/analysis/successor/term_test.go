package successor_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A forwarding is an application whose clients use all members. The followers forward to the leader.
type forwarding struct {
	own, forwarded       time.Duration // how long after its election an upgraded leader fails those requests
	onset                time.Duration // how long it works before that
	ready, stillStarting bool          // how it declares that time
	edit                 func(*upgrade.Config)

	mu      sync.Mutex
	leader  *Replica
	elected time.Time
}

const forever = 24 * time.Hour

// fails reports whether the upgraded leader is within d of the beginning of its failures. f.mu is held.
func (f *forwarding) fails(d time.Duration) bool {
	age := time.Since(f.elected) - f.onset
	return f.leader != nil && f.leader.New && age >= 0 && age < d
}

func (f *forwarding) app() App {
	return App{
		Request: func(r *Replica) (bool, error) {
			f.mu.Lock()
			defer f.mu.Unlock()
			if r.Leads && f.leader != r {
				f.leader = r
				f.elected = time.Now()
			}
			if r.Leads && f.fails(f.own) || !r.Leads && f.fails(f.forwarded) {
				return true, errBroken
			}
			return true, nil
		},
		Edit: func(c *upgrade.Config) {
			self := string(c.Cluster.Self())
			started := c.Started
			c.MinHealthy, c.Ready = 5*time.Second, func(context.Context) error {
				f.mu.Lock()
				defer f.mu.Unlock()
				warming := f.fails(f.own) && f.leader.Member == self
				if warming && f.stillStarting {
					started.StillStarting()
				}
				if warming && f.ready {
					return errBroken
				}
				return nil
			}
			if f.edit != nil {
				f.edit(c)
			}
		},
	}
}

func alarms(c *Replicated) int    { return lines(c, "canary.alarm") }
func transfers(c *Replicated) int { return lines(c, "leader.hands-over") }

func lines(c *Replicated, kind string) (n int) {
	for _, line := range c.Run().Log {
		if line.Type == kind {
			n++
		}
	}
	return n
}

func wantHeld(c *Replicated, leaders string) {
	c.T.Helper()
	c.Want(ButM1)
	if a := c.Status().Analysis; !a.Held || c.Leaders() != leaders {
		c.T.Fatalf("leaders: %s, want %s; analysis: %+v\n%s", c.Leaders(), leaders, a, c.Machines["m1"].Transcript())
	}
}

func TestWarmUpIsNoFailure(t *testing.T) {
	for name, f := range map[string]*forwarding{
		"declared both ways":  {own: 100 * time.Second, forwarded: 100 * time.Second, ready: true, stillStarting: true},
		"by Ready":            {own: 40 * time.Second, forwarded: 40 * time.Second, ready: true},
		"by StillStarting":    {own: 40 * time.Second, forwarded: 40 * time.Second, stillStarting: true},
		"after a few seconds": {own: 40 * time.Second, forwarded: 40 * time.Second, ready: true, onset: 2 * time.Second},
	} {
		play(t, name, f.app(), func(t *testing.T, c *Replicated) {
			c.WantEnd("", "", AllNew)
			if c.After(time.Minute); alarms(c) > 0 || c.Leaders() != "m1 m2" {
				t.Errorf("leaders: %s\n%s", c.Leaders(), c.Machines["m1"].Transcript())
			}
		})
	}
}

func TestWarmUpIsLimited(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, tc := range map[string]struct {
		f     *forwarding
		limit time.Duration
	}{
		"undeclared":         {&forwarding{own: forever, forwarded: forever}, 20 * time.Second},
		"by Ready":           {&forwarding{own: forever, forwarded: forever, ready: true}, 80 * time.Second},
		"declared both ways": {&forwarding{own: forever, forwarded: forever, ready: true, stillStarting: true}, 150 * time.Second},
	} {
		play(t, name, tc.f.app(), func(t *testing.T, c *Replicated) {
			began := transferred(c)
			if took := c.WantEnd(reasons.LeaderFailed, "", AllOld).Ended.Sub(began); took > tc.limit {
				t.Errorf("failed after %v", took)
			}
		})
	}
}

func TestLeadershipReturnsAfterATotalFailure(t *testing.T) {
	long := func(c *upgrade.Config) { c.MinHealthy = time.Minute }
	for name, f := range map[string]*forwarding{
		"of the followers":               {forwarded: forever},
		"that follows the warm-up":       {own: 30 * time.Second, forwarded: forever, ready: true},
		"of the leader, but not at once": {own: forever, onset: 20 * time.Second, edit: long},
	} {
		play(t, name, f.app(), func(t *testing.T, c *Replicated) {
			transferred(c)
			c.After(time.Minute)
			wantHeld(c, "m1 m2 m1")
			c.After(20 * time.Minute) // the followers have recovered, which says nothing about the release
			wantHeld(c, "m1 m2 m1")
			c.Must(c.At("m1").Resume(t.Context(), upgrade.PauseOptions{}))
			c.WantEnd("", "", AllNew)
		})
	}
}

func TestLeadershipReturnsOnlyToAFitVoter(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	play(t, "the old voter has stalled", (&forwarding{forwarded: forever}).app(), func(t *testing.T, c *Replicated) {
		transferred(c)
		c.After(3 * time.Second)
		c.With("m1", func(r *Replica) { r.Stalled = true })
		if c.After(time.Minute); c.Leaders() != "m1 m2" || alarms(c) != 1 {
			t.Errorf("leaders: %s\n%s", c.Leaders(), c.Machines["m1"].Transcript())
		}
	})
	unreadable := &forwarding{forwarded: forever, edit: func(c *upgrade.Config) {
		born := time.Now()
		c.Readable = func(context.Context, string) error {
			if time.Since(born) > 3*time.Minute {
				return errBroken
			}
			return nil
		}
	}}
	play(t, "a rollback is forbidden", unreadable.app(), func(t *testing.T, c *Replicated) {
		c.AwaitLine("m3", "member.rejoining")
		c.Must(c.At("m1").Pause(t.Context(), upgrade.PauseOptions{}))
		c.After(4 * time.Minute)
		c.Sim.Lead("m2")
		if c.After(time.Minute); c.Leaders() != "m1 m2" || alarms(c) != 1 {
			t.Errorf("leaders: %s\n%s", c.Leaders(), c.Machines["m1"].Transcript())
		}
	})
}

func TestFailingLeaderStepsDownAfterCancel(t *testing.T) {
	for name, app := range map[string]App{
		"its own requests fail":   {Request: failsIfNew},
		"forwarded requests fail": (&forwarding{forwarded: forever}).app(),
		"it hangs":                {Tick: func(r *Replica) { r.Stalled = r.New && r.Leads && time.Since(r.Born) > 28*time.Second }},
	} {
		play(t, name, app, func(t *testing.T, c *Replicated) {
			transferred(c)
			c.After(3 * time.Second)
			c.Unstage()
			if c.After(40 * time.Second); c.Leaders() != "m1 m2 m1" || len(c.Status().Alarms) != 1 {
				t.Fatalf("leaders: %s; alarms: %+v", c.Leaders(), c.Status().Alarms)
			}
			for range 3 { // the application prefers m2
				c.Sim.Lead("m2")
				c.After(time.Minute)
			}
			if c.Want(ButM1); c.Leaders() != "m1 m2 m1 m2 m1 m2" {
				t.Errorf("leaders: %s", c.Leaders())
			}
		})
	}
}

// prefer returns leadership to m1 six seconds after each election of another member, until the run is held or over.
func prefer(c *Replicated, before func(leader string)) {
	for end := time.Now().Add(20 * time.Minute); time.Now().Before(end); c.After(time.Second) {
		if r := c.Run(); r.Status != tracking.Working || r.Wish == tracking.Pause {
			return
		}
		if leader := c.Leader(); leader != "m1" {
			c.After(6 * time.Second)
			before(leader)
			c.Sim.Lead(cluster.MemberID("m1"))
		}
	}
}

func TestLeadershipKeepsComingBack(t *testing.T) {
	play(t, "and nothing has failed", App{Request: succeeds}, func(t *testing.T, c *Replicated) {
		prefer(c, func(string) {})
		c.WantEnd("", "", AllNew)
		c.TranscriptHas(decide.LineWarning, "leadership keeps returning to m1")
		if transfers(c) != 3 { // the last one is for the restart
			t.Errorf("leaders: %s", c.Leaders())
		}
	})
	var once sync.Once
	for name, tc := range map[string]struct {
		request func(*Replica) (bool, error)
		before  func(c *Replicated, leader string)
	}{
		"and requests have failed": {failsIfNew, func(*Replicated, string) {}},
		"and a leader has crashed": {succeeds, func(c *Replicated, leader string) { once.Do(func() { c.At(leader).Kill(ErrKilled) }) }},
	} {
		play(t, name, App{Request: tc.request}, func(t *testing.T, c *Replicated) {
			prefer(c, func(leader string) { tc.before(c, leader) })
			leaders := c.Leaders()
			c.After(20 * time.Minute)
			if wantHeld(c, leaders); transfers(c) != 2 {
				t.Errorf("leaders: %s", leaders)
			}
			c.Must(c.At("m1").Resume(t.Context(), upgrade.PauseOptions{}))
			c.WantEnd("", "", AllNew)
		})
	}
}

func TestOnlyTheLeadersTrialIsSkipped(t *testing.T) {
	opt := upgrade.StartOptions{Skip: []string{api.CheckLeaderTrial}}
	playWith(t, "a bad leader only raises the alarm", App{Request: failsIfNew}, opt, func(t *testing.T, c *Replicated) {
		began := transferred(c)
		if took := c.AwaitLine("m1", "member.restarting").At.Sub(began); took > 3*time.Second {
			t.Errorf("the old leader waited for %v", took)
		}
		c.WantEnd("", "", AllNew)
		if c.After(time.Minute); !strings.Contains(c.Status().Analysis.Alarm, "as the leader") || c.Leaders() != "m1 m2" {
			t.Errorf("alarm: %q; leaders: %s", c.Status().Analysis.Alarm, c.Leaders())
		}
	})
	badFollower := App{Request: func(r *Replica) (bool, error) {
		_, err := failsIfNew(r)
		return true, err
	}}
	playWith(t, "a bad canary is rolled back", badFollower, opt, func(t *testing.T, c *Replicated) {
		c.WantEnd(reasons.PutBack, "m2 rolled back", AllOld)
	})
}
