package fleet_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

func rollBack(f *Servers, at string) runstate.Run {
	f.T.Helper()
	_, err := f.At(at).Rollback(f.Ctx, api.RollbackOptions{})
	must(f.T, err)
	return f.Ends(tracking.Finished)
}

// wantDrift fails the test unless the member id has drifted from the version want, with a reason that contains why.
func wantDrift(f *Servers, id, want, why string) {
	f.T.Helper()
	m := f.Status("a", id)
	if m.Expected != want {
		f.T.Errorf("%s runs %s, and is expected to run %q", id, m.Version, m.Expected)
	}
	wantContains(f.T, m.Behind, why)
}

func TestCatchUp(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	scene(t, "a few at a time, with a trial", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c", "d", "e", "f")
		f.Upgrade("a", "1.1.0")
		must(t, f.At("a").Unstage(f.Ctx, api.UnstageOptions{}))
		f.Restarts()
		for i := range 5 {
			f.Add(fmt.Sprint("n", i), "1.0.0")
		}
		f.Rest(8 * time.Second)
		if got := f.Restarts(); len(got) != len("n0 ")*decide.MaxCatchingUp-1 || f.At("n0").Journal().Floor != 0 {
			t.Errorf("before the first trial has ended: restarts %q, floor %d", got, f.At("n0").Journal().Floor)
		}
		f.Rest(time.Minute)
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0, d 1.1.0, e 1.1.0, f 1.1.0, n0 1.1.0, n1 1.1.0, n2 1.1.0, n3 1.1.0, n4 1.1.0")
		wantContains(t, fmt.Sprint(f.Run().Log), "n4: runs the target version, 1.1.0")
		if slots := f.Run().Fleet.CatchingUp; len(slots) > 0 || f.At("n4").Journal().Floor != 1 || !isEmpty(f.Machine("n4").Blobs) {
			t.Errorf("afterwards: slots %v, floor %d", slots, f.At("n4").Journal().Floor)
		}
	})
	scene(t, "not so many that too few serve", func(t *testing.T) {
		f := NewServers(t, func(_ string, c *upgrade.Config) { c.MinAvailable = "2" }, "a", "b", "c")
		f.Upgrade("a", "1.1.0")
		f.Terminate("b")
		f.Terminate("c")
		f.Restarts()
		f.Add("d", "1.0.0")
		if f.Rest(time.Minute); f.Restarts() != "" {
			t.Fatal("it has restarted with one other server")
		}
		f.Add("e", "1.0.0")
		if f.Rest(8 * time.Second); len(f.Restarts()) != 1 {
			t.Fatal("not exactly one of the two has restarted")
		}
	})
	scene(t, "those that are not ready do not count", func(t *testing.T) {
		var unready atomic.Bool
		f := NewServers(t, func(id string, c *upgrade.Config) {
			unreadyWhile("b", &unready)(id, c)
			c.MinAvailable = "2"
		}, "a", "b", "c")
		f.Upgrade("a", "1.1.0")
		f.Terminate("c")
		unready.Store(true)
		f.Rest(time.Minute)
		f.Add("d", "1.0.0")
		f.Rest(10 * time.Second)
		wantDrift(f, "d", "1.1.0", "1 of 3 servers would be up while d restarts")
	})
	scene(t, "a release that was rolled back and is wanted again stays", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		f.Upgrade("a", "1.1.0")
		rollBack(f, "a")
		f.Begin("a", "1.1.0")
		r := f.Until(func(r runstate.Run) bool { return len(r.Turns) > 0 && r.Turns[0].State == tracking.Rejoining })
		must(t, f.At("a").Pause(f.Ctx, api.PauseOptions{}))
		f.Rest(time.Minute)
		must(t, f.At("a").Unstage(f.Ctx, api.UnstageOptions{}))
		if f.Rest(time.Minute); f.Machine(r.Turns[0].Member).Installed() != "1.1.0" {
			t.Error("it has gone back by itself")
		}
	})
	scene(t, "while something else is staged", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b")
		f.Upgrade("a", "1.1.0")
		Stage(t, f.At("a"), "1.2.0")
		f.Add("c", "1.0.0")
		f.Rest(time.Minute)
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0")
		f.Upgrade("a", "1.2.0")
	})
	scene(t, "not where upgrades are disabled", func(t *testing.T) {
		f := NewServers(t, func(id string, c *upgrade.Config) {
			if id == "c" {
				c.Disabled = errors.New("the package manager owns it")
			}
		}, "a", "b")
		f.Upgrade("a", "1.1.0")
		f.Add("c", "1.0.0")
		f.Rest(time.Minute)
		f.Have("a 1.1.0, b 1.1.0, c 1.0.0")
		wantDrift(f, "c", "1.1.0", "its upgrades are disabled: the package manager owns it") // before any download
	})
	scene(t, "a locally rolled-back release is not retried", func(t *testing.T) {
		f := NewServers(t, func(id string, c *upgrade.Config) {
			c.ConfirmTimeout = time.Minute
			if id == "c" {
				UnreadyAs(c, "1.1.0", "no licence")
			}
		}, "a", "b")
		f.Upgrade("a", "1.1.0")
		f.Restarts()
		f.Add("c", "1.0.0")
		f.Rest(6 * time.Minute)
		f.Have("a 1.1.0, b 1.1.0, c 1.0.0")
		wantDrift(f, "c", "1.1.0", "no licence")
		if got, r := f.Restarts(), f.Run(); got != "c" || r.Status != tracking.Finished || len(r.Fleet.CatchingUp) > 0 {
			t.Errorf("restarts %q; the run is %s, slots %v", got, r.Status, r.Fleet.CatchingUp)
		}
	})
	scene(t, "a manually installed binary stays, and so does a newer one", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		f.Upgrade("a", "1.2.0")
		f.Terminate("b")
		f.Machine("b").Put("1.1.0")
		f.Start("b")
		f.Add("d", "1.3.0")
		f.Rest(time.Minute)
		f.Have("a 1.2.0, b 1.1.0, c 1.2.0, d 1.3.0")
		wantDrift(f, "b", "1.2.0", "manually")
		wantDrift(f, "d", "1.2.0", "")
		if s, err := f.At("a").Status(f.Ctx); err != nil || s.Rollback.To != "1.0.0" {
			t.Errorf("%v: a rollback would go to %+v", err, s.Rollback)
		}
	})
	scene(t, "the release is judged at that moment", func(t *testing.T) {
		key, err := archive.GenerateKey()
		must(t, err)
		f := NewServers(t, func(id string, c *upgrade.Config) {
			if id == "strict" {
				c.Keys, c.AllowUnsigned = []archive.PublicKey{key.Public()}, false
			}
		}, "a", "b")
		release := PackedWith(t, archive.Manifest{Product: "kvd", Version: "1.1.0", Counter: 1, Expires: time.Now().Add(5 * time.Minute)},
			Script("1.1.0"))
		_, err = f.At("a").Stage(f.Ctx, bytes.NewReader(release), api.StageOptions{Size: -1})
		must(t, err)
		start(f, "a", upgrade.StartOptions{})
		f.Ends(tracking.Finished)
		f.Add("strict", "1.0.0")
		f.Rest(6 * time.Minute)
		f.Add("late", "1.0.0")
		f.Rest(time.Minute)
		f.Have("a 1.1.0, b 1.1.0, late 1.0.0, strict 1.0.0")
		wantDrift(f, "late", "1.1.0", "expired")
		wantDrift(f, "strict", "1.1.0", "sign")
	})
	scene(t, "a run that begins meanwhile calls it off", func(t *testing.T) {
		draining, began := make(chan struct{}), make(chan struct{})
		signal := sync.OnceFunc(func() { close(draining) })
		f := NewServers(t, func(id string, c *upgrade.Config) {
			if id == "c" {
				c.Drain = func(context.Context) (func(), error) { signal(); <-began; return func() {}, nil }
			}
		}, "a", "b")
		f.Upgrade("a", "1.1.0")
		Stage(t, f.At("a"), "1.2.0")
		f.Restarts()
		f.Add("c", "1.0.0")
		<-draining
		f.Begin("a", "1.2.0")
		close(began)
		f.Ends(tracking.Finished)
		if got := f.Restarts(); len(got) != len("a b c") {
			t.Errorf("restarts: %s", got)
		}
		f.Have("a 1.2.0, b 1.2.0, c 1.2.0")
	})
	scene(t, "a rollback that was cancelled is not undone", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		f.Upgrade("a", "1.1.0")
		_, err := f.At("a").Rollback(f.Ctx, api.RollbackOptions{})
		must(t, err)
		r := f.Until(func(r runstate.Run) bool { return len(r.Turns) > 0 && r.Turns[0].State == tracking.Rejoining })
		must(t, f.At("c").Unstage(f.Ctx, api.UnstageOptions{}))
		f.Add("d", "1.0.0")
		if f.Rest(time.Minute); f.Machine(r.Turns[0].Member).Installed() != "1.0.0" || f.Machine("d").Installed() != "1.0.0" {
			t.Errorf("a member has caught up to what was being rolled back: %s", f.Restarts())
		}
	})
}

