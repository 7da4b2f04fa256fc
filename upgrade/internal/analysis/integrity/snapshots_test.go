package integrity_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

func persists(*Replica) error { return nil }

// persistsIfOld returns a Persist hook that calls inNew in the new version.
func persistsIfOld(inNew func(*Replica) error) func(*Replica) error {
	return func(r *Replica) error {
		if r.New {
			return inNew(r)
		}
		return nil
	}
}

func crashes(r *Replica) error {
	r.Crash = true
	return nil
}

func skip(ids ...string) func(*upgrade.Config) { return func(c *upgrade.Config) { c.SkipChecks = ids } }

// failsAsLeader is the client of a release whose leader fails every write.
func failsAsLeader(r *Replica) (bool, error) {
	if r.New {
		return r.Leads, errBroken
	}
	return r.Leads, nil
}

// newEntries adds to app a release that writes a new kind of entry once it has led for three seconds. isNew reports
// whether the old version meets such an entry at index.
func newEntries(app *App) (isNew func(r *Replica, index uint64) bool) {
	var ticks int
	var last, first uint64
	app.Tick = func(r *Replica) {
		if r.New && r.Leads {
			if ticks++; ticks == 12 {
				first = last + 2
			}
		}
	}
	return func(r *Replica, index uint64) bool {
		last = max(last, index)
		return !r.New && first > 0 && index >= first
	}
}

func wantIntact(c *Replicated) {
	c.T.Helper()
	if wrong := c.Wrong(three...); wrong != nil || damaged(c) != nil {
		c.T.Errorf("wrong: %v; reported damaged: %v", wrong, damaged(c))
	}
	for _, id := range three {
		if found, _ := binfile.ClearDamage(binfile.Program{Path: c.Machines[id].Path}); found {
			c.T.Errorf("%s keeps a mark", id)
		}
	}
}

func TestGoodReleaseTakesOneSnapshot(t *testing.T) {
	for name, skipped := range map[string][]string{"": nil, "without the leader's trial": {api.CheckLeaderTrial}} {
		var taken atomic.Int64
		count := persistsIfOld(func(*Replica) error { taken.Add(1); return nil })
		play(t, name, App{Persist: count, Scheme: oneScheme, Edit: skip(skipped...)}, three, func(t *testing.T, c *Replicated) {
			c.AwaitLine("m1", "member.accepted")
			r := c.Run()
			at := func(kind string) int {
				return slices.IndexFunc(r.Log, func(l tracking.Line) bool { return l.Type == kind })
			}
			if underOld := at(decide.LineSnapshot) < at("leader.hands-over"); at(decide.LineSnapshot) < 0 || underOld != (skipped != nil) {
				t.Errorf("transcript:\n%s", c.Machines["m1"].Transcript())
			}
			if n := taken.Load(); n != 1 {
				t.Errorf("%d snapshots in the run", n)
			}
			e := c.WantEnd("", "", AllNew)
			if wantIntact(c); c.Leaders() != "m1 m2" || taken.Load() < 4 || e.Cut != nil || at(decide.LineWarning) >= 0 {
				t.Errorf("leaders: %s; %d snapshots; %+v\n%s", c.Leaders(), taken.Load(), e, c.Machines["m1"].Transcript())
			}
		})
	}
}

func TestCrashInTheSnapshotRollsBack(t *testing.T) {
	for name, skipped := range map[string][]string{"": nil, "without the leader's trial": {api.CheckLeaderTrial}} {
		var n atomic.Int64
		app := App{Persist: persistsIfOld(func(r *Replica) error { n.Add(1); return crashes(r) }), Edit: skip(skipped...)}
		play(t, name, app, []string{"m1", "m2", "m3", "m4", "m5"}, func(t *testing.T, c *Replicated) {
			e := c.WantEnd(reasons.LeaderFailed, "failed the snapshot trial", AllOld+", m4 1.0.0, m5 1.0.0")
			if wantIntact(c); n.Load() != 1 || c.Machines["m1"].Boots != 1 {
				t.Errorf("%d crashes; m1 has started %d times", n.Load(), c.Machines["m1"].Boots)
			}
			if first := c.Out[4]; first != e.FailedMember {
				t.Errorf("%s has crashed, but the restarts were %v", e.FailedMember, c.Out)
			}
		})
	}
	// The member with the lowest ID would otherwise go first.
	m2IsDamaged := App{Persist: persistsIfOld(crashes), Edit: skip(api.CheckLeaderTrial)}
	play(t, "on another follower than the first", m2IsDamaged, three, func(t *testing.T, c *Replicated) {
		c.Await("m3 has its turn", func(r tracking.Run) bool { return r.Turn("m3") != nil })
		c.Must(os.WriteFile(binfile.DamagePath(binfile.Program{Path: c.Machines["m2"].Path}), []byte("?"), 0o600))
		c.At("m2").Kill(ErrKilled)
		if e := c.WantEnd(reasons.LeaderFailed, "m3 failed the snapshot trial", AllOld); e.FailedMember != c.Out[len(c.Out)-2] {
			t.Errorf("restarts: %v", c.Out)
		}
	})
}

