package fleet_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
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
)

// scene runs f in a bubble, beside the other tests.
func scene(t *testing.T, name string, f func(t *testing.T)) { t.Run(name, bubble(f)) }

func bubble(f func(t *testing.T)) func(*testing.T) {
	return func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, f)
	}
}

// shortLimits shortens the waits for a member that never completes its turn. Its eviction still comes first.
func shortLimits(_ string, c *upgrade.Config) {
	c.ConfirmTimeout, c.MemberTimeout = time.Minute, 7*time.Minute
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantContains(t *testing.T, text string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(text, want) {
			t.Errorf("%q lacks %q", text, want)
		}
	}
}

// unreadyWhile makes a member's Ready hook fail while unready is set.
func unreadyWhile(member string, unready *atomic.Bool) func(string, *upgrade.Config) {
	return func(id string, c *upgrade.Config) {
		c.Ready = func(context.Context) error {
			if id == member && unready.Load() {
				return errors.New("warming up")
			}
			return nil
		}
	}
}

func TestMembersJoinAndLeave(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	scene(t, "all take their turn, the leader last", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		began := time.Now()
		r := f.Upgrade("b", "1.1.0")
		if got := f.Restarts(); got != "b c a" || r.Fleet.Target.Version != "1.1.0" || strings.Contains(r.FinalState, "skipped") {
			t.Errorf("restarts %q, target %q: %s", got, r.Fleet.Target.Version, r.FinalState)
		}
		if took := time.Since(began); took > 40*time.Second { // no member has waited for a poll
			t.Errorf("three turns of 11 s took %v", took)
		}
	})
	scene(t, "an unreachable member is skipped and named, and catches up", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		f.Kill("b")
		wantContains(t, f.Upgrade("c", "1.1.0").FinalState, "on a c in", "skipped: b does not answer")
		f.Start("b")
		f.Rest(time.Minute)
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0")
	})
	scene(t, "one is added and one scaled in", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		f.Begin("a", "1.1.0")
		f.Until(InState("b", tracking.Rejoining))
		f.Terminate("c")
		f.Add("d", "1.0.0")
		wantContains(t, f.Ends(tracking.Finished).FinalState, "on a b d in", "skipped: c has left")
	})
	scene(t, "scaled in on trial", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		f.Begin("a", "1.1.0")
		f.Until(InState("b", tracking.Rejoining))
		f.Terminate("b")
		wantContains(t, f.Ends(tracking.Finished).FinalState, "b has left")
	})
	scene(t, "ended after it was long unhealthy on trial", func(t *testing.T) {
		f := NewServers(t, func(_ string, c *upgrade.Config) { UnreadyAs(c, "1.1.0", "no licence") }, "a", "b", "c")
		f.Begin("a", "1.1.0")
		f.Until(InState("b", tracking.Rejoining))
		f.Rest(time.Minute)
		f.Terminate("b")
		wantContains(t, f.Ends(tracking.Failed).FinalState, "b was stopped while running 1.1.0", "no licence")
	})
	scene(t, "unreachable on trial", func(t *testing.T) {
		f := NewServers(t, shortLimits, "a", "b", "c", "d", "e")
		f.Begin("a", "1.1.0")
		f.Until(InState("b", tracking.Rejoining))
		f.Kill("b")
		if r := f.Ends(tracking.Failed); r.Reason != reasons.Vanished || r.FailedMember != "b" || f.Restarts() != "b" {
			t.Errorf("%s of %s: %v", r.Reason, r.FailedMember, r.Log)
		}
	})
	scene(t, "dead just before the end of its trial", func(t *testing.T) {
		f := NewServers(t, shortLimits, "a", "b", "c", "d", "e")
		f.Begin("a", "1.1.0")
		f.Until(InState("b", tracking.Rejoining))
		f.Rest(8 * time.Second) // its missed heartbeats are detected after the ten seconds
		f.Kill("b")
		if r := f.Ends(tracking.Failed); r.Reason != reasons.Vanished {
			t.Error(r.FinalState)
		}
	})
	scene(t, "a binary on trial that exits unasked does not leave the fleet", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		f.Begin("a", "1.1.0")
		f.Until(InState("b", tracking.Rejoining))
		f.At("b").Dies()
		if f.Run().Turn("b") == nil {
			t.Errorf("its turn was given up: %v", f.Run().Log)
		}
	})
	scene(t, "the leader is killed", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c", "d")
		f.Begin("b", "1.1.0")
		f.Until(InState("b", tracking.Rejoining))
		f.Kill("a")
		wantContains(t, f.Ends(tracking.Finished).FinalState, "on b c d in", "a does not answer")
	})
	scene(t, "a member that is not ready is skipped", func(t *testing.T) {
		var unready atomic.Bool
		unready.Store(true)
		f := NewServers(t, unreadyWhile("b", &unready), "a", "b", "c")
		wantContains(t, f.Upgrade("a", "1.1.0").FinalState, "skipped: b is not ready")
		f.Rest(time.Minute)
		wantContains(t, f.Status("a", "b").Behind, "warming up")
		unready.Store(false)
		f.Rest(3 * time.Minute)
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0")
	})
	scene(t, "a member whose disk hangs is skipped", func(t *testing.T) {
		hangs := make(chan struct{})
		defer close(hangs)
		f := NewServers(t, func(id string, c *upgrade.Config) {
			if id == "b" {
				c.Archives = hanging{c.Archives, hangs}
			}
		}, "a", "b", "c")
		r := f.Upgrade("a", "1.1.0")
		wantContains(t, fmt.Sprint(r.Log), "on a c, not yet on b", "skipped: b did not finish its checks in time")
	})
	scene(t, "an evicted process joins again", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		f.Link("b").SetAway(true)
		f.Upgrade("a", "1.1.0")
		f.Rest(10 * time.Minute)
		f.Link("b").SetAway(false)
		f.Rest(time.Minute)
		if m := f.Status("a", "b"); m.Version != "1.1.0" {
			t.Errorf("b runs %q", m.Version)
		}
	})
	scene(t, "an outage makes nobody look stalled", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		f.Begin("a", "1.1.0")
		f.Until(InState("b", tracking.Rejoining))
		f.Rest(7 * time.Second)
		f.Link("c").SetAway(true) // it does not see its grant, but still counts as healthy
		f.Until(InState("c", tracking.Granted))
		f.Backend.SetAway(true)
		f.Rest(time.Minute)
		f.Backend.SetAway(false)
		f.Until(func(r runstate.Run) bool { return r.Turn("c") == nil })
		if stalled := f.Run().Stalled; len(stalled) > 0 {
			t.Errorf("%v: %v", stalled, f.Run().Log)
		}
	})
	scene(t, "an outage puts no good release back", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		f.Begin("a", "1.1.0")
		f.Until(InState("b", tracking.Restarting))
		synctest.Wait()
		f.Backend.SetAway(true)
		f.Rest(10 * time.Minute)
		f.Backend.SetAway(false)
		f.Ends(tracking.Finished)
		if got := f.Restarts(); got != "b c a" {
			t.Errorf("restarts: %s", got)
		}
	})
}

