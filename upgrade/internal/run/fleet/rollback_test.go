package fleet_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// twiceUpgraded returns a fleet after upgrades to 1.1.0 and 1.2.0. ids must include a.
func twiceUpgraded(t *testing.T, edit func(string, *upgrade.Config), ids ...string) *Servers {
	f := NewSignedServers(t, edit, ids...)
	f.Upgrade("a", "1.1.0")
	f.Upgrade("a", "1.2.0")
	return f
}

func status(f *Servers, at string) upgrade.Status {
	f.T.Helper()
	s, err := f.At(at).Status(f.Ctx)
	must(f.T, err)
	return s
}

// forge changes the run as any writer of the record can.
func forge(f *Servers, edit func(*runstate.Run)) {
	r, record := f.Run(), f.Backend.Handle().Record()
	r.Rev, r.Fleet.Trail = r.Rev+1, nil
	edit(&r)
	value, err := r.Encode()
	must(f.T, err)
	_, rev, err := record.Load(f.Ctx, runstate.KeyRun)
	must(f.T, err)
	_, err = record.Swap(f.Ctx, runstate.KeyRun, rev, value)
	must(f.T, err)
}

// slowArchives is a fleet whose archives take long to open.
type slowArchives struct {
	upgrade.Fleet
	archive.Store
}

func (s slowArchives) Archives() archive.Store { return s }

func (s slowArchives) Open(ctx context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error) {
	time.Sleep(2 * time.Minute)
	return s.Store.Open(ctx, d)
}

