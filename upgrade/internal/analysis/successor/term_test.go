package successor_test

import (
	"context"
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
	onset     time.Duration // how long an upgraded leader works after its election
	own       time.Duration // how long it then fails the requests of its own clients
	forwarded time.Duration // how long it then fails those that its followers forward

	// How the leader declares the time in which its own requests fail as a warm-up.
	ready         bool // its Ready hook fails
	stillStarting bool // it calls StillStarting

	edit func(*upgrade.Config) // may be nil

	mu      sync.Mutex
	leader  *Replica
	elected time.Time
}

const forever = 24 * time.Hour

func (f *forwarding) app() App { return App{Request: f.request, Edit: f.configure} }

// fails reports whether the upgraded leader is within d of the beginning of its failures. f.mu is held.
func (f *forwarding) fails(d time.Duration) bool {
	if f.leader == nil || !f.leader.New {
		return false
	}
	sinceOnset := time.Since(f.elected) - f.onset
	return sinceOnset >= 0 && sinceOnset < d
}

// request is a client's request to the process r.
func (f *forwarding) request(r *Replica) (sent bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Leads && f.leader != r {
		f.leader = r
		f.elected = time.Now()
	}

	failsFor := f.forwarded
	if r.Leads {
		failsFor = f.own
	}
	if f.fails(failsFor) {
		return true, errBroken
	}
	return true, nil
}