func TestOutcomesOfTheSnapshotTrial(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, tc := range map[string]struct {
		persist func(*Replica) error
		warning string
	}{
		"refused": {func(*Replica) error { return errors.ErrUnsupported }, "the snapshot was refused"},
		"slow":    {func(r *Replica) error { r.Slow = true; return nil }, "is slow"},
	} {
		play(t, name, App{Persist: persistsIfOld(tc.persist)}, three, func(t *testing.T, c *Replicated) {
			c.WantEnd("", "", AllNew)
			c.TranscriptHas(decide.LineWarning, tc.warning)
		})
	}
	skipped := App{Persist: persistsIfOld(crashes), Edit: skip(api.CheckSnapshotTrial)}
	play(t, "skipped", skipped, three, func(t *testing.T, c *Replicated) {
		c.AwaitLine("m1", "member.accepted")
		c.TranscriptHas("leader.accepted", "accepted as the leader")
	})
	slow := App{Persist: persistsIfOld(func(r *Replica) error { r.Slow = true; return nil })}
	play(t, "the follower is down", slow, three, func(t *testing.T, c *Replicated) {
		r := c.Await("a snapshot", func(r tracking.Run) bool { return r.Turn("m1") != nil && r.Turn("m1").Snapshot != "" })
		id := r.Turn("m1").Snapshot
		c.Sim.SetHealthy(cluster.MemberID(id), false)
		c.After(30 * time.Second)
		if w := c.Status().Waiting; w == nil || !strings.Contains(w.Do, "start "+id) {
			t.Errorf("waiting: %+v", w)
		}
	})
	failing := App{Persist: persistsIfOld(func(*Replica) error { return errors.New("secret") })}
	play(t, "Persist fails", failing, three, func(t *testing.T, c *Replicated) {
		c.After(30 * time.Minute)
		c.Want(ButM1)
		a := c.Status().Analysis
		if !a.Held || !strings.Contains(a.Alarm, "could not write a snapshot") || strings.Contains(a.Alarm, "secret") {
			t.Fatalf("analysis: %+v", a)
		}
		c.Must(c.At("m1").Resume(t.Context(), upgrade.PauseOptions{}))
		c.WantEnd("", "", AllNew)
	})
}

// The release drops entries without an error, and is stopped only as the leader.
func TestRollbackHealsAcceptedMembers(t *testing.T) {
	app := App{Apply: miscounts, Request: failsAsLeader, Persist: persists}
	play(t, "", app, three, func(t *testing.T, c *Replicated) {
		c.WantEnd(reasons.LeaderFailed, "", AllOld)
		wantIntact(c)
	})
	// The limit began nine minutes earlier, with the first member's trial.
	play(t, "after a pause", app, three, func(t *testing.T, c *Replicated) {
		c.AwaitLine("m2", "member.rejoining")
		c.Must(c.At("m1").Pause(t.Context(), upgrade.PauseOptions{}))
		c.After(9*time.Minute + 40*time.Second)
		c.Must(c.At("m1").Resume(t.Context(), upgrade.PauseOptions{}))
		c.WantEnd(reasons.LeaderFailed, "", AllOld)
		wantIntact(c)
	})
}

func TestSnapshotOfAnUndoneReleaseIsReported(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	late := func(r *Replica, index uint64) (uint64, error) {
		if time.Since(r.Born) > time.Minute {
			return miscounts(r, index)
		}
		return index, nil
	}
	for name, tc := range map[string]struct {
		app     App
		damaged []string
	}{
		"without a checksum":             {App{}, []string{"m2", "m3"}},
		"the checksum clears it":         {App{Scheme: oneScheme}, nil},
		"both are wrong in the same way": {App{Scheme: oneScheme, Apply: late}, []string{"m2", "m3"}},
	} {
		play(t, name, tc.app, three, func(t *testing.T, c *Replicated) {
			c.AwaitLine("m3", "member.rejoining")
			c.Must(c.At("m1").Pause(t.Context(), upgrade.PauseOptions{}))
			if c.After(11 * time.Minute); damaged(c) != nil {
				t.Errorf("reported damaged before the rollback: %v", damaged(c))
			}
			_, err := c.At("m1").Rollback(t.Context(), upgrade.RollbackOptions{Now: true})
			c.Must(err)
			c.Settles()
			if c.Want(AllOld); !slices.Equal(damaged(c), tc.damaged) {
				t.Errorf("reported damaged: %v", damaged(c))
			}
		})
	}
}

