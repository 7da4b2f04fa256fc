package fleet_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// lose restores an earlier record, expects the halt, and resumes.
func lose(f *Servers, restore func()) {
	f.T.Helper()
	restore()
	f.Until(func(r runstate.Run) bool { return r.Fleet.Halted != "" })
	f.Rest(2 * time.Second)
	must(f.T, f.At("a").Resume(f.Ctx, api.PauseOptions{}))
	f.Rest(20 * time.Second)
}

// wantRollback requests a rollback, which has to undo from and restart exactly those members.
func wantRollback(f *Servers, o api.RollbackOptions, from, to, restarts string) {
	f.T.Helper()
	f.Restarts()
	id, err := f.At("a").Rollback(f.Ctx, o)
	must(f.T, err)
	f.Until(func(r runstate.Run) bool { return r.ID == id })
	r := f.Ends(tracking.Finished)
	if got := f.Restarts(); r.From != from || r.Fleet.Target.Version != to || got != restarts {
		f.T.Errorf("%s -> %s has restarted %q, want %s -> %s and %q", r.From, r.Fleet.Target.Version, got, from, to, restarts)
	}
}

func TestLostRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	scene(t, "its release is no target for new machines or for a rollback", func(t *testing.T) {
		f := NewSignedServers(t, nil, "a", "b", "c")
		f.Upgrade("a", "1.1.0")
		restore := f.Backend.Backup()
		rollBack(f, "a")
		lose(f, restore)
		f.Replace("1.0.0", "a", "b", "c") // the record has the remembered rollback by now
		f.Add("old", "0.9.0")
		f.Rest(20 * time.Second)
		f.Have("a 1.0.0, b 1.0.0, c 1.0.0, old 0.9.0")
		wantDrift(f, "old", "1.0.0", "lost the rollback of 1.1.0")
		if status(f, "a").Rollback.Forward {
			t.Error("one old image hides the advice to repeat the rollback")
		}
		f.Terminate("old")
		wantRollback(f, api.RollbackOptions{}, "1.1.0", "1.0.0", "")
	})
	scene(t, "its repetition goes no further", func(t *testing.T) {
		f := twiceUpgraded(t, nil, "a")
		restore := f.Backend.Backup()
		f.Upgrade("a", "1.3.0")
		rollBack(f, "a")
		lose(f, restore)
		wantRollback(f, api.RollbackOptions{}, "1.3.0", "1.2.0", "")
	})
	scene(t, "the next release is not rolled back to it", func(t *testing.T) {
		f := twiceUpgraded(t, nil, "a")
		restore := f.Backend.Backup()
		rollBack(f, "a")
		lose(f, restore)
		f.Upgrade("a", "1.3.0")
		rollBack(f, "a")
		f.Have("a 1.1.0")
	})
	scene(t, "a restored run of its release cannot be retried", func(t *testing.T) {
		f := NewSignedServers(t, nil, "a", "b", "c")
		pauseAtCanary(f, "1.1.0")
		restore := f.Backend.Backup()
		wantRollback(f, api.RollbackOptions{Now: true}, "1.1.0", "1.0.0", "b")
		lose(f, restore)
		_, err := f.At("a").Retry(f.Ctx, api.RetryOptions{})
		RefusedFor(t, err, reasons.NothingStaged)
		f.Have("a 1.0.0, b 1.0.0, c 1.0.0")
	})
	scene(t, "the memory rolls no member back", func(t *testing.T) {
		f := twiceUpgraded(t, nil, "a", "c")
		f.Terminate("c")
		restore := f.Backend.Backup()
		rollBack(f, "a")
		lose(f, restore)
		f.Start("c")
		f.Rest(time.Minute)
		f.Stage("a", "1.3.0") // a new run does not make it a cause either
		must(t, f.At("a").Unstage(f.Ctx, api.UnstageOptions{}))
		f.Rest(time.Minute)
		f.Have("a 1.1.0, c 1.2.0")
		wantRollback(f, api.RollbackOptions{}, "1.2.0", "1.1.0", "c")
	})
	scene(t, "a member that returns overrides no later installation", func(t *testing.T) {
		f := twiceUpgraded(t, nil, "a", "c")
		restore := f.Backend.Backup()
		rollBack(f, "a")
		f.Terminate("c")
		lose(f, restore)
		f.Upgrade("a", "1.2.0")
		f.Start("c")
		f.Add("d", "1.0.0")
		f.Rest(time.Minute)
		f.Have("a 1.2.0, c 1.2.0, d 1.2.0")
	})
	scene(t, "only a member that returns remembers it", func(t *testing.T) {
		f := twiceUpgraded(t, nil, "a", "b", "c")
		f.Replace("1.1.0", "b")
		restore := f.Backend.Backup()
		rollBack(f, "a")
		f.Terminate("c")
		f.Terminate("b")
		f.Terminate("a")
		restore()
		f.Add("a", "1.2.0")
		lose(f, func() { f.Start("c") })
		f.Add("b", "1.1.0")
		f.Rest(time.Minute)
		f.Have("a 1.2.0, b 1.1.0, c 1.1.0")
	})
}

