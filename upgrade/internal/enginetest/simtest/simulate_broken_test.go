package simtest

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// Each case is a backend that violates its contract, or a misconfigured application. The simulation must detect it
// within a few seeds, and name the violated invariant.
func TestSimulationFindsBugs(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, tc := range []struct {
		name string
		sim  Sim    // its seed is known to detect the bug, and is tried first
		want string // part of the violation
	}{
		{"a store that forgets to compare", Sim{Seed: 15, Members: 3, Configure: func(_ string, c *upgrade.Config) {
			c.Tracking = ignoresRevision{c.Tracking}
		}}, "has not seen what it overwrites"},
		{"a membership with two leaders", Sim{Members: 3, Configure: func(_ string, c *upgrade.Config) {
			c.Cluster = allLead{c.Cluster}
		}}, "leaders"},
		{"a rename that is none", Sim{Members: 3, Configure: func(_ string, c *upgrade.Config) {
			c.Replacer = truncates{c.Replacer, c.Started.Program}
		}}, "not complete"},
		{"a Commit that does nothing", Sim{Members: 1, Configure: func(_ string, c *upgrade.Config) {
			c.Replacer = lazy{c.Replacer}
		}}, "L2"},
		{"a Prepare that replaces already", Sim{Members: 3, Configure: func(_ string, c *upgrade.Config) {
			c.Replacer = hasty{c.Replacer}
		}}, "after prepare"},
		{"a Forget that removes nothing", Sim{Seed: 2, Members: 1, Configure: func(_ string, c *upgrade.Config) {
			c.Replacer = neverForgets{c.Replacer}
		}}, "19: the way back was given up"},
		{"a rollback to the running binary", Sim{Seed: 9, Members: 3, Calm: true, Configure: func(_ string, c *upgrade.Config) {
			c.Replacer = neverRollsBack{c.Replacer}
		}}, "L2"},
		{"a Drain that restarts by itself", Sim{Members: 3, Configure: func(_ string, c *upgrade.Config) {
			c.Drain = func(ctx context.Context) (func(), error) { return nil, c.Restart.Restart(ctx, "") }
		}}, "without a restart that was granted"},
		{"an archive store that deletes nothing", Sim{Members: 3, Configure: func(_ string, c *upgrade.Config) {
			c.Archives = neverDeletes{c.Archives}
		}}, "14: left on"},
		{"a time to be well that is longer than a member has", Sim{Members: 3, Configure: func(_ string, c *upgrade.Config) {
			c.MinHealthy = time.Hour
		}}, "L2"},
		// Calm keeps the restart from being cancelled, since no new run starts on a server that is not ready.
		{"a Ready that passes only in the first process", Sim{Members: 1, Calm: true, Configure: func(_ string, c *upgrade.Config) {
			if version := c.Started.Identity.Version; version != versions[0] {
				c.Ready = func(context.Context) error { return errors.New("this release does not work") }
			}
		}}, "L2"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			first := max(1, tc.sim.Seed)
			for i := range uint64(30) {
				seed := (first-1+i)%30 + 1
				tc.sim.Seed = seed
				out := tc.sim.run(t)
				if out.err == nil {
					continue
				}
				if !strings.Contains(out.err.Error(), tc.want) {
					t.Fatalf("seed %d: %v, want %q\n%s", seed, out.err, tc.want, out.log)
				}
				t.Logf("seed %d: %v", seed, out.err)
				return
			}
			t.Error("30 seeds do not find it")
		})
	}
}

// ignoresRevision overwrites a value without comparing its revision.
type ignoresRevision struct{ tracking.Store }

func (s ignoresRevision) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	for {
		rev, err := s.Store.Swap(ctx, key, old, value)
		if !errors.Is(err, tracking.ErrConflict) {
			return rev, err
		}
		if _, old, err = s.Store.Load(ctx, key); err != nil {
			return "", err
		}
	}
}

type allLead struct{ cluster.Membership }

func (m allLead) Members(ctx context.Context) ([]cluster.Member, error) {
	all, err := m.Membership.Members(ctx)
	for i := range all {
		all[i].Leader = true
	}
	return all, err
}

// truncates overwrites the binary instead of renaming.
type truncates struct {
	upgrade.Replacer
	binary upgrade.Program
}

func (r truncates) Commit(ctx context.Context) error {
	err := r.Replacer.Commit(ctx)
	if err == nil {
		err = os.Truncate(r.binary.Path, 10)
	}
	return err
}

type lazy struct{ upgrade.Replacer }

func (lazy) Commit(context.Context) error { return nil }

// neverForgets never deletes the previous binary.
type neverForgets struct{ upgrade.Replacer }

func (neverForgets) Forget(context.Context) error { return nil }

// neverRollsBack claims to prepare a rollback, but keeps the current binary.
type neverRollsBack struct{ upgrade.Replacer }

func (r neverRollsBack) PrepareBack(ctx context.Context) (upgrade.Prepared, error) {
	p, err := r.Replacer.PrepareBack(ctx)
	if err == nil {
		err = r.Replacer.Discard(ctx)
	}
	return p, err
}

type hasty struct{ upgrade.Replacer }

func (r hasty) Prepare(ctx context.Context, v archive.Verified) (upgrade.Prepared, error) {
	p, err := r.Replacer.Prepare(ctx, v)
	if err == nil {
		err = r.Replacer.Commit(ctx)
	}
	return p, err
}

func (r hasty) Commit(ctx context.Context) error {
	err := r.Replacer.Commit(ctx)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// neverDeletes deletes nothing.
type neverDeletes struct{ archive.Store }

func (neverDeletes) Delete(context.Context, archive.Digest) error { return nil }