// The application takes a snapshot before it creates the engine, as raft.RecoverCluster does.
func TestSnapshotBeforeTheEngineIsReported(t *testing.T) {
	app := App{Persist: persists, Edit: func(c *upgrade.Config) {
		if o := c.Cluster.(replica.Provider).Replica(); c.Cluster.Self() == "m3" && o.Snapshotting() == nil {
			_ = o.Persisted(nil)
		}
	}}
	play(t, "not for a good release", app, three, func(t *testing.T, c *Replicated) {
		c.WantEnd("", "", AllNew)
		c.Restart()
		c.After(time.Minute)
		wantIntact(c)
	})
	app.Request = failsAsLeader
	play(t, "after a rollback", app, three, func(t *testing.T, c *Replicated) {
		if c.WantEnd(reasons.LeaderFailed, "", AllOld); !slices.Equal(damaged(c), []string{"m3"}) {
			t.Errorf("reported damaged: %v", damaged(c))
		}
	})
}

func TestOldVoterSkipsNewEntries(t *testing.T) {
	for name, app := range map[string]App{
		"without a checksum":         {},
		"with a checksum":            {Scheme: oneScheme},
		"without the leader's trial": {Edit: skip(api.CheckLeaderTrial), Latency: func(*Replica) time.Duration { return 2 * time.Second }},
		"on disk":                    {Scheme: oneScheme, OnDisk: true},
	} {
		isNew := newEntries(&app)
		app.Persist, app.Apply = persists, func(r *Replica, index uint64) (uint64, error) {
			if isNew(r, index) {
				return 0, nil
			}
			return index, nil
		}
		play(t, name, app, three, func(t *testing.T, c *Replicated) {
			c.WantEnd("", "", AllNew)
			if app.Scheme != nil {
				c.TranscriptHas(decide.LineWarning, "m1 computes another state from the log with 1.0.0")
			}
			if !app.OnDisk {
				wantIntact(c)
			} else if !slices.Equal(damaged(c), []string{"m1"}) {
				t.Errorf("reported damaged: %v", damaged(c))
			}
		})
	}
}

func TestOldVoterCrashesOnNewEntries(t *testing.T) {
	app := App{Persist: persists, Request: func(r *Replica) (bool, error) { return r.Leads, nil }}
	app.Fatal = newEntries(&app)
	play(t, "it starts its prepared binary", app, three, func(t *testing.T, c *Replicated) {
		c.WantEnd("", "", AllNew)
		c.TranscriptHas(decide.LineWarning, "because m1 crashes on a log entry with 1.0.0; automatic rollback is off")
		wantIntact(c)
		for _, id := range three {
			if j := c.At(id).Journal(); j.Bake.Barred == "" || j.Escape.Armed {
				t.Errorf("%s: %+v, %+v", id, j.Bake, j.Escape)
			}
		}
		s := c.Status()
		advice := fmt.Sprint(situation.Of(&s, s.ObservedAt).Next)
		warnings := fmt.Sprint(situation.RollbackWarnings(&s))
		if strings.Contains(advice, "roll back") || !strings.Contains(warnings, "m1 crashes on a log entry") {
			t.Errorf("the status advises %s, and a rollback warns %s", advice, warnings)
		}
	})

	var fatal atomic.Bool
	both := App{Persist: persists, Fatal: func(r *Replica, _ uint64) bool { return r.Member == "m1" && fatal.Load() }}
	play(t, "only once", both, three, func(t *testing.T, c *Replicated) {
		c.AwaitLine("m1", "leader.hands-over")
		fatal.Store(true)
		c.After(2 * time.Minute)
		fatal.Store(false)
		c.WantEnd(reasons.PutBack, "m1 rolled back", ButM1)
	})

	var cancelled atomic.Bool
	afterCancel := App{Persist: persists, Fatal: func(r *Replica, _ uint64) bool { return !r.New && cancelled.Load() }}
	play(t, "not after a cancellation", afterCancel, three, func(t *testing.T, c *Replicated) {
		c.AwaitLine("m1", "leader.hands-over")
		c.Unstage()
		cancelled.Store(true)
		c.After(time.Minute)
		cancelled.Store(false)
		c.After(time.Minute)
		c.Want(ButM1)
	})

	play(t, "not for other crashes", App{Persist: persists, Request: app.Request}, three, func(t *testing.T, c *Replicated) {
		c.AwaitLine("m1", "leader.hands-over")
		for range 3 {
			c.At("m1").Kill(ErrKilled)
			c.After(3 * time.Second)
		}
		c.Want(ButM1)
	})
}

func TestPlanShowsWhatIsNotSeen(t *testing.T) {
	for name, tc := range map[string]struct {
		app  App
		want int
	}{"raft": {App{Persist: persists}, 2}, "with a checksum": {App{Persist: persists, Scheme: oneScheme}, 1}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := NewReplicated(t, tc.app, three...)
				Stage(t, c.At("m1"), "1.1.0")
				p, err := c.At("m1").Plan(t.Context(), upgrade.CheckOptions{})
				c.Must(err)
				text := strings.Join(p.Cost, "\n")
				if strings.Count(text, "offers no checksum")+strings.Count(text, "backups through raft.Snapshot") != tc.want {
					t.Error(text)
				}
			})
		})
	}
}