// The members are stopped during the restore, so only their journals can show the loss.
func TestLostRequestHaltsAfterARestart(t *testing.T) {
	for name, request := range map[string]func(*Servers) error{
		"cancel": func(f *Servers) error { return f.At("a").Unstage(f.Ctx, api.UnstageOptions{}) },
		"exclusion": func(f *Servers) error {
			_, err := f.At("a").Retry(f.Ctx, api.RetryOptions{Forget: []string{"dead"}})
			return err
		},
		"resume and pause": func(f *Servers) error {
			must(f.T, f.At("a").Resume(f.Ctx, api.PauseOptions{}))
			return f.At("a").Pause(f.Ctx, api.PauseOptions{})
		},
	} {
		scene(t, name, func(t *testing.T) {
			f := NewSignedServers(t, nil, "a", "b", "c", "dead")
			pauseAtCanary(f, "1.1.0")
			f.Kill("dead")
			f.Rest(20 * time.Second)
			restore := f.Backend.Backup()
			must(t, request(f))
			f.Rest(20 * time.Second)
			for _, id := range []string{"a", "b", "c"} {
				f.Terminate(id)
			}
			lose(f, func() { restore(); f.Start("a") })
		})
	}
}

func TestRollbackReturnsToWhatRanBefore(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	fromImages := func(t *testing.T, ids ...string) *Servers {
		f := twiceUpgraded(t, nil, ids...)
		f.Replace("1.3.0", ids...)
		return f
	}
	scene(t, "images, then a canary", func(t *testing.T) {
		f := fromImages(t, "b", "c", "a")
		f.Add("dead", "1.2.0")
		f.Rest(time.Second)
		f.Kill("dead")
		f.Rest(10 * time.Second)
		canary := pauseAtCanary(f, "1.4.0")
		wantRollback(f, api.RollbackOptions{Now: true, To: "1.3.0"}, "1.4.0", "1.3.0", canary)
	})
	scene(t, "images, then a whole upgrade", func(t *testing.T) {
		f := fromImages(t, "a")
		f.Upgrade("a", "1.4.0")
		rollBack(f, "a")
		f.Have("a 1.3.0")
	})
	scene(t, "only images", func(t *testing.T) {
		f := fromImages(t, "a")
		rollBack(f, "a")
		f.Have("a 1.2.0")
	})
	for name, commit := range map[string]bool{"a lost start": false, "a lost start after a commit": true} {
		scene(t, name, func(t *testing.T) {
			f := twiceUpgraded(t, nil, "a", "b")
			if commit {
				must(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
				f.Rest(5 * time.Second)
			}
			restore := f.Backend.Backup()
			canary := pauseAtCanary(f, "1.3.0")
			lose(f, restore)
			wantRollback(f, api.RollbackOptions{Now: true, To: "1.2.0"}, "1.3.0", "1.2.0", canary)
		})
	}
	for name, again := range map[string]bool{"two lost upgrades": false, "two lost upgrades, one repeated": true} {
		scene(t, name, func(t *testing.T) {
			f := twiceUpgraded(t, nil, "a")
			restore := f.Backend.Backup()
			f.Upgrade("a", "1.3.0")
			f.Upgrade("a", "1.4.0")
			if lose(f, restore); again {
				f.Upgrade("a", "1.4.0")
			}
			_, err := f.At("a").Rollback(f.Ctx, api.RollbackOptions{Now: !again})
			must(t, err)
			f.Ends(tracking.Finished)
			f.Have("a 1.3.0")
		})
	}
}

func upload(f *Servers, release []byte) (api.Staged, error) {
	return f.At("a").Stage(f.Ctx, bytes.NewReader(release), api.StageOptions{By: "jane", Size: -1})
}

// stores uploads version, which must start nothing.
func stores(f *Servers, version string) {
	f.T.Helper()
	before := f.Run()
	staged, err := upload(f, f.Release(version))
	if must(f.T, err); !staged.Stored || f.Run().ID != before.ID || f.Run().Status != before.Status {
		f.T.Fatalf("%+v; the run is %s, and was %s", staged, f.Run().ID, before.ID)
	}
}

func TestArchiveBelowTheFloor(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	// first returns a fleet that has begun with 1.1.0, and was upgraded to 1.2.0.
	first := func(t *testing.T, ids ...string) *Servers {
		f := NewSignedServers(t, nil, ids...)
		f.Replace("1.1.0", ids...)
		f.Upgrade("a", "1.2.0")
		return f
	}
	scene(t, "the first version", func(t *testing.T) {
		f := first(t, "a")
		f.Replace("1.0.0", "a")
		_, err := f.At("a").Rollback(f.Ctx, api.RollbackOptions{})
		RefusedFor(t, err, reasons.NoPrevious)
		if way := status(f, "a").Rollback; way.To != "1.1.0" || len(way.ByName) != 1 || way.ByName[0] != "1.0.0" {
			t.Errorf("want the version that ran before, and the image by name: %+v", way)
		}
		stores(f, "1.1.0")
		rollBack(f, "a")
		f.Have("a 1.1.0")
	})
	scene(t, "the target, at a member without a floor", func(t *testing.T) {
		f := first(t, "b", "a")
		rollBack(f, "a")
		f.Replace("1.0.0", "a")
		wantDrift(f, "a", "1.1.0", "no archive of 1.1.0")
		stores(f, "1.1.0")
		f.Rest(20 * time.Second)
		f.Have("a 1.1.0, b 1.1.0")
	})
	scene(t, "a machine keeps its limit on downgrades", func(t *testing.T) {
		f := first(t, "b", "c", "a")
		f.Replace("1.2.1", "c")
		f.Upgrade("a", "1.2.0")
		stores(f, "1.1.0")
		rollBack(f, "a")
		f.Have("a 1.1.0, b 1.1.0, c 1.2.0")
	})
	scene(t, "any other archive is refused", func(t *testing.T) {
		f := first(t, "a")
		for reason, release := range map[string][]byte{
			archive.RolledBack: f.Release("1.0.0"),
			archive.Unsigned:   Packed(t, "1.1.0"),
			archive.Expired:    f.ExpiringRelease("1.1.0", time.Now().Add(time.Second)),
		} {
			f.Rest(2 * time.Second)
			_, err := upload(f, release)
			RefusedFor(t, err, reason)
		}
		must(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
		_, err := upload(f, f.Release("1.1.0"))
		RefusedFor(t, err, archive.RolledBack)
	})
}

// loseInTurn kills the next member that has restarted in the run.
func loseInTurn(f *Servers, but string) string {
	var id string
	f.Until(func(r runstate.Run) bool {
		for _, t := range r.Turns {
			if t.State == tracking.Rejoining && t.Member != but {
				id = t.Member
			}
		}
		return id != ""
	})
	f.Kill(id)
	return id
}

func TestRollbackPastALostMachine(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const evict = 5 * time.Minute
	begin := func(t *testing.T, minAvailable string, o api.RollbackOptions) *Servers {
		f := NewSignedServers(t, func(_ string, c *upgrade.Config) { c.MinAvailable = minAvailable }, "a", "b", "c", "d")
		f.Upgrade("a", "1.1.0")
		_, err := f.At("a").Rollback(f.Ctx, o)
		must(t, err)
		return f
	}
	m := tiertest.NewMatrix(t, "one at a time")
	for name, options := range map[string]api.RollbackOptions{
		"one at a time":    {},
		"with max-down":    {Rollout: tracking.Rollout{MaxDown: "1"}},
		"in waves":         {Rollout: tracking.Rollout{Waves: "1,2"}},
		"of the bake time": {By: decide.ByBakeTime + "b crashed)"},
	} {
		m.Run(name, bubble(func(t *testing.T) {
			f := begin(t, "", options)
			lost, began := loseInTurn(f, ""), time.Now()
			wantContains(t, f.Ends(tracking.Finished).FinalState, "no answer from "+lost)
			if f.Have("a 1.0.0, b 1.0.0, c 1.0.0, d 1.0.0"); time.Since(began) >= evict {
				t.Errorf("it took %v", time.Since(began))
			}
		}))
	}
	scene(t, "the former leader", func(t *testing.T) {
		tiertest.Need(t, tiertest.Proof)
		f := begin(t, "", api.RollbackOptions{})
		id := f.Until(func(r runstate.Run) bool { return len(r.Turns) > 0 }).Leader
		f.Until(func(r runstate.Run) bool { return r.Turn(id) != nil && r.Turn(id).State == tracking.Rejoining })
		f.Kill(id)
		wantContains(t, f.Ends(tracking.Finished).FinalState, "no answer from "+id)
	})
	scene(t, "a second one fails it", func(t *testing.T) {
		f := begin(t, "1", api.RollbackOptions{})
		first, began := loseInTurn(f, ""), time.Now()
		second := loseInTurn(f, first)
		r := f.Ends(tracking.Failed)
		wantContains(t, r.FinalState, first)
		if r.Reason != reasons.Vanished || r.FailedMember != second || time.Since(began) >= evict {
			t.Errorf("after %v: %s", time.Since(began), r.FinalState)
		}
	})
	scene(t, "a member that has returned does not count", func(t *testing.T) {
		tiertest.Need(t, tiertest.Proof)
		f := begin(t, "1", api.RollbackOptions{})
		first := loseInTurn(f, "")
		loseInTurn(f, first)
		f.Start(first)
		f.Ends(tracking.Finished)
	})
	scene(t, "MinAvailable holds", func(t *testing.T) {
		f := begin(t, "3", api.RollbackOptions{})
		loseInTurn(f, "")
		f.Restarts()
		if f.Rest(3 * time.Minute); f.Restarts() != "" || f.Run().Waiting.Reason != reasons.QuorumAtRisk {
			t.Errorf("the run waits for %+v", f.Run().Waiting)
		}
	})
	scene(t, "the canary of the upgrade that it cancels", func(t *testing.T) {
		f := NewSignedServers(t, nil, "a", "b", "c", "d")
		f.Begin("a", "1.1.0")
		f.Until(func(r runstate.Run) bool { return r.Turn("c") != nil && r.Turn("c").State == tracking.Restarting })
		f.Kill("c")
		began := time.Now()
		if wantRollback(f, api.RollbackOptions{Now: true}, "1.1.0", "1.0.0", "b"); time.Since(began) >= evict {
			t.Errorf("it took %v", time.Since(began))
		}
	})
}
