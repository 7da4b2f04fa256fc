package integrity_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/runstate"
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

// crashes is a Persist hook in which the process crashes.
func crashes(r *Replica) error {
	r.Crash = true
	return nil
}

// persistsSlowly is a Persist hook that exceeds the time limit of the snapshot trial.
func persistsSlowly(r *Replica) error {
	r.Slow = true
	return nil
}

// skip turns off the checks ids.
func skip(ids ...string) func(*upgrade.Config) {
	return func(c *upgrade.Config) { c.SkipChecks = ids }
}

// servesAsLeader is a client that talks only to the leader, with success.
func servesAsLeader(r *Replica) (sent bool, err error) { return r.Leads, nil }

// failsAsLeader is the client of a release whose leader fails every write.
func failsAsLeader(r *Replica) (sent bool, err error) {
	if r.New {
		return r.Leads, errBroken
	}
	return r.Leads, nil
}

// newEntries adds to app a release that writes a new kind of entry once it has led for three seconds. isNew reports
// whether the old version meets such an entry at index.
func newEntries(app *App) (isNew func(r *Replica, index uint64) bool) {
	const ticksInThreeSeconds = 12
	var ticksAsLeader int
	var lastApplied, firstNew uint64

	app.Tick = func(r *Replica) {
		if !r.New || !r.Leads {
			return
		}
		ticksAsLeader++
		if ticksAsLeader == ticksInThreeSeconds {
			firstNew = lastApplied + 2
		}
	}

	return func(r *Replica, index uint64) bool {
		lastApplied = max(lastApplied, index)
		return !r.New && firstNew > 0 && index >= firstNew
	}
}

// droppingNewEntries returns app with snapshots, and with the release of newEntries. The old version does not apply
// the new entries, and returns result for them.
func droppingNewEntries(app App, result error) App {
	isNew := newEntries(&app)
	app.Persist = persists
	app.Apply = func(r *Replica, index uint64) (uint64, error) {
		if isNew(r, index) {
			return 0, result
		}
		return index, nil
	}
	return app
}

// indexOfLine returns the position of the first line of that type in the transcript of run, or -1.
func indexOfLine(run runstate.Run, kind string) int {
	return slices.IndexFunc(run.Log, func(line tracking.Line) bool { return line.Type == kind })
}

func TestGoodReleaseTakesOneSnapshot(t *testing.T) {
	tiertest.Slow(t)
	tests := map[string]struct {
		skipped            []string
		wantUnderOldLeader bool
	}{
		"":                           {wantUnderOldLeader: false},
		"without the leader's trial": {skipped: []string{api.CheckLeaderTrial}, wantUnderOldLeader: true},
	}
	for name, tc := range tests {
		var taken atomic.Int64 // by the new version
		count := func(*Replica) error {
			taken.Add(1)
			return nil
		}
		app := App{Persist: persistsIfOld(count), Scheme: oneScheme, Edit: skip(tc.skipped...)}

		play(t, name, app, three, func(t *testing.T, c *Replicated) {
			// Until the last member is accepted, the release takes only the snapshot of the trial.
			c.AwaitLine("m1", "member.accepted")
			run := c.Run()
			transcript := c.Machines["m1"].Transcript()
			snapshot := indexOfLine(run, decide.LineSnapshot)
			if snapshot < 0 {
				t.Fatalf("got no snapshot trial, want one:\n%s", transcript)
			}
			if got := snapshot < indexOfLine(run, "leader.hands-over"); got != tc.wantUnderOldLeader {
				t.Errorf("snapshot under the old leader: %v, want %v\n%s", got, tc.wantUnderOldLeader, transcript)
			}
			if got := taken.Load(); got != 1 {
				t.Errorf("%d snapshots in the run, want 1", got)
			}
			if indexOfLine(run, decide.LineWarning) >= 0 {
				t.Errorf("got a warning, want none:\n%s", transcript)
			}

			// After the run, every member takes snapshots again.
			ending := c.WantEnd("", "", AllNew)
			wantIntact(c)
			if got := taken.Load(); got < 4 {
				t.Errorf("%d snapshots in all, want at least 4", got)
			}
			if got := c.Leaders(); got != "m1 m2" {
				t.Errorf("leaders: %s, want m1 m2", got)
			}
			if ending.Cut != nil {
				t.Errorf("cut work: %+v, want none", ending.Cut)
			}
		})
	}
}