func isEmpty(store archive.Store) bool { return count(store) == 0 }

func count(store archive.Store) (n int) {
	for range store.List(context.Background()) {
		n++
	}
	return n
}

func TestArchives(t *testing.T) {
	tiertest.Slow(t)
	scene(t, "are removed when nobody can need them", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b")
		holds := func(when string, want int) {
			t.Helper()
			if f.Rest(10 * time.Second); count(f.Backend.Handle().Archives()) != want {
				t.Errorf("%s the fleet has %d archives, want %d", when, count(f.Backend.Handle().Archives()), want)
			}
		}
		Stage(t, f.At("b"), "1.1.0")
		holds("staged:", 1)
		must(t, f.At("b").Unstage(f.Ctx, api.UnstageOptions{}))
		holds("unstaged:", 0)
		for _, version := range []string{"1.1.0", "1.2.0", "1.3.0"} {
			f.Upgrade("b", version)
		}
		holds("for the target and a rollback", 2)
		must(t, f.At("b").Commit(f.Ctx, api.CommitOptions{}))
		holds("committed:", 1)
	})
	scene(t, "come from the feed if that has them", func(t *testing.T) {
		site := NewSite(t)
		site.Publish("1.1.0")
		f := NewServers(t, func(id string, c *upgrade.Config) {
			c.Cluster = named(id)
			if id != "offline" {
				site.Follow(c)
			}
			c.Cluster, c.Keys = nil, []archive.PublicKey{site.Key.Public()}
		}, "a", "b", "offline")
		_, err := f.At("b").Feed().Fetch(f.Ctx, api.FetchOptions{Wait: true})
		must(t, err)
		start(f, "b", upgrade.StartOptions{})
		f.Ends(tracking.Finished)
		f.Add("late", "1.0.0")
		f.Rest(time.Minute)
		f.Have("a 1.1.0, b 1.1.0, late 1.1.0, offline 1.1.0")
		if got := fmt.Sprint(slices.Sorted(slices.Values(site.Asked(".zip")))); got != "[a b late]" {
			t.Errorf("the feed has served the archive to %s", got)
		}
	})
}