// configure gives a starting process the Ready hook that declares its warm-up.
func (f *forwarding) configure(c *upgrade.Config) {
	self := string(c.Cluster.Self())
	started := c.Started

	c.MinHealthy = 5 * time.Second
	c.Ready = func(context.Context) error {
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
}

// wantHeld fails the test unless an alarm holds the run before the upgrade of m1, and these members have led.
func wantHeld(c *Replicated, leaders string) {
	c.T.Helper()
	c.Want(ButM1)
	if analysis := c.Status().Analysis; !analysis.Held {
		c.T.Fatalf("analysis: %+v, want the run held\n%s", analysis, c.Machines["m1"].Transcript())
	}
	wantLeaders(c, leaders)
}

func TestWarmUpIsNoFailure(t *testing.T) {
	tiertest.Slow(t)
	tests := map[string]*forwarding{
		"declared both ways":  {own: 100 * time.Second, forwarded: 100 * time.Second, ready: true, stillStarting: true},
		"by Ready":            {own: 40 * time.Second, forwarded: 40 * time.Second, ready: true},
		"by StillStarting":    {own: 40 * time.Second, forwarded: 40 * time.Second, stillStarting: true},
		"after a few seconds": {own: 40 * time.Second, forwarded: 40 * time.Second, ready: true, onset: 2 * time.Second},
	}
	for name, release := range tests {
		play(t, name, release.app(), func(t *testing.T, c *Replicated) {
			c.WantEnd("", "", AllNew)
			c.After(time.Minute)

			wantLines(c, lineAlarm, 0)
			wantLeaders(c, "m1 m2")
		})
	}
}

func TestWarmUpIsLimited(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	tests := map[string]struct {
		release    *forwarding
		wantWithin time.Duration
	}{
		"undeclared": {
			release:    &forwarding{own: forever, forwarded: forever},
			wantWithin: 20 * time.Second,
		},
		"by Ready": {
			release:    &forwarding{own: forever, forwarded: forever, ready: true},
			wantWithin: 80 * time.Second,
		},
		"declared both ways": {
			release:    &forwarding{own: forever, forwarded: forever, ready: true, stillStarting: true},
			wantWithin: 150 * time.Second,
		},
	}
	for name, tc := range tests {
		play(t, name, tc.release.app(), func(t *testing.T, c *Replicated) {
			transferred := awaitTransfer(c)

			ending := c.WantEnd(reasons.LeaderFailed, "", AllOld)

			if took := ending.Ended.Sub(transferred); took > tc.wantWithin {
				t.Errorf("the run failed after %v, want within %v", took, tc.wantWithin)
			}
		})
	}
}

func TestLeadershipReturnsAfterATotalFailure(t *testing.T) {
	tiertest.Slow(t)
	tests := map[string]*forwarding{
		"of the followers":               {forwarded: forever},
		"that follows the warm-up":       {own: 30 * time.Second, forwarded: forever, ready: true},
		"of the leader, but not at once": {own: forever, onset: 20 * time.Second, edit: minHealthy(time.Minute)},
	}
	for name, release := range tests {
		play(t, name, release.app(), func(t *testing.T, c *Replicated) {
			awaitTransfer(c)
			c.After(time.Minute)
			wantHeld(c, "m1 m2 m1")

			// The followers have recovered, which says nothing about the release.
			c.After(20 * time.Minute)
			wantHeld(c, "m1 m2 m1")

			wantResumeToFinish(c)
		})
	}
}

func TestLeadershipReturnsOnlyToAFitVoter(t *testing.T) {
	tiertest.Need(t, tiertest.CI)

	followersFail := &forwarding{forwarded: forever}
	play(t, "the old voter has stalled", followersFail.app(), func(t *testing.T, c *Replicated) {
		awaitTransfer(c)
		c.After(3 * time.Second)

		c.With("m1", func(r *Replica) { r.Stalled = true })
		c.After(time.Minute)

		wantLeaders(c, "m1 m2")
		wantLines(c, lineAlarm, 1)
	})

	unreadableAfter3Minutes := func(c *upgrade.Config) {
		born := time.Now()
		c.Readable = func(context.Context, string) error {
			if time.Since(born) > 3*time.Minute {
				return errBroken
			}
			return nil
		}
	}
	unreadable := &forwarding{forwarded: forever, edit: unreadableAfter3Minutes}
	play(t, "a rollback is forbidden", unreadable.app(), func(t *testing.T, c *Replicated) {
		c.AwaitLine("m3", "member.rejoining")
		c.Must(c.At("m1").Pause(t.Context(), api.PauseOptions{}))
		c.After(4 * time.Minute)

		c.Sim.Lead("m2")
		c.After(time.Minute)

		wantLeaders(c, "m1 m2")
		wantLines(c, lineAlarm, 1)
	})
}

func TestFailingLeaderStepsDownAfterCancel(t *testing.T) {
	tiertest.Slow(t)
	followersFail := &forwarding{forwarded: forever}
	hangsLater := func(r *Replica) { r.Stalled = r.New && r.Leads && time.Since(r.Born) > 28*time.Second }

	apps := map[string]App{
		"its own requests fail":   {Request: failsIfNew},
		"forwarded requests fail": followersFail.app(),
		"it hangs":                {Tick: hangsLater},
	}
	for name, app := range apps {
		play(t, name, app, func(t *testing.T, c *Replicated) {
			awaitTransfer(c)
			c.After(3 * time.Second)
			c.Unstage()

			// The leader returns leadership, and raises the alarm.
			c.After(40 * time.Second)
			wantLeaders(c, "m1 m2 m1")
			if got := c.Status().Alarms; len(got) != 1 {
				t.Fatalf("alarms: %+v, want one", got)
			}

			// If the application prefers m2, it does that once more, and then stays.
			for range 3 {
				c.Sim.Lead("m2")
				c.After(time.Minute)
			}
			c.Want(ButM1)
			wantLeaders(c, "m1 m2 m1 m2 m1 m2")
		})
	}
}

// preferM1 returns leadership to m1 six seconds after each election of another member, until the run is held or over.
// It calls before, if that is not nil, just before each return.
func preferM1(c *Replicated, before func(c *Replicated, leader string)) {
	deadline := time.Now().Add(20 * time.Minute)
	for time.Now().Before(deadline) {
		if run := c.Run(); run.Status != tracking.Working || run.Wish == tracking.Pause {
			return
		}

		if leader := c.Leader(); leader != "m1" {
			c.After(6 * time.Second)
			if before != nil {
				before(c, leader)
			}
			c.Sim.Lead(cluster.MemberID("m1"))
		}
		c.After(time.Second)
	}
}

func TestLeadershipKeepsComingBack(t *testing.T) {
	tiertest.Slow(t)
	play(t, "and nothing has failed", App{Request: succeeds}, func(t *testing.T, c *Replicated) {
		preferM1(c, nil)

		c.WantEnd("", "", AllNew)
		c.TranscriptHas(decide.LineWarning, "leadership keeps returning to m1")
		wantLines(c, lineTransfer, 3) // the last one is for the restart
	})

	var once sync.Once
	crashOnce := func(c *Replicated, leader string) {
		once.Do(func() { c.At(leader).Kill(ErrKilled) })
	}
	failures := map[string]struct {
		app          App
		beforeReturn func(c *Replicated, leader string)
	}{
		"and requests have failed": {app: App{Request: failsIfNew}},
		"and a leader has crashed": {app: App{Request: succeeds}, beforeReturn: crashOnce},
	}
	for name, tc := range failures {
		play(t, name, tc.app, func(t *testing.T, c *Replicated) {
			preferM1(c, tc.beforeReturn)

			// After two transfers the run is held, and leadership no longer moves.
			leaders := c.Leaders()
			c.After(20 * time.Minute)
			wantHeld(c, leaders)
			wantLines(c, lineTransfer, 2)

			wantResumeToFinish(c)
		})
	}
}

func TestOnlyTheLeadersTrialIsSkipped(t *testing.T) {
	options := upgrade.StartOptions{Skip: []string{api.CheckLeaderTrial}}

	badLeader := App{Request: failsIfNew}
	playWith(t, "a bad leader only raises the alarm", badLeader, options, func(t *testing.T, c *Replicated) {
		wantOldLeaderToUpgradeAtOnce(c)
		c.WantEnd("", "", AllNew)

		c.After(time.Minute)
		wantAlarmOfLeader(c)
		wantLeaders(c, "m1 m2")
	})

	badFollower := App{Request: func(r *Replica) (sent bool, err error) {
		if r.New {
			return true, errBroken
		}
		return true, nil
	}}
	playWith(t, "a bad canary is rolled back", badFollower, options, func(t *testing.T, c *Replicated) {
		c.WantEnd(reasons.PutBack, "m2 rolled back", AllOld)
	})
}
