package fleet_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// downloads notes which members open an archive of the fleet, and can interfere.
type downloads struct {
	before func(ctx context.Context, member string) error // may be nil
	put    func(ctx context.Context) error                // likewise

	mu      sync.Mutex
	members []string
}

func (d *downloads) edit(id string, c *upgrade.Config) { c.Fleet = watchedFleet{c.Fleet, d, id} }

func (d *downloads) want(t *testing.T, when, members string) {
	t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if got := strings.Join(slices.Compact(slices.Sorted(slices.Values(d.members))), " "); got != members {
		t.Fatalf("%s: %q have fetched, want %q", when, got, members)
	}
}

type watchedFleet struct {
	upgrade.Fleet
	downloads *downloads
	id        string
}

func (f watchedFleet) Archives() archive.Store { return watchedStore{f.Fleet.Archives(), f} }

type watchedStore struct {
	archive.Store
	fleet watchedFleet
}

func (s watchedStore) Open(ctx context.Context, digest archive.Digest) (io.ReadSeekCloser, int64, error) {
	d := s.fleet.downloads
	d.mu.Lock()
	d.members = append(d.members, s.fleet.id)
	d.mu.Unlock()
	if d.before != nil {
		if err := d.before(ctx, s.fleet.id); err != nil {
			return nil, 0, err
		}
	}
	return s.Store.Open(ctx, digest)
}

func (s watchedStore) Put(ctx context.Context, want archive.Digest, r io.Reader) (archive.Digest, error) {
	if put := s.fleet.downloads.put; put != nil {
		if err := put(ctx); err != nil {
			return "", err
		}
	}
	return s.Store.Put(ctx, want, r)
}

func stageByWave(f *Servers, at string) {
	f.T.Helper()
	opt := api.StageOptions{Size: -1, FetchByWave: true}
	staged, err := f.At(at).Stage(f.Ctx, bytes.NewReader(f.Release("1.1.0")), opt)
	if must(f.T, err); !staged.FetchByWave {
		f.T.Fatal("the release was staged on all members")
	}
}

func start(f *Servers, at string, opt upgrade.StartOptions) {
	f.T.Helper()
	_, err := f.At(at).Start(f.Ctx, opt)
	must(f.T, err)
}

func canaryIs(state tracking.State) func(runstate.Run) bool {
	return func(r runstate.Run) bool { return len(r.Turns) > 0 && r.Turns[0].State == state }
}

// slowDrain lets a test look at the fleet while the canary is about to restart.
func slowDrain(d *downloads) func(string, *upgrade.Config) {
	return func(id string, c *upgrade.Config) {
		d.edit(id, c)
		c.Drain = func(ctx context.Context) (func(), error) { return func() {}, wait.For(ctx, 5*time.Second) }
	}
}