func TestSharedData(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	var mu sync.Mutex
	notices := map[string]string{}
	// migrating has 1.1.0 change the data so that older binaries can no longer use them.
	migrating := func(t *testing.T) func(string, *upgrade.Config) {
		return func(id string, c *upgrade.Config) {
			if c.Started.InFleet(func() upgrade.Fleet { return c.Fleet }); c.Started.Identity.Version == "1.1.0" {
				must(t, c.Started.NoWayBack(t.Context()))
			}
			c.Notify = func(_ context.Context, n upgrade.Notice) error {
				mu.Lock()
				defer mu.Unlock()
				if n.Run == "" {
					notices[t.Name()+id] = n.Type + " " + n.Text
				}
				return nil
			}
		}
	}
	lastNotice := func(t *testing.T, id string) string {
		mu.Lock()
		defer mu.Unlock()
		return notices[t.Name()+id]
	}
	scene(t, "NoWayBack of one holds for all", func(t *testing.T) {
		var migrated sync.Map
		f := NewServers(t, func(id string, c *upgrade.Config) {
			migrating(t)(id, c)
			if version := c.Started.Identity.Version; version != "1.0.0" {
				migrated.Store(true, true)
			} else {
				c.Ready = func(context.Context) error {
					if _, is := migrated.Load(true); is {
						return errors.New("no such column")
					}
					return nil
				}
			}
		}, "a", "b", "c")
		f.Begin("a", "1.1.0")
		f.Until(InState("b", tracking.Rejoining))
		f.Rest(2 * time.Second)
		wantContains(t, RefusedFor(t, f.At("c").Healthy(f.Ctx), reasons.Outdated).Message, "c runs 1.0.0, and the shared data need 1.1.0 or later")
		wantContains(t, lastNotice(t, "c"), "fleet.outdated c runs 1.0.0")
		_, err := f.At("c").Rollback(f.Ctx, api.RollbackOptions{Now: true})
		RefusedFor(t, err, reasons.DataNotReadable)
		f.Ends(tracking.Finished)
		f.Add("d", "1.0.0")
		f.Rest(time.Minute)
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0, d 1.1.0")
		must(t, f.At("d").Healthy(f.Ctx))
	})
	scene(t, "until an operator installs the older release again", func(t *testing.T) {
		f := NewServers(t, func(id string, c *upgrade.Config) {
			migrating(t)(id, c)
			UnreadyAs(c, "1.1.0", "the migration has failed")
			shortLimits(id, c)
		}, "a", "b", "c")
		f.Begin("a", "1.1.0")
		f.Ends(tracking.Failed)
		RefusedFor(t, f.At("a").Healthy(f.Ctx), reasons.Outdated)
		Stage(t, f.At("a"), "1.0.0")
		start(f, "a", upgrade.StartOptions{Skip: []string{"server-ready", "archive-older"}})
		f.Ends(tracking.Finished)
		f.Have("a 1.0.0, b 1.0.0, c 1.0.0")
		must(t, f.At("b").Healthy(f.Ctx))
	})
	scene(t, "which also works with healthy and unreachable members", func(t *testing.T) {
		tiertest.Need(t, tiertest.Proof)
		f := NewServers(t, nil, "a", "b", "c", "d", "e")
		f.Upgrade("a", "1.1.0")
		must(t, f.At("e").Config.Started.NoWayBack(f.Ctx))
		f.Rest(time.Second)
		f.Link("e").SetAway(true)
		f.Upgrade("a", "1.0.0")
		f.Link("e").SetAway(false)
		f.Rest(10 * time.Second)
		must(t, f.At("a").Healthy(f.Ctx))
	})
	scene(t, "also without a previous binary, and before the fleet is known", func(t *testing.T) {
		f := NewServers(t, func(id string, c *upgrade.Config) {
			if id == "born" {
				must(t, c.Started.NoWayBack(t.Context()))
			}
		}, "a", "b")
		f.Upgrade("a", "1.1.0")
		f.Add("born", "1.1.0")
		f.Rest(time.Second)
		_, err := f.At("a").Rollback(f.Ctx, api.RollbackOptions{})
		if RefusedFor(t, err, reasons.DataNotReadable); !f.At("b").Journal().Target().Shut {
			t.Error("b would still go back by itself")
		}
	})
	scene(t, "after a commit", func(t *testing.T) {
		var committed sync.Map
		f := NewServers(t, func(id string, c *upgrade.Config) {
			version := c.Started.Identity.Version
			c.Committed = func(context.Context) error { committed.Store(id+" "+version, true); return nil }
			if id == "c" && version == "1.0.0" {
				c.Startable = func(context.Context) error { return errors.New("its settings are gone") }
			}
		}, "a", "b", "c")
		f.Kill("c")
		f.Upgrade("a", "1.1.0")
		must(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
		f.Start("c")
		f.Add("early", "1.2.0")
		f.Rest(time.Minute)
		wantContains(t, RefusedFor(t, f.At("c").Healthy(f.Ctx), reasons.Outdated).Message, "need 1.1.0")
		for who, want := range map[string]bool{"b 1.1.0": true, "c 1.0.0": false, "early 1.2.0": false} {
			if _, got := committed.Load(who); got != want {
				t.Errorf("%s was told that formats may change: %v", who, got)
			}
		}
	})
}

// named is a membership from which Site.Follow takes the ID.
func named(id string) cluster.Membership { return cluster.Single(cluster.MemberID(id), "") }

// Anyone who can write the record can set any target. A member that catches up still verifies the release as it would
// an upload.
func TestForgedTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		site := NewSite(t)
		f := NewServers(t, func(_ string, c *upgrade.Config) {
			c.Keys, c.AllowUnsigned = []archive.PublicKey{site.Key.Public()}, false
		}, "a", "b")
		backend, unsigned := f.Backend.Handle(), Packed(t, "1.1.0")
		forge(f, func(r *runstate.Run) {
			r.Fleet.SetBy, r.Fleet.Skip = "FORGED", []string{api.CheckSignature}
			r.Fleet.Target = runstate.Archive{Version: "1.1.0", Digest: string(archive.DigestOf(unsigned)),
				Size: int64(len(unsigned)), SignedBy: []string{site.Key.Public().ID()}}
		})
		_, err := backend.Archives().Put(f.Ctx, "", bytes.NewReader(unsigned))
		must(t, err)
		f.Rest(time.Minute)
		f.Have("a 1.0.0, b 1.0.0")
		wantContains(t, f.Status("a", "b").Behind, "sign")
	})
}
