package fleet_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// checked returns whether the fleet is ready for version with r, and the titles of the checks that name skipped
// members.
func checked(f *Servers, version string, r tracking.Rollout) (ready bool, skipped string) {
	f.T.Helper()
	release := f.Release(version)
	head, err := archive.ReadHead(bytes.NewReader(release), int64(len(release)))
	must(f.T, err)
	report, err := f.At("a").Check(f.Ctx, api.CheckOptions{Head: &head, Rollout: r})
	must(f.T, err)
	for _, k := range report.Checks {
		if k.ID == api.CheckSkipped {
			skipped += k.Title
		}
	}
	return report.Ready, skipped
}

// distrusting makes those members accept no release of the test.
func distrusting(t *testing.T, ids ...string) func(string, *upgrade.Config) {
	key, err := archive.GenerateKey()
	must(t, err)
	return func(id string, c *upgrade.Config) {
		if slices.Contains(ids, id) {
			c.Keys = []archive.PublicKey{key.Public()}
		}
	}
}

func TestOneBadMachine(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	passes := func(f *Servers, version string, r tracking.Rollout, named, result string) {
		f.T.Helper()
		ready, skipped := checked(f, version, r)
		if wantContains(f.T, skipped, named); !ready {
			f.T.Error("the check blocks the upgrade")
		}
		wantContains(f.T, upgradeWith(f, version, upgrade.StartOptions{Rollout: r}).FinalState, result)
	}
	m := tiertest.NewMatrix(t, "a is not ready")
	for _, id := range []string{"c", "a"} {
		m.Run(id+" is not ready", bubble(func(t *testing.T) {
			var unready atomic.Bool
			unready.Store(true)
			f := NewSignedServers(t, unreadyWhile(id, &unready), "a", "b", "c", "d")
			passes(f, "1.1.0", tracking.Rollout{}, id+" will be skipped: it is not ready", "skipped: "+id+" is not ready")
			if r := f.Run(); r.Ended.Sub(r.Started) >= decide.SkipTimeout {
				t.Errorf("the run has waited for it: %s", r.FinalState)
			}
		}))
	}
	scene(t, "but not one that the fleet cannot do without", func(t *testing.T) {
		var unready atomic.Bool
		unready.Store(true)
		if ready, skipped := checked(NewSignedServers(t, unreadyWhile("b", &unready), "a", "b"), "1.1.0", tracking.Rollout{}); ready {
			t.Errorf("the check passes: %s", skipped)
		}
	})
	scene(t, "stranded members refuse the release", func(t *testing.T) {
		f := NewSignedServers(t, distrusting(t, "x", "y", "z"), "a", "b")
		f.Upgrade("a", "1.1.0")
		addLate(f, "x", "y", "z")
		_, err := f.At("x").Stage(f.Ctx, bytes.NewReader(f.Release("1.2.0")), api.StageOptions{Size: -1})
		wantContains(t, RefusedFor(t, err, reasons.UnknownKey).Remedy, "Give the command on a healthy member")
		passes(f, "1.2.0", tracking.Rollout{}, "x will be skipped: it has not caught up with 1.1.0", "skipped: x is stranded on 1.0.0")
	})
	scene(t, "and so they do if it is fetched by wave, while an outdated machine joins", func(t *testing.T) {
		tiertest.Need(t, tiertest.Proof)
		f := NewSignedServers(t, distrusting(t, "a0", "a1"), "a", "b", "c", "d", "e", "f")
		f.Upgrade("a", "1.1.0")
		must(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
		addLate(f, "a0", "a1")
		_, err := f.At("a").Stage(f.Ctx, bytes.NewReader(f.Release("1.2.0")), api.StageOptions{Size: -1, FetchByWave: true})
		must(t, err)
		if m := f.Status("a", "d"); m.Message == nil || *m.Message != "fetches it during the upgrade" {
			t.Errorf("the status of a member that waits: %+v", m)
		}
		_, err = f.At("a").Start(f.Ctx, upgrade.StartOptions{Rollout: tracking.Rollout{Waves: "1,2"}})
		must(t, err)
		f.Add("a2", "1.0.0")
		wantContains(t, f.Ends(tracking.Finished).FinalState, "on a a2 b c d e f", "skipped: a0 is stranded on 1.0.0, a1 is")
	})
	scene(t, "a member that failed with the target is not the canary, and tries the release afterwards", func(t *testing.T) {
		f := NewSignedServers(t, func(id string, c *upgrade.Config) {
			if id == "aa" {
				UnreadyAs(c, "1.1.0", "no licence")
				UnreadyAs(c, "1.2.0", "no licence")
			}
		}, "a", "b")
		f.Upgrade("a", "1.1.0")
		f.Add("aa", "1.0.0")
		f.Rest(90 * time.Second)
		wantContains(t, f.Upgrade("a", "1.2.0").FinalState, "skipped: aa is stranded on 1.0.0")
		f.Rest(90 * time.Second)
		f.Upgrade("a", "1.3.0")
		f.Rest(10 * time.Second)
		f.Have("a 1.3.0, aa 1.3.0, b 1.3.0")
	})
	scene(t, "a serving member that refuses counts against max-failures", func(t *testing.T) {
		f := NewSignedServers(t, distrusting(t, "c"), "a", "b", "c")
		if ready, skipped := checked(f, "1.1.0", tracking.Rollout{}); ready || skipped != "" {
			t.Errorf("without an allowance: ready %v, %s", ready, skipped)
		}
		f.Begin("a", "1.1.0")
		wantContains(t, f.Ends(tracking.Failed).FinalState, "c is not ready: rejects the release", "no member was changed")
		passes(f, "1.1.0", tracking.Rollout{MaxFailures: 1}, "c will be skipped: it fails archive-signature", "failed: c")
	})
	scene(t, "staging fails if most members refuse", func(t *testing.T) {
		f := NewSignedServers(t, distrusting(t, "b", "c"), "a", "b", "c")
		_, err := f.At("a").Stage(f.Ctx, bytes.NewReader(f.Release("1.1.0")), api.StageOptions{Size: -1})
		RefusedFor(t, err, reasons.UnknownKey)
	})
}

func TestAutomaticUpgradeSkipsBadMachines(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	// fleetOf returns a fleet whose members are not ready while their IDs are in unready.
	fleetOf := func(t *testing.T, unready *sync.Map, ids string) *published {
		return newPublished(t, func(id string, c *upgrade.Config) {
			c.FeedOptions.Interval, c.MinAvailable = 20*time.Second, "1"
			c.Ready = func(context.Context) error {
				if _, is := unready.Load(id); is {
					return errors.New("no cache")
				}
				return nil
			}
		}, strings.Fields(ids)...)
	}
	automate := func(f *published, r tracking.Rollout) {
		f.Rest(time.Minute)
		f.site.Publish("1.1.0")
		_, err := f.At("b").Feed().SetPolicy(f.Ctx, api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1, Rollout: r})
		must(f.T, err)
	}
	m := tiertest.NewMatrix(t, "unready=a silent= max-down=", "unready=c silent=d max-down=")
	for _, c := range []struct {
		unready, silent, maxDown string
		result                   string // or why it does not begin
	}{
		{silent: "d", result: "skipped: d does not answer"},
		{unready: "d", result: "skipped: d is not ready"},
		{unready: "a", result: "skipped: a is not ready"},
		{unready: "c", silent: "d", result: "skips at most 1 of 4 members, and these are unreachable, not ready or behind: c d"},
		{unready: "c", silent: "d", maxDown: "3", result: "skipped: c is not ready, d does not answer"},
	} {
		name := fmt.Sprintf("unready=%s silent=%s max-down=%s", c.unready, c.silent, c.maxDown)
		m.Run(name, bubble(func(t *testing.T) {
			var unready sync.Map
			unready.Store(c.unready, true)
			f := fleetOf(t, &unready, "a b c d")
			if c.silent != "" {
				f.Kill(c.silent)
			}
			automate(f, tracking.Rollout{MaxDown: c.maxDown})
			f.Rest(150 * time.Second)
			got := f.Run().FinalState
			if f.Run().Status == tracking.Staged {
				got = status(f.Servers, "b").Feed.Waiting.Message
			}
			wantContains(t, got, c.result)
		}))
	}
	scene(t, "and waits once there are too many", func(t *testing.T) {
		var unready sync.Map
		f := fleetOf(t, &unready, "a b c d e")
		automate(f, tracking.Rollout{})
		f.Until(InState("b", tracking.Rejoining))
		unready.Store("d", true)
		unready.Store("e", true)
		f.Rest(time.Minute)
		if w := f.Run().Waiting; w == nil || w.Reason != reasons.TooManyDown {
			t.Fatalf("the run is %s, and waits for %+v", f.Run().Status, w)
		}
		unready.Delete("d")
		wantContains(t, f.Ends(tracking.Finished).FinalState, "skipped: e is not ready")
	})
	scene(t, "a stranded leader makes way", func(t *testing.T) {
		f := newPublished(t, func(id string, c *upgrade.Config) { c.FeedOptions.Interval = 20 * time.Second }, "a")
		f.install(f.site.Key, "1.2.0")
		f.install(f.next, "1.3.0")
		f.Add("old", "1.0.0")
		f.Terminate("a")
		f.Rest(10 * time.Second)
		f.Start("a")
		f.Add("b", "1.3.0")
		f.site.PublishBy(f.next, "1.4.0")
		_, err := f.At("b").Feed().SetPolicy(f.Ctx, api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1})
		must(t, err)
		f.Rest(3 * time.Minute)
		f.Have("a 1.4.0, b 1.4.0, old 1.0.0")
	})
}