func TestFetchByWave(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	scene(t, "the canary fetches alone, and the others during its trial", func(t *testing.T) {
		d := new(downloads)
		f := NewServers(t, slowDrain(d), "a", "b", "c", "d")
		stageByWave(f, "d")
		report, err := f.At("d").Check(f.Ctx, api.CheckOptions{Probe: true})
		if must(t, err); !report.Ready {
			t.Errorf("%+v", report.Checks)
		}
		f.Rest(time.Minute)
		d.want(t, "staged", "")
		start(f, "d", upgrade.StartOptions{Rollout: tracking.Rollout{Waves: "1,2"}})
		f.Until(canaryIs(tracking.Prepared))
		f.Rest(3 * time.Second)
		d.want(t, "before the canary restarts", "b")
		f.Until(canaryIs(tracking.Accepted))
		d.want(t, "after its trial", "a b c")
		wantContains(t, fmt.Sprint(f.Ends(tracking.Finished).Log), "wave 2: 2 members")
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0, d 1.1.0")
	})
	scene(t, "it is staged only once the store has it", func(t *testing.T) {
		d := &downloads{put: func(ctx context.Context) error { return wait.For(ctx, time.Minute) }}
		f := NewServers(t, d.edit, "a", "b", "c")
		began := time.Now()
		if stageByWave(f, "b"); time.Since(began) < time.Minute {
			t.Errorf("staged after %v", time.Since(began))
		}
	})
	scene(t, "a slow download is awaited, and a failing one is skipped", func(t *testing.T) {
		f := NewServers(t, (&downloads{before: func(ctx context.Context, id string) error {
			if id == "b" {
				return errors.New("broken")
			}
			return wait.For(ctx, 3*time.Minute)
		}}).edit, "a", "b", "c", "d")
		stageByWave(f, "a")
		start(f, "a", upgrade.StartOptions{})
		r := f.Ends(tracking.Finished)
		if wantContains(t, r.FinalState, "skipped: b could not fetch the release"); r.Ended.Sub(r.Started) > 10*time.Minute {
			t.Error(r.FinalState)
		}
		f.Have("a 1.1.0, b 1.0.0, c 1.1.0, d 1.1.0")
	})
	scene(t, "staging it again without the option has all fetch it", func(t *testing.T) {
		d := new(downloads)
		f := NewServers(t, d.edit, "a", "b", "c")
		note := func(want string) {
			t.Helper()
			p, err := f.At("a").Plan(f.Ctx, api.CheckOptions{Rollout: tracking.Rollout{FetchByWave: true}})
			must(t, err)
			wantContains(t, strings.Join(p.Waves.Notes, "; "), want)
		}
		stageByWave(f, "a")
		note("NoWayBack")
		f.Stage("a", "1.1.0")
		d.want(t, "staged", "b c")
		note("it was staged without")
	})
	scene(t, "a member that lacks the release can retry", func(t *testing.T) {
		tiertest.Need(t, tiertest.Proof)
		d, broken := new(downloads), new(atomic.Bool)
		broken.Store(true)
		f := NewServers(t, func(id string, c *upgrade.Config) {
			slowDrain(d)(id, c)
			if id == "b" {
				c.Restart.Check = func(context.Context, string) error {
					if broken.Load() {
						return errors.New("no way to restart")
					}
					return nil
				}
			}
		}, "a", "b", "c", "d")
		stageByWave(f, "a")
		start(f, "a", upgrade.StartOptions{})
		f.Ends(tracking.Failed)
		broken.Store(false)
		_, err := f.At("d").Retry(f.Ctx, api.RetryOptions{})
		must(t, err)
		f.Until(canaryIs(tracking.Prepared))
		f.Rest(3 * time.Second)
		d.want(t, "before the canary restarts", "b d")
		f.Ends(tracking.Finished)
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0, d 1.1.0")
	})
	scene(t, "a new leader keeps the order, and a rollback needs no download", func(t *testing.T) {
		d := new(downloads)
		f := NewServers(t, slowDrain(d), "a", "b", "c", "d")
		stageByWave(f, "d")
		f.Terminate("a")
		start(f, "d", upgrade.StartOptions{})
		canary := f.Until(canaryIs(tracking.Prepared)).Turns[0].Member
		f.Rest(3 * time.Second)
		d.want(t, "before the canary restarts", canary)
		f.Until(canaryIs(tracking.Accepted))
		_, err := f.At("d").Rollback(f.Ctx, api.RollbackOptions{Now: true})
		must(t, err)
		f.Until(func(r runstate.Run) bool { return r.Kind == tracking.KindRollback })
		f.Ends(tracking.Finished)
		f.Have("a 1.0.0, b 1.0.0, c 1.0.0, d 1.0.0")
	})
	scene(t, "a pause admits nobody", func(t *testing.T) {
		d := new(downloads)
		f := NewServers(t, slowDrain(d), "a", "b", "c")
		stageByWave(f, "a")
		start(f, "a", upgrade.StartOptions{})
		f.Until(canaryIs(tracking.Prepared))
		must(t, f.At("a").Pause(f.Ctx, api.PauseOptions{}))
		f.Rest(2 * time.Minute)
		d.want(t, "paused", "b")
		must(t, f.At("a").Resume(f.Ctx, api.PauseOptions{}))
		f.Ends(tracking.Finished)
		f.Have("a 1.1.0, b 1.1.0, c 1.1.0")
	})
	for _, by := range []string{"latest", "auto install"} {
		scene(t, by, func(t *testing.T) {
			site := NewSite(t)
			site.Publish("1.1.0")
			f := NewServers(t, func(id string, c *upgrade.Config) {
				c.Cluster = named(id)
				site.Follow(c)
				c.Cluster = nil
				slowDrain(new(downloads))(id, c)
			}, "a", "b", "c")
			if by == "latest" {
				_, err := f.At("a").Feed().Fetch(f.Ctx, api.FetchOptions{Wait: true, FetchByWave: true})
				must(t, err)
				start(f, "a", upgrade.StartOptions{})
			} else {
				_, err := f.At("a").Feed().SetPolicy(f.Ctx,
					api.FeedPolicy{Mode: api.AutoInstall, MinAge: -1, Rollout: tracking.Rollout{FetchByWave: true}})
				must(t, err)
				data, _, err := f.Backend.Handle().Record().Load(f.Ctx, "feed")
				must(t, err)
				var stored struct{ Policy json.RawMessage }
				must(t, json.Unmarshal(data, &stored))
				if len(stored.Policy) == 0 || bytes.Contains(stored.Policy, []byte("fetch_by_wave")) {
					t.Errorf("released binaries cannot read the policy: %s", data)
				}
			}
			f.Until(canaryIs(tracking.Prepared))
			if got := fmt.Sprint(site.Asked(".zip")); got != "[a b]" {
				t.Errorf("%s have fetched before the canary restarts", got)
			}
			f.Ends(tracking.Finished)
			f.Have("a 1.1.0, b 1.1.0, c 1.1.0")
		})
	}
}
