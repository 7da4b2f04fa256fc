package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A waveFleet has the members m00 (the leader), m01 and so on. Its record adds latency, and logs the changes to the
// run.
type waveFleet struct {
	*Servers
	ids  []string
	deaf atomic.Bool // members receive no nudges

	mu        sync.Mutex
	grants    []string // the members of each swap that has granted any
	won, lost int      // swaps of the run
	most      int      // turns in flight
	unhealthy []string // members on which 1.1.0 is not ready
}

func inWaveFleet(t *testing.T, members int, edit func(n int, c *upgrade.Config), test func(*testing.T, *waveFleet)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &waveFleet{}
		for n := range members {
			f.ids = append(f.ids, fmt.Sprintf("m%02d", n))
		}
		f.Servers = NewServers(t, func(id string, c *upgrade.Config) {
			c.Fleet, c.MinAvailable, c.ConfirmTimeout = slowFleet{c.Fleet, f}, "0", time.Minute
			c.Ready = func(context.Context) error {
				f.mu.Lock()
				defer f.mu.Unlock()
				if c.Started.Identity.Version == "1.1.0" && slices.Contains(f.unhealthy, id) {
					return errors.New("ill")
				}
				return nil
			}
			if edit != nil {
				edit(slices.Index(f.ids, id), c)
			}
		}, f.ids...)
		f.Rest(5 * time.Second)
		test(t, f)
	})
}

type slowFleet struct {
	upgrade.Fleet
	f *waveFleet
}

func (s slowFleet) Record() tracking.Store { return slowRecord{s.Fleet.Record(), s.f} }

type slowRecord struct {
	tracking.Store
	f *waveFleet
}

const roundTrip = 4 * time.Millisecond

func (s slowRecord) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	if key == runstate.KeyRun {
		defer time.Sleep(roundTrip)
	}
	return s.Store.Load(ctx, key)
}

func (s slowRecord) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	keys, now, err := s.Store.Wait(ctx, since)
	if s.f.deaf.Load() && keys != nil {
		keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return strings.HasPrefix(key, "look/") })
	}
	return keys, now, err
}

func (s slowRecord) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	if key != runstate.KeyRun {
		return s.Store.Swap(ctx, key, old, value)
	}
	time.Sleep(roundTrip)
	f := s.f
	f.mu.Lock()
	defer f.mu.Unlock()
	before, _, _ := s.Store.Load(ctx, key)
	rev, err := s.Store.Swap(ctx, key, old, value)
	if err != nil {
		f.lost++
		return rev, err
	}
	was, _ := runstate.DecodeGist(before)
	is, _ := runstate.DecodeGist(value)
	var granted []string
	for _, t := range is.Turns {
		if !was.Names(t.Member) {
			granted = append(granted, t.Member)
		}
	}
	f.won, f.most = f.won+1, max(f.most, len(is.Turns))
	if granted != nil {
		f.grants = append(f.grants, strings.Join(granted, " "))
	}
	return rev, nil
}

func (f *waveFleet) start(opt upgrade.StartOptions, unhealthy ...string) {
	f.T.Helper()
	f.mu.Lock()
	f.unhealthy = unhealthy
	f.mu.Unlock()
	Stage(f.T, f.At("m00"), "1.1.0")
	if _, err := f.At("m00").Start(f.Ctx, opt); err != nil {
		f.T.Fatal(err)
	}
}

// granted fails the test unless those were the grants since its last call.
func (f *waveFleet) granted(want string) {
	f.T.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if got := strings.Join(f.grants, ", "); got != want {
		f.T.Errorf("granted %s, want %s", got, want)
	}
	f.grants = nil
}

// upgraded fails the test unless those members have 1.1.0, and no other.
func (f *waveFleet) upgraded(want string) {
	f.T.Helper()
	ids := slices.DeleteFunc(slices.Clone(f.ids), func(id string) bool { return f.Machine(id).Installed() != "1.1.0" })
	if got := strings.Join(ids, " "); got != want {
		f.T.Errorf("%q have 1.1.0, want %q", got, want)
	}
}

// onTrial waits until so many members are on trial together.
func (f *waveFleet) onTrial(n int) runstate.Run {
	return f.Until(func(r runstate.Run) bool {
		return len(r.Turns) == n && !slices.ContainsFunc(r.Turns, func(t tracking.Turn) bool { return t.State != tracking.Rejoining })
	})
}

func waves(sizes string) upgrade.StartOptions {
	return upgrade.StartOptions{Rollout: tracking.Rollout{Waves: sizes}}
}