func TestCrashInTheSnapshotRollsBack(t *testing.T) {
	tiertest.Slow(t)
	five := []string{"m1", "m2", "m3", "m4", "m5"}
	skippedChecks := map[string][]string{
		"":                           nil,
		"without the leader's trial": {api.CheckLeaderTrial},
	}
	for name, skipped := range skippedChecks {
		var crashed atomic.Int64
		countAndCrash := func(r *Replica) error {
			crashed.Add(1)
			return crashes(r)
		}
		app := App{Persist: persistsIfOld(countAndCrash), Edit: skip(skipped...)}

		play(t, name, app, five, func(t *testing.T, c *Replicated) {
			ending := c.WantEnd(reasons.LeaderFailed, "failed the snapshot trial", AllOld+", m4 1.0.0, m5 1.0.0")

			wantIntact(c)
			if got := crashed.Load(); got != 1 {
				t.Errorf("%d crashes, want 1", got)
			}
			if got := c.Machines["m1"].Boots; got != 1 {
				t.Errorf("the old leader has started %d times, want 1", got)
			}

			// The first four restarts are those of the upgrade.
			if got := c.Out[4]; got != ending.FailedMember {
				t.Errorf("%s rolled back first, want %s, which crashed; restarts: %v", got, ending.FailedMember, c.Out)
			}
		})
	}

	// The member with the lowest ID would otherwise go first.
	app := App{Persist: persistsIfOld(crashes), Edit: skip(api.CheckLeaderTrial)}
	play(t, "on another follower than the first", app, three, func(t *testing.T, c *Replicated) {
		// m2 restarts with a damage file, so m3 gets the snapshot trial.
		c.Await("m3 has its turn", func(r runstate.Run) bool { return r.Turn("m3") != nil })
		c.Must(os.WriteFile(binfile.DamagePath(binaryOf(c, "m2")), []byte("?"), 0o600))
		c.At("m2").Kill(ErrKilled)

		ending := c.WantEnd(reasons.LeaderFailed, "m3 failed the snapshot trial", AllOld)

		// The last two restarts are those of the rollback.
		if got := c.Out[len(c.Out)-2]; got != ending.FailedMember {
			t.Errorf("%s rolled back first, want %s, which crashed; restarts: %v", got, ending.FailedMember, c.Out)
		}
	})
}

func TestOutcomesOfTheSnapshotTrial(t *testing.T) {
	tiertest.Need(t, tiertest.CI)

	refused := App{Persist: persistsIfOld(func(*Replica) error { return errors.ErrUnsupported })}
	play(t, "refused", refused, three, func(t *testing.T, c *Replicated) {
		c.WantEnd("", "", AllNew)
		c.TranscriptHas(decide.LineWarning, "the snapshot was refused")
	})

	slow := App{Persist: persistsIfOld(persistsSlowly)}
	play(t, "slow", slow, three, func(t *testing.T, c *Replicated) {
		c.WantEnd("", "", AllNew)
		c.TranscriptHas(decide.LineWarning, "is slow")
	})

	skipped := App{Persist: persistsIfOld(crashes), Edit: skip(api.CheckSnapshotTrial)}
	play(t, "skipped", skipped, three, func(t *testing.T, c *Replicated) {
		c.AwaitLine("m1", "member.accepted")
		c.TranscriptHas("leader.accepted", "accepted as the leader")
	})

	play(t, "the follower is down", slow, three, func(t *testing.T, c *Replicated) {
		run := c.Await("a snapshot", func(r runstate.Run) bool {
			turn := r.Turn("m1")
			return turn != nil && turn.Snapshot != ""
		})
		follower := run.Turn("m1").Snapshot

		c.Sim.SetHealthy(cluster.MemberID(follower), false)
		c.After(30 * time.Second)

		want := "start " + follower
		if got := c.Status().Waiting; got == nil || !strings.Contains(got.Do, want) {
			t.Errorf("waiting: %+v, want the advice %q", got, want)
		}
	})

	failing := App{Persist: persistsIfOld(func(*Replica) error { return errors.New("secret") })}
	play(t, "Persist fails", failing, three, func(t *testing.T, c *Replicated) {
		c.After(30 * time.Minute)
		c.Want(ButM1)
		wantHeldByAlarm(c, "could not write a snapshot")
		if got := c.Status().Analysis.Alarm; strings.Contains(got, "secret") {
			t.Fatalf("the alarm is %q, want it without the application's error", got)
		}

		// An operator can overrule the alarm.
		c.Must(c.At("m1").Resume(t.Context(), api.PauseOptions{}))
		c.WantEnd("", "", AllNew)
	})
}

