package fleet_test

import (
	"os"
	"path/filepath"
	"slices"
	"sync"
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
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// A published fleet follows a feed. Its binaries from 1.2.0 on also trust the key next.
type published struct {
	*Servers
	site *Site
	next archive.PrivateKey

	mu    sync.Mutex
	boots map[string][]string // the versions that each member has started
}

func newPublished(t *testing.T, edit func(string, *upgrade.Config), ids ...string) *published {
	next, err := archive.GenerateKey()
	must(t, err)
	p := &published{site: NewSite(t), next: next, boots: map[string][]string{}}
	p.Servers = NewServers(t, func(id string, c *upgrade.Config) {
		version := c.Started.Identity.Version
		c.Cluster, c.AllowUnsigned, c.MinHealthy, c.ConfirmTimeout = named(id), false, time.Second, time.Minute
		p.site.Follow(c)
		c.Cluster = nil
		if Minor(version) >= 2 {
			c.Keys = append(c.Keys, next.Public())
		}
		p.mu.Lock()
		p.boots[id] = append(p.boots[id], version)
		if p.mu.Unlock(); edit != nil {
			edit(id, c)
		}
	}, ids...)
	return p
}

// install publishes version, signed by key, and upgrades the fleet to it.
func (p *published) install(key archive.PrivateKey, version string, platforms ...string) runstate.Run {
	p.T.Helper()
	p.site.PublishBy(key, version, platforms...)
	_, err := p.At("a").Feed().Fetch(p.Ctx, api.FetchOptions{Wait: true})
	must(p.T, err)
	_, err = p.At("a").Start(p.Ctx, upgrade.StartOptions{})
	must(p.T, err)
	return p.Ends(tracking.Finished)
}

// rotate installs 1.1.0 and 1.2.0, which are required, and then 1.3.0, which only the next key has signed.
func (p *published) rotate() {
	for _, version := range []string{"1.1.0", "1.2.0"} {
		p.install(p.site.Key, version)
		p.site.Edit(version, func(r *feed.Release) { r.Required = true })
	}
	p.install(p.next, "1.3.0")
}

func (p *published) started(id string, want ...string) {
	p.T.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Equal(p.boots[id], want) {
		p.T.Errorf("%s has started %v, want %v", id, p.boots[id], want)
	}
}

func TestDetours(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	scene(t, "none while the target can be verified", func(t *testing.T) {
		f := newPublished(t, nil, "a", "b")
		f.install(f.site.Key, "1.1.0")
		f.site.Edit("1.1.0", func(r *feed.Release) { r.Required = true })
		f.install(f.site.Key, "1.2.0")
		f.Add("late", "1.0.0")
		f.Rest(20 * time.Second)
		f.started("late", "1.0.0", "1.2.0")
	})
	m := tiertest.NewMatrix(t, "and need not get ready")
	for name, ready := range map[string]bool{"a required release stays out of service": true, "and need not get ready": false} {
		m.Run(name, bubble(func(t *testing.T) {
			f := newPublished(t, func(id string, c *upgrade.Config) {
				if id == "late" && !ready {
					UnreadyAs(c, "1.2.0", "no such column")
				}
			}, "a", "b")
			f.rotate()
			f.Add("late", "1.0.0")
			seen := false
			for range 200 {
				if f.Rest(100 * time.Millisecond); f.At("late").Snapshot().Version == "1.2.0" && f.At("late").Ctx.Err() == nil {
					RefusedFor(t, f.At("late").Healthy(f.Ctx), reasons.Outdated)
					if seen = true; f.Status("a", "late").NotServing == "" {
						t.Fatal("the status counts it as serving")
					}
				}
			}
			f.started("late", "1.0.0", "1.2.0", "1.3.0")
			if must(t, f.At("late").Healthy(f.Ctx)); !seen || f.At("late").Journal().Fleet.Via != "" {
				t.Errorf("seen on its way: %v; journal: %+v", seen, f.At("late").Journal().Fleet)
			}
		}))
	}
	scene(t, "a feed without one is named", func(t *testing.T) {
		f := newPublished(t, nil, "a", "b")
		f.install(f.site.Key, "1.2.0")
		f.install(f.next, "1.3.0")
		f.Add("late", "1.0.0")
		f.Rest(20 * time.Second)
		wantDrift(f.Servers, "late", "1.3.0", "the feed has no other archive or required release")
	})
	scene(t, "and so is a policy that forbids the feed", func(t *testing.T) {
		tiertest.Need(t, tiertest.Proof)
		f := newPublished(t, nil, "a", "b")
		f.rotate()
		_, err := f.At("a").Feed().SetPolicy(f.Ctx, api.FeedPolicy{Mode: api.AutoOff})
		must(t, err)
		f.Add("late", "1.0.0")
		f.Rest(20 * time.Second)
		if wantDrift(f.Servers, "late", "1.3.0", "the update policy is off"); slices.Contains(f.site.Asked(""), "late") {
			t.Error("it has contacted the host")
		}
	})
	scene(t, "the build for its own platform", func(t *testing.T) {
		f := newPublished(t, nil, "a")
		f.install(f.site.Key, "1.1.0", "plan9/arm")
		var foreign feed.Archive
		f.site.Edit("1.1.0", func(r *feed.Release) { foreign, _ = r.For([]string{"plan9/arm"}) })
		file, err := os.Open(filepath.Join(f.site.Dir, foreign.Path))
		must(t, err)
		defer file.Close()
		forge(f.Servers, func(r *runstate.Run) {
			r.Fleet.Target.Digest, r.Fleet.Target.Size = string(foreign.Digest()), foreign.Size
		})
		_, err = f.Backend.Handle().Archives().Put(f.Ctx, foreign.Digest(), file)
		must(t, err)
		f.Add("late", "1.0.0")
		f.Rest(20 * time.Second)
		f.Have("a 1.1.0, late 1.1.0")
	})
	scene(t, "only an outdated member installs a withdrawn target", func(t *testing.T) {
		f := newPublished(t, nil, "a", "b")
		f.install(f.site.Key, "1.1.0")
		f.site.Edit("1.1.0", func(r *feed.Release) { r.Withdrawn = "it loses orders" })
		f.Add("late", "1.0.0")
		f.Rest(20 * time.Second)
		wantDrift(f.Servers, "late", "1.1.0", "withdrawn")
		f.Terminate("late")
		must(t, f.At("a").Commit(f.Ctx, api.CommitOptions{}))
		f.Start("late")
		f.Rest(20 * time.Second)
		f.Have("a 1.1.0, b 1.1.0, late 1.1.0")
	})
}