// hanging is a store that keeps its readers waiting.
type hanging struct {
	archive.Store
	until chan struct{}
}

func (h hanging) Open(ctx context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error) {
	<-h.until
	return h.Store.Open(ctx, d)
}

func TestMinAvailable(t *testing.T) {
	least := func(setting string) func(string, *upgrade.Config) {
		return func(_ string, c *upgrade.Config) { c.MinAvailable = setting }
	}
	scene(t, "above a majority the run waits until one is added", func(t *testing.T) {
		f := NewServers(t, least("4"), "a", "b", "c", "d", "e")
		f.Begin("a", "1.1.0")
		f.Until(InState("b", tracking.Rejoining))
		f.Terminate("e")
		r := f.Until(func(r runstate.Run) bool { return r.Waiting != nil && r.Waiting.Reason == reasons.QuorumAtRisk })
		wantContains(t, r.Waiting.Message, "3 of 4 servers would be up while c restarts; 4 are required")
		if f.Rest(time.Minute); f.Restarts() != "b" {
			t.Fatal("another one has restarted")
		}
		f.Add("f", "1.1.0")
		f.Ends(tracking.Finished)
	})
	scene(t, "a start is refused if nobody can be spared", func(t *testing.T) {
		f := NewServers(t, least("70%"), "a", "b", "c")
		Stage(t, f.At("a"), "1.1.0")
		_, err := f.At("a").Start(f.Ctx, upgrade.StartOptions{})
		wantContains(t, RefusedFor(t, err, reasons.QuorumAtRisk).Message, "2 of 3, but 3 are required")
		_, err = f.At("a").Start(f.Ctx, upgrade.StartOptions{AllowOutage: true})
		must(t, err)
		f.Ends(tracking.Finished)
	})
	scene(t, "a number holds for the last one too", func(t *testing.T) {
		f := NewServers(t, least("1"), "a", "b")
		Stage(t, f.At("a"), "1.1.0")
		f.Terminate("b")
		_, err := f.At("a").Start(f.Ctx, upgrade.StartOptions{})
		RefusedFor(t, err, reasons.QuorumAtRisk)
	})
}

func TestOperatorNeedsNoPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewServers(t, func(id string, c *upgrade.Config) {
			c.BakeTime = time.Hour
			if id == "c" {
				c.SkipChecks, c.Startable = []string{"next-start"}, func(context.Context) error { return errors.New("its settings are gone") }
			}
		}, "a", "b", "c", "d")
		f.Kill("d")
		Stage(t, f.At("b"), "1.1.0")
		c, err := f.At("b").Check(f.Ctx, api.CheckOptions{})
		must(t, err)
		wantContains(t, CheckOf(c.Checks, "c", "next-start").Seen, "its settings are gone")
		if k := CheckOf(c.Checks, "", api.CheckMembers); !c.Ready || k.Severity != api.Warning || k.Result != api.Fail {
			t.Errorf("ready: %v, %+v", c.Ready, k)
		}
		p, err := f.At("b").Plan(f.Ctx, api.CheckOptions{})
		must(t, err)
		f.Add("e", "1.0.0") // the plan holds all the same
		_, err = f.At("b").Start(f.Ctx, upgrade.StartOptions{Plan: p.ID})
		must(t, err)
		f.Ends(tracking.Finished)
		if m := f.Status("b", "c"); m.Version != "1.1.0" || m.Bake == nil {
			t.Errorf("c: %+v", m)
		}
		f.Rest(5 * time.Minute)
		must(t, f.At("b").Commit(f.Ctx, api.CommitOptions{}))
		f.Rest(2 * time.Second)
		s, err := f.At("e").Status(f.Ctx)
		must(t, err)
		if len(s.Members) != 4 ||
			slices.ContainsFunc(s.Members, func(m upgrade.StatusMember) bool { return m.Bake != nil || m.Previous != nil }) {
			t.Errorf("after the commit: %+v", s.Members)
		}
	})
}

func TestLostCommits(t *testing.T) {
	tiertest.Slow(t)
	halted := func(r runstate.Run) bool { return r.Fleet.Halted != "" }
	scene(t, "nothing is granted until an operator resumes", func(t *testing.T) {
		f := NewServers(t, func(_ string, c *upgrade.Config) { c.MemberTimeout = 3 * time.Minute }, "a", "b", "c")
		f.Begin("a", "1.1.0")
		f.Until(InState("b", tracking.Rejoining))
		restore := f.Backend.Backup()
		f.Until(InState("c", tracking.Rejoining))
		restore()
		f.Until(halted)
		f.Rest(5 * time.Minute)
		s, err := f.At("b").Status(f.Ctx)
		must(t, err)
		if got := f.Restarts(); got != "b c" || s.Waiting.Reason != reasons.CommitsLost || !slices.Contains(s.Actions, "resume") {
			t.Fatalf("restarts %q, waits for %+v, actions %v", got, s.Waiting, s.Actions)
		}
		must(t, f.At("b").Resume(f.Ctx, api.PauseOptions{}))
		f.Ends(tracking.Finished)
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0")
	})
	scene(t, "a release whose staging was lost is fetched again", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b", "c")
		f.Upgrade("a", "1.1.0")
		restore := f.Backend.Backup()
		Stage(t, f.At("a"), "1.2.0")
		f.Rest(time.Minute)
		restore()
		f.Until(halted)
		f.Rest(time.Minute)
		must(t, f.At("a").Resume(f.Ctx, api.PauseOptions{}))
		f.Upgrade("a", "1.2.0")
		f.Have("a 1.2.0, b 1.2.0, c 1.2.0")
	})
	scene(t, "nobody catches up to what was rolled back", func(t *testing.T) {
		f := NewServers(t, nil, "a", "b")
		f.Upgrade("a", "1.1.0")
		restore := f.Backend.Backup()
		_, err := f.At("a").Rollback(f.Ctx, api.RollbackOptions{})
		must(t, err)
		f.Ends(tracking.Finished)
		f.Terminate("a") // only their journals know
		f.Terminate("b")
		restore()
		f.Start("a")
		f.Until(halted)
		f.Add("c", "1.0.0")
		f.Rest(time.Minute)
		f.Have("a 1.0.0, b 1.0.0, c 1.0.0")
		must(t, f.At("c").Resume(f.Ctx, api.PauseOptions{}))
		f.Start("b")
		if f.Rest(time.Minute); halted(f.Run()) {
			t.Error("a member that was away has found the same loss again")
		}
	})
}

func TestTwoServersWithOneID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		both := slog.New(slog.NewTextHandler(&log, nil))
		f := NewServers(t, func(_ string, c *upgrade.Config) {
			c.MemberID, c.Logger = "a", both
		}, "a", "twin") // time would never pass in the bubble if they wrote in turn
		f.Rest(time.Minute)
		f.Terminate("a")
		f.Terminate("twin")
		wantContains(t, log.String(), "two servers have that ID")
	})
}