func TestWavesGoAsPlanned(t *testing.T) {
	tiertest.Slow(t)
	inWaveFleet(t, 10, nil, func(t *testing.T, f *waveFleet) {
		opt := waves("1, 20%,4")
		Stage(t, f.At("m00"), "1.1.0")
		plan, err := f.At("m03").Plan(f.Ctx, api.CheckOptions{Rollout: opt.Rollout})
		if w := plan.Waves; err != nil || fmt.Sprint(w.Sizes, w.AtOnce, w.Left, w.Notes) != "[1 2 4 2 1] 4 50s []" {
			t.Fatalf("the plan has %+v, %v", w, err)
		}
		if _, err := f.At("m00").Start(f.Ctx, upgrade.StartOptions{Plan: plan.ID}); !strings.Contains(fmt.Sprint(err), "PlanChanged") {
			t.Errorf("that plan without its waves: %v", err)
		}
		opt.Plan = plan.ID
		f.start(opt)
		if _, err := f.At("m01").Start(f.Ctx, opt); err != nil {
			t.Errorf("the same request again: %v", err)
		}
		if _, err := f.At("m01").Start(f.Ctx, waves("1")); !strings.Contains(fmt.Sprint(err), "is already running, with --waves 1,20%,4") {
			t.Errorf("other waves for the run that works: %v", err)
		}

		profile, _ := f.onTrial(4).Profile()
		if state := profile.Params[runstate.ParamWorkingState].(string); !strings.HasSuffix(state, "(wave 3, with 3 more in flight)") {
			t.Errorf("working-state is %q", state)
		}
		f.Rest(5 * time.Second)
		s, err := f.At("m09").Status(f.Ctx)
		if w := s.Waves; err != nil || fmt.Sprint(w.Sizes, w.Current) != "[1 2 4 2 1] 3" || w.Left < 30*time.Second || w.Left > time.Minute {
			t.Errorf("the status has %+v, %v", w, err)
		}
		if s.Waiting == nil || s.Waiting.Reason != "Soaking" {
			t.Errorf("the status waits for %+v", s.Waiting)
		}
		r := f.Ends(tracking.Finished)
		if s, err := f.At("m09").Status(f.Ctx); err != nil || fmt.Sprint(s.Waves.Sizes, s.Waves.Left) != "[1 2 4 2 1] 0s" {
			t.Errorf("at the end the status has %+v, %v", s.Waves, err)
		}
		f.granted("m01, m02 m03, m04 m05 m06 m07, m08 m09, m00")
		if r.Rules.MaxUnavailable != 1 || r.Rules.Rollout.Waves != "1,20%,4" {
			t.Errorf("the rules are %+v", r.Rules)
		}
	})
}