func TestRollbackByArchive(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, image := range []string{"1.0.0", "1.2.0"} {
		scene(t, "all machines are from the image "+image, func(t *testing.T) {
			f := twiceUpgraded(t, nil, "a")
			f.Replace(image, "a")
			floor := f.At("a").Journal().Floor
			r := rollBack(f, "a")
			if f.Have("a 1.1.0"); r.From != "1.2.0" || f.At("a").Journal().Floor != max(floor, 2) {
				t.Errorf("it has undone %s; the floor was %d, and is %d", r.From, floor, f.At("a").Journal().Floor)
			}
			if way := status(f, "a").Rollback; way.To != "" {
				t.Errorf("the next rollback would go to the image: %+v", way)
			}
		})
	}
	scene(t, "a previous binary is damaged, and a member is unreachable", func(t *testing.T) {
		f := twiceUpgraded(t, nil, "a", "b", "c")
		f.Machine("b").ReplaceFile(".kvd.previous", "damaged")
		f.Machine("c").ReplaceFile(".kvd.previous", "damaged")
		f.Terminate("c")
		rollBack(f, "a")
		f.Start("c")
		f.Rest(20 * time.Second)
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0")
	})
	scene(t, "after a later release has failed on that member", func(t *testing.T) {
		f := NewSignedServers(t, func(_ string, c *upgrade.Config) { UnreadyAs(c, "1.3.0", "no licence") }, "a")
		f.Upgrade("a", "1.1.0")
		must(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
		f.Upgrade("a", "1.2.0")
		f.Replace("1.0.0", "a")
		f.Begin("a", "1.3.0")
		f.Ends(tracking.Failed)
		rollBack(f, "a")
		f.Have("a 1.1.0")
	})
	scene(t, "a slow download is waited for", func(t *testing.T) {
		f := twiceUpgraded(t, func(id string, c *upgrade.Config) {
			if id == "slow" {
				c.Fleet = slowArchives{c.Fleet, c.Fleet.Archives()}
			}
		}, "a")
		f.Add("slow", "1.2.0")
		f.Rest(time.Second)
		wantContains(t, rollBack(f, "a").FinalState, "on a slow")
	})
	scene(t, "a member is restarted in its turn", func(t *testing.T) {
		var crashed atomic.Bool
		f := twiceUpgraded(t, nil, "a", "b")
		f.Replace("1.0.0", "b")
		f.At("b").Reconfigure(func(c *upgrade.Config) {
			c.Restart.Check = func(context.Context, string) error {
				if r := f.Run(); r.Turn("b") != nil && !crashed.Swap(true) {
					f.Link("b").SetAway(true)
					f.At("b").Kill(ErrKilled)
				}
				return nil
			}
		})
		if wantContains(t, rollBack(f, "a").FinalState, "on a b"); !crashed.Load() {
			t.Error("it has not crashed")
		}
	})
	scene(t, "the data are checked", func(t *testing.T) {
		f := twiceUpgraded(t, func(id string, c *upgrade.Config) {
			if id == "b" {
				c.Readable = func(context.Context, string) error { return errors.New("format 2") }
			}
		}, "a", "b")
		f.Replace("1.0.0", "b")
		_, err := f.At("a").Rollback(f.Ctx, api.RollbackOptions{})
		RefusedFor(t, err, reasons.DataNotReadable)
	})
	scene(t, "the key of the archive is not trusted any more", func(t *testing.T) {
		other, err := archive.GenerateKey()
		must(t, err)
		f := twiceUpgraded(t, func(_ string, c *upgrade.Config) {
			if c.Started.Identity.Version == "1.2.0" {
				c.Keys = []archive.PublicKey{other.Public()}
			}
			c.SkipChecks = []string{"next-upgrade"} // the key is replaced in one step
		}, "a", "b", "c")
		f.Replace("1.0.0", "b")
		wantContains(t, rollBack(f, "a").FinalState, "skipped: b")
		wantDrift(f, "b", "1.1.0", "not trusted here")
	})
	scene(t, "no member accepts the archive", func(t *testing.T) {
		f := twiceUpgraded(t, nil, "a")
		before := f.Run().Fleet.Target
		f.Replace("1.3.0", "a")
		f.Upgrade("a", "1.4.0")
		forge(f, func(r *runstate.Run) { r.Fleet.Before = before }) // as a leader with an older library sets it
		_, err := f.At("a").Rollback(f.Ctx, api.RollbackOptions{})
		wantContains(t, RefusedFor(t, err, reasons.NoPrevious).Message, "older than the binaries on this machine")
		_, err = f.At("a").Rollback(f.Ctx, api.RollbackOptions{To: "1.3.0"})
		must(t, err)
		f.Ends(tracking.Finished)
		f.Have("a 1.3.0")
	})
}

// A writer of the record chooses the target of a rollback. Below its floor a member stays within its own range.
func TestForgedRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, c := range []struct {
		name, signed, claimed      string
		commit, unsigned, migrates bool
		refusal                    string
	}{
		{name: "within the range", signed: "1.2.0", claimed: "1.2.0"},
		{name: "older than the kept binary", signed: "1.0.0", claimed: "1.0.0", refusal: "older than the binaries"},
		{name: "under a false version", signed: "1.0.0", claimed: "1.2.0", refusal: "older than the binaries"},
		{name: "without an order", signed: "nightly", claimed: "nightly", refusal: "not comparable"},
		{name: "below a commit", signed: "1.2.0", claimed: "1.2.0", commit: true, refusal: "commit or NoWayBack of 1.3.0"},
		{name: "below its own NoWayBack", signed: "1.2.0", claimed: "1.2.0", migrates: true, refusal: "NoWayBack"},
		{name: "unsigned", signed: "1.2.0", claimed: "1.2.0", unsigned: true, refusal: "sign"},
	} {
		scene(t, c.name, func(t *testing.T) {
			f := NewSignedServers(t, nil, "a")
			if f.Upgrade("a", "1.3.0"); c.commit {
				must(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
			}
			f.Upgrade("a", "1.4.0")
			f.Replace("1.1.0", "a")
			release := f.Release(c.signed)
			if c.unsigned {
				release = Packed(t, c.signed)
			}
			if f.Terminate("a"); c.migrates { // no engine runs to see it on record
				must(t, f.At("a").Config.Started.NoWayBack(f.Ctx))
			}
			forge(f, func(r *runstate.Run) {
				r.Archive.Version = c.claimed
				r.Fleet = runstate.FleetState{SetBy: "FORGED", Undone: "1.4.0", Past: []string{"1.1.0", c.claimed, "1.4.0"}}
				r.Fleet.Target = runstate.Archive{
					Version: c.claimed, Counter: 99, Digest: string(archive.DigestOf(release)), Size: int64(len(release)),
				}
			})
			_, err := f.Backend.Handle().Archives().Put(f.Ctx, "", bytes.NewReader(release))
			must(t, err)
			f.Machine("a").Rewrite(func(j *journal.Journal) { j.Fleet.Shared = j.Fleet.Program }) // or it would repeat it
			f.Start("a")
			if f.Rest(20 * time.Second); c.refusal == "" {
				f.Have("a " + c.signed)
				return
			}
			f.Have("a 1.4.0")
			wantContains(t, f.Status("a", "a").Behind, c.refusal)
		})
	}
}

func TestRejectedRelease(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	scene(t, "is skipped after a rollback that has stopped half-way", func(t *testing.T) {
		f := twiceUpgraded(t, nil, "a", "b")
		_, err := f.At("a").Rollback(f.Ctx, api.RollbackOptions{})
		must(t, err)
		f.Until(func(r runstate.Run) bool { return len(r.Turns) > 0 && r.Turns[0].State == tracking.Rejoining })
		must(t, f.At("a").Unstage(f.Ctx, api.UnstageOptions{}))
		f.Rest(5 * time.Second)
		f.Upgrade("a", "1.3.0")
		rollBack(f, "a")
		f.Add("d", "1.2.0")
		f.Rest(20 * time.Second)
		f.Have("a 1.1.0, b 1.1.0, d 1.1.0")
	})
	scene(t, "is a target again once it was installed", func(t *testing.T) {
		f := NewSignedServers(t, nil, "a")
		f.Upgrade("a", "1.1.0")
		rollBack(f, "a")
		if way := status(f, "a").Rollback; way.To != "" || !slices.Equal(way.ByName, []string{"1.1.0"}) {
			t.Errorf("a rollback would do %+v", way)
		}
		f.Upgrade("a", "1.1.0")
		f.Upgrade("a", "1.2.0")
		rollBack(f, "a")
		f.Have("a 1.1.0")
	})
}

// The bad release takes a member down while another waits for its restart. Only a turn can cure the first.
func TestFailingMemberGoesFirst(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		var unready atomic.Bool
		f := NewSignedServers(t, func(id string, c *upgrade.Config) {
			c.MinAvailable = "2"
			if c.Started.Identity.Version != "1.1.0" {
				return
			}
			unreadyWhile("c", &unready)(id, c)
			c.Drain = func(context.Context) (func(), error) {
				unready.Store(true)
				time.Sleep(5 * time.Second)
				return func() {}, nil
			}
		}, "a", "b", "c")
		f.Upgrade("a", "1.1.0")
		f.Restarts()
		if rollBack(f, "a"); f.Restarts() != "c a b" {
			t.Error(f.Run().Log)
		}
	})
}