// The release drops entries without an error, and is stopped only as the leader.
func TestRollbackHealsAcceptedMembers(t *testing.T) {
	tiertest.Slow(t)
	app := App{Apply: miscounts, Request: failsAsLeader, Persist: persists}

	play(t, "", app, three, func(t *testing.T, c *Replicated) {
		c.WantEnd(reasons.LeaderFailed, "", AllOld)
		wantIntact(c)
	})

	// The limit began nine minutes earlier, with the first member's trial.
	play(t, "after a pause", app, three, func(t *testing.T, c *Replicated) {
		pauseAtTrialOf(c, "m2")
		c.After(9*time.Minute + 40*time.Second)
		c.Must(c.At("m1").Resume(t.Context(), api.PauseOptions{}))

		c.WantEnd(reasons.LeaderFailed, "", AllOld)
		wantIntact(c)
	})
}

func TestSnapshotOfAnUndoneReleaseIsReported(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	miscountsAfterTrial := func(r *Replica, index uint64) (uint64, error) {
		if time.Since(r.Born) > time.Minute {
			return miscounts(r, index)
		}
		return index, nil
	}

	tests := map[string]struct {
		app          App
		wantReported []string
	}{
		"without a checksum": {
			app:          App{},
			wantReported: []string{"m2", "m3"},
		},
		"the checksum clears it": {
			app:          App{Scheme: oneScheme},
			wantReported: nil,
		},
		"both are wrong in the same way": {
			app:          App{Scheme: oneScheme, Apply: miscountsAfterTrial},
			wantReported: []string{"m2", "m3"},
		},
	}
	for name, tc := range tests {
		play(t, name, tc.app, three, func(t *testing.T, c *Replicated) {
			// The release runs on m2 and m3 for longer than its snapshots are refused.
			pauseAtTrialOf(c, "m3")
			c.After(11 * time.Minute)
			wantNoneReported(c)

			rollBackNow(c)
			wantReported(c, tc.wantReported...)
		})
	}
}

// The application takes a snapshot before it creates the engine, as raft.RecoverCluster does.
func TestSnapshotBeforeTheEngineIsReported(t *testing.T) {
	snapshotOnM3 := func(c *upgrade.Config) {
		if c.Cluster.Self() != "m3" {
			return
		}
		observer := c.Cluster.(replica.Provider).Replica()
		if err := observer.Snapshotting(); err == nil {
			_ = observer.Persisted(nil)
		}
	}

	good := App{Persist: persists, Edit: snapshotOnM3}
	play(t, "not for a good release", good, three, func(t *testing.T, c *Replicated) {
		c.WantEnd("", "", AllNew)
		c.Restart()
		c.After(time.Minute)

		wantIntact(c)
	})

	bad := App{Persist: persists, Edit: snapshotOnM3, Request: failsAsLeader}
	play(t, "after a rollback", bad, three, func(t *testing.T, c *Replicated) {
		c.WantEnd(reasons.LeaderFailed, "", AllOld)
		wantReported(c, "m3")
	})
}

func TestOldVoterSkipsNewEntries(t *testing.T) {
	tiertest.Slow(t)
	const warning = "m1 computes another state from the log with 1.0.0"
	skipping := func(app App) App { return droppingNewEntries(app, nil) }

	play(t, "without a checksum", skipping(App{}), three, func(t *testing.T, c *Replicated) {
		c.WantEnd("", "", AllNew)
		wantIntact(c)
	})

	play(t, "with a checksum", skipping(App{Scheme: oneScheme}), three, func(t *testing.T, c *Replicated) {
		c.WantEnd("", "", AllNew)
		c.TranscriptHas(decide.LineWarning, warning)
		wantIntact(c)
	})

	noTrial := App{
		Edit:    skip(api.CheckLeaderTrial),
		Latency: func(*Replica) time.Duration { return 2 * time.Second },
	}
	play(t, "without the leader's trial", skipping(noTrial), three, func(t *testing.T, c *Replicated) {
		c.WantEnd("", "", AllNew)
		wantIntact(c)
	})

	// The new binary of m1 does not replay the log, so the entries stay lost.
	play(t, "on disk", skipping(App{Scheme: oneScheme, OnDisk: true}), three, func(t *testing.T, c *Replicated) {
		c.WantEnd("", "", AllNew)
		c.TranscriptHas(decide.LineWarning, warning)
		wantReported(c, "m1")
	})
}