func TestConfigSetsTheDefaultRollout(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	inWaveFleet(t, 7, func(n int, c *upgrade.Config) {
		c.Rollout, c.Zone = tracking.Rollout{Waves: "1,100%", ByZone: true}, fmt.Sprint("zone-", n%2)
	}, func(t *testing.T, f *waveFleet) {
		f.start(upgrade.StartOptions{})
		f.Ends(tracking.Finished)
		f.granted("m02, m04 m06, m01 m03 m05, m00")
		if zone := f.Status("m00", "m03").Zone; zone != "zone-1" {
			t.Errorf("m03 is in the zone %q", zone)
		}
		f.most = 0
		if _, err := f.At("m00").Rollback(f.Ctx, api.RollbackOptions{Rollout: tracking.Rollout{MaxDown: "2"}}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(tracking.Finished); f.most != 2 || !r.Rules.Rollout.ByZone {
			t.Errorf("%d turns were in flight, with %+v", f.most, r.Rules.Rollout)
		}
		f.upgraded("")
	})
}

func TestFetchByWaveIsNoDefault(t *testing.T) {
	_, err := upgrade.New(upgrade.Config{Rollout: tracking.Rollout{FetchByWave: true}})
	if !strings.Contains(fmt.Sprint(err), "FetchByWave cannot be a default") {
		t.Error(err)
	}
}

func TestBadRolloutsAreRefused(t *testing.T) {
	inWaveFleet(t, 2, nil, func(t *testing.T, f *waveFleet) {
		bad, p := tracking.Rollout{Waves: "1,half"}, f.At("m00")
		Stage(t, p, "1.1.0")
		_, plan := p.Plan(f.Ctx, api.CheckOptions{Rollout: bad})
		_, start := p.Start(f.Ctx, upgrade.StartOptions{Rollout: bad})
		_, back := p.Rollback(f.Ctx, api.RollbackOptions{Rollout: bad})
		_, now := p.Rollback(f.Ctx, api.RollbackOptions{Rollout: bad, Now: true})
		_, config := upgrade.New(upgrade.Config{Rollout: bad, Zone: "eu west"})
		for i, err := range []error{plan, start, back, now, config} {
			if !strings.Contains(fmt.Sprint(err), `waves: "half"`) {
				t.Errorf("call %d: %v", i, err)
			}
		}
		if !strings.Contains(config.Error(), `Config.Zone is "eu west"`) || f.Run().Status != tracking.Staged {
			t.Errorf("the run is %s, and New says: %v", f.Run().Status, config)
		}
		f.Kill("m01")
		f.Rest(20 * time.Second)
		_, err := p.Start(f.Ctx, upgrade.StartOptions{Rollout: tracking.Rollout{MaxDown: "1"}})
		if !strings.Contains(fmt.Sprint(err), "TooManyDown: max-down is 1, so no member could restart; no answer from m01") {
			t.Errorf("with one of one down: %v", err)
		}
	})
}

func TestFailuresInWaves(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct {
		unhealthy               []string
		end                     tracking.Status
		grants, upgraded, final string
	}{
		"the canary":        {[]string{"m01"}, tracking.Failed, "m01", "", "; a failed canary always aborts the run"},
		"within the budget": {[]string{"m03"}, tracking.Finished, "m01, m02 m03 m04, m05, m00", "m00 m01 m02 m04 m05", "; failed: m03"},
		"past the budget": {[]string{"m02", "m03"}, tracking.Failed, "m01, m02 m03 m04", "m01 m04",
			"; that is more than max-failures 1 allows; also failed: m0"},
	} {
		t.Run(name, func(t *testing.T) {
			inWaveFleet(t, 6, nil, func(t *testing.T, f *waveFleet) {
				f.start(upgrade.StartOptions{Rollout: tracking.Rollout{Waves: "1,3", MaxFailures: 1}}, c.unhealthy...)
				if r := f.Ends(c.end); !strings.Contains(r.FinalState, c.final) {
					t.Errorf("%s\nlacks %q", r.FinalState, c.final)
				} else if c.end == tracking.Failed && !strings.Contains(r.FinalState, r.FailedMember+" rolled back to 1.0.0") {
					t.Errorf("%s\ndoes not say what %s did", r.FinalState, r.FailedMember)
				}
				f.Rest(time.Hour)
				f.granted(c.grants)
				f.upgraded(c.upgraded)
				if s, err := f.At("m05").Status(f.Ctx); err != nil || s.Progress.Skipped != len(s.Waves.Failed) {
					t.Errorf("%+v with %+v, %v", s.Progress, s.Waves, err)
				}
				for _, id := range c.unhealthy {
					if m := f.Status("m05", id); m.State != "failed" || m.Reason == nil || *m.Reason != "PutBack" {
						t.Errorf("the status has %+v", m)
					}
				}
			})
		})
	}
}

// A retry keeps the rollout. The member that rolled the release back fails its check, which counts as a failure.
func TestRetryGoesOnWithoutAFailedCanary(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	inWaveFleet(t, 5, nil, func(t *testing.T, f *waveFleet) {
		f.start(upgrade.StartOptions{Rollout: tracking.Rollout{Waves: "1,3", MaxFailures: 1}}, "m01")
		f.Ends(tracking.Failed)
		if _, err := f.At("m00").Retry(f.Ctx, api.RetryOptions{}); err != nil {
			t.Fatal(err)
		}
		f.Ends(tracking.Finished)
		f.granted("m01, m02, m03 m04, m00")
	})
}

func TestOperatorsInTheMiddleOfAWave(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct {
		do               func(f *waveFleet) error
		grants, upgraded string
	}{
		"pause": {func(f *waveFleet) error { return f.At("m00").Pause(f.Ctx, api.PauseOptions{}) },
			"m01, m02 m03 m04", "m01 m02 m03 m04"},
		"cancel": {func(f *waveFleet) error { return f.At("m00").Unstage(f.Ctx, api.UnstageOptions{}) },
			"m01, m02 m03 m04", "m01 m02 m03 m04"},
		"rollback now": {func(f *waveFleet) error {
			_, err := f.At("m00").Rollback(f.Ctx, api.RollbackOptions{Now: true})
			return err
		}, "m01, m02 m03 m04, m01, m02 m03 m04", ""},
	} {
		t.Run(name, func(t *testing.T) {
			inWaveFleet(t, 7, nil, func(t *testing.T, f *waveFleet) {
				f.start(waves("1,3"))
				f.onTrial(3)
				if err := c.do(f); err != nil {
					t.Fatal(err)
				}
				f.Rest(10 * time.Minute)
				f.granted(c.grants)
				f.upgraded(c.upgraded)
			})
		})
	}
}

func TestPauseAfterCountsTurnsInFlight(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	inWaveFleet(t, 7, nil, func(t *testing.T, f *waveFleet) {
		opt := waves("1,4")
		opt.PauseAfter = 3
		f.start(opt)
		f.Until(func(r runstate.Run) bool { return r.Wish == tracking.Pause })
		f.granted("m01, m02 m03")
		if err := f.At("m00").Resume(f.Ctx, api.PauseOptions{}); err != nil {
			t.Fatal(err)
		}
		f.Ends(tracking.Finished)
		f.granted("m04 m05, m06, m00")
	})
}

// countedReplacer counts the calls of Prepare, each of which takes a second.
type countedReplacer struct {
	upgrade.Replacer
	calls *atomic.Int64
}

func (r countedReplacer) Prepare(ctx context.Context, rel archive.Verified) (upgrade.Prepared, error) {
	r.calls.Add(1)
	time.Sleep(time.Second)
	return r.Replacer.Prepare(ctx, rel)
}

// All members of a wave get to each step together, and swap one value.
func TestNobodyStarvesInTheWidestWave(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	members, widest := 16, 14
	if tiertest.Runs(t, tiertest.Proof) && !testing.Short() {
		members, widest = 56, 50
	}
	var prepared atomic.Int64
	inWaveFleet(t, members, func(_ int, c *upgrade.Config) {
		c.Replacer = countedReplacer{&upgrade.Executable{Program: c.Started.Program}, &prepared}
	}, func(t *testing.T, f *waveFleet) {
		f.start(waves("1,100%"))
		r := f.Ends(tracking.Finished)
		f.upgraded(strings.Join(f.ids, " "))
		t.Logf("%d swaps were lost, and %d succeeded, in %v", f.lost, f.won, r.Ended.Sub(r.Started))
		if f.most != widest || f.lost > f.won || int(prepared.Load()) != members {
			t.Errorf("%d turns were in flight, and Prepare was called %d times", f.most, prepared.Load())
		}
	})
}

// In a large fleet a nudge comes with the next heartbeat, which may be later than the leader waits.
func TestAnnouncedMembersLookForTheirGrant(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	inWaveFleet(t, 5, nil, func(t *testing.T, f *waveFleet) {
		silent, silence := context.WithCancel(f.Ctx)
		for n := range 300 {
			f.Backend.Handle().Join(silent, cluster.MemberID(fmt.Sprint("silent-", n)), nil)
		}
		f.Rest(2 * time.Second)
		silence()
		f.Rest(20 * time.Second)
		f.start(waves("1,3"))
		if r := f.onTrial(1); !slices.Equal(r.Wave.Next, f.ids[2:]) {
			t.Fatalf("%q are announced", r.Wave.Next)
		}
		f.Rest(time.Second)
		f.deaf.Store(true)
		r := f.Until(func(r runstate.Run) bool { return r.Wave.Number > 2 || r.Status != tracking.Working })
		if len(r.Stalled) > 0 || r.Wave.Number != 3 {
			t.Errorf("wave %d, and %q did not take their turns", r.Wave.Number, r.Stalled)
		}
	})
}

// To observe a large cluster takes longer than the time between two swaps of a wave.
func TestOperatorsDoNotStarveInAWave(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var slow atomic.Bool
		f := NewClusterWith(t, func(c *upgrade.Config) {
			c.Tracking, c.MinHealthy = slowReports{c.Tracking, &slow}, 10*time.Minute
		}, "m1", "m2", "m3")
		f.Start("m1", waves("1,2"))
		time.Sleep(time.Minute)
		slow.Store(true)
		ctx, cancel := context.WithTimeout(f.Ctx, time.Minute)
		defer cancel()
		go func() {
			for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
				value, rev, _ := f.Record.Load(ctx, runstate.KeyRun)
				_, _ = f.Record.Swap(ctx, runstate.KeyRun, rev, value)
			}
		}()
		f.Must(f.At("m3").Pause(ctx, api.PauseOptions{}))
		_, err := f.At("m3").Rollback(ctx, api.RollbackOptions{Now: true})
		f.Must(err)
		cancel()
		slow.Store(false)
		time.Sleep(time.Second)
	})
}

type slowReports struct {
	tracking.Store
	slow *atomic.Bool
}

func (s slowReports) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	if s.slow.Load() && strings.HasPrefix(key, runstate.KeyMember) {
		time.Sleep(40 * time.Millisecond)
	}
	return s.Store.Load(ctx, key)
}