func TestBakeTimeRollsAFleetBack(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	baking := func(unready *atomic.Bool) func(string, *upgrade.Config) {
		return func(id string, c *upgrade.Config) {
			c.BakeTime, c.Rollout.MaxDown = time.Minute, "1"
			if c.Started.Identity.Version == "1.2.0" {
				unreadyWhile("a", unready)(id, c)
			}
		}
	}
	m := tiertest.NewMatrix(t, "beside a machine that waits for its eviction, of 2")
	for _, ids := range [][]string{{"a", "lost"}, {"a", "b", "c", "lost"}} {
		m.Run(fmt.Sprint("beside a machine that waits for its eviction, of ", len(ids)), bubble(func(t *testing.T) {
			var unready atomic.Bool
			f := NewSignedServers(t, baking(&unready), ids...)
			f.Upgrade("a", "1.2.0")
			f.Kill("lost")
			unready.Store(true)
			f.Rest(90 * time.Second)
			if r := f.Run(); r.Kind != tracking.KindRollback || r.Status != tracking.Finished || f.Status("a", "lost").Healthy {
				t.Errorf("the %s is %s, and waits for %+v", r.Kind, r.Status, r.Waiting)
			}
		}))
	}
	scene(t, "after every member has rolled back locally", func(t *testing.T) {
		f := NewSignedServers(t, baking(new(atomic.Bool)), "a")
		f.Upgrade("a", "1.1.0")
		f.Upgrade("a", "1.2.0")
		for range 3 {
			f.Kill("a")
			f.Start("a")
		}
		f.Have("a 1.1.0")
		wantContains(t, f.At("a").Config.Started.PutBackWhy, "crashed")
		f.Rest(20 * time.Second)
		wantContains(t, status(f, "a").Fleet.Target, "1.1.0") // for new machines
	})
	scene(t, "from a member whose previous binary is too old for the data", func(t *testing.T) {
		var unready atomic.Bool
		f := NewSignedServers(t, baking(&unready), "b", "c")
		f.Upgrade("b", "1.1.0")
		must(t, f.At("b").Commit(f.Ctx, api.CommitOptions{}))
		f.Begin("b", "1.2.0")
		f.Add("a", "1.0.0")
		f.Ends(tracking.Finished)
		unready.Store(true)
		f.Rest(90 * time.Second)
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0")
	})
}