func TestOldVoterCrashesOnNewEntries(t *testing.T) {
	tiertest.Slow(t)
	app := App{Persist: persists, Request: servesAsLeader}
	app.Fatal = newEntries(&app)
	play(t, "it starts its prepared binary", app, three, func(t *testing.T, c *Replicated) {
		c.WantEnd("", "", AllNew)
		c.TranscriptHas(decide.LineWarning, "because m1 crashes on a log entry with 1.0.0; automatic rollback is off")
		wantIntact(c)

		// No member rolls back automatically, or still expects to start a prepared binary.
		for _, id := range three {
			state := c.At(id).Journal()
			if state.Bake.Barred == "" {
				t.Errorf("%s: %+v, want its rollback barred", id, state.Bake)
			}
			if state.Escape.Armed {
				t.Errorf("%s: %+v, want it disarmed", id, state.Escape)
			}
		}

		// The status does not advise a rollback, and warns of one.
		status := c.Status()
		if got := fmt.Sprint(situation.Of(&status, status.ObservedAt).Next); strings.Contains(got, "roll back") {
			t.Errorf("the status advises %s, want no rollback", got)
		}
		const wantWarning = "m1 crashes on a log entry"
		if got := fmt.Sprint(situation.RollbackWarnings(&status)); !strings.Contains(got, wantWarning) {
			t.Errorf("a rollback warns %s, want %q", got, wantWarning)
		}
	})

	var m1Crashes atomic.Bool
	inBothVersions := App{
		Persist: persists,
		Fatal:   func(r *Replica, _ uint64) bool { return r.Member == "m1" && m1Crashes.Load() },
	}
	play(t, "only once", inBothVersions, three, func(t *testing.T, c *Replicated) {
		c.AwaitLine("m1", "leader.hands-over")

		m1Crashes.Store(true)
		c.After(2 * time.Minute)
		m1Crashes.Store(false)

		c.WantEnd(reasons.PutBack, "m1 rolled back", ButM1)
	})

	var oldCrashes atomic.Bool
	inOldVersion := App{
		Persist: persists,
		Fatal:   func(r *Replica, _ uint64) bool { return !r.New && oldCrashes.Load() },
	}
	play(t, "not after a cancellation", inOldVersion, three, func(t *testing.T, c *Replicated) {
		c.AwaitLine("m1", "leader.hands-over")
		c.Unstage()

		oldCrashes.Store(true)
		c.After(time.Minute)
		oldCrashes.Store(false)
		c.After(time.Minute)

		c.Want(ButM1)
	})

	healthy := App{Persist: persists, Request: servesAsLeader}
	play(t, "not for other crashes", healthy, three, func(t *testing.T, c *Replicated) {
		c.AwaitLine("m1", "leader.hands-over")

		for range 3 {
			c.At("m1").Kill(ErrKilled)
			c.After(3 * time.Second)
		}

		c.Want(ButM1)
	})
}

func TestPlanShowsWhatIsNotSeen(t *testing.T) {
	const noChecksum, backups = "offers no checksum", "backups through raft.Snapshot"
	tests := map[string]struct {
		app       App
		wantCount map[string]int // how often the plan has each phrase
	}{
		"raft": {
			app:       App{Persist: persists},
			wantCount: map[string]int{noChecksum: 1, backups: 1},
		},
		"with a checksum": {
			app:       App{Persist: persists, Scheme: oneScheme},
			wantCount: map[string]int{noChecksum: 0, backups: 1},
		},
	}
	for name, tc := range tests {
		InBubble(t, name, func(t *testing.T) {
			c := NewReplicated(t, tc.app, three...)
			Stage(t, c.At("m1"), "1.1.0")

			plan, err := c.At("m1").Plan(t.Context(), api.CheckOptions{})
			c.Must(err)

			text := strings.Join(plan.Cost, "\n")
			for phrase, want := range tc.wantCount {
				if got := strings.Count(text, phrase); got != want {
					t.Errorf("the plan has %q %d times, want %d:\n%s", phrase, got, want, text)
				}
			}
		})
	}
}
